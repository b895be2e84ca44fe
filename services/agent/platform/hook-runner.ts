// Performs the steps of a plan on the real machine. Any hook may reboot the machine, or outlive the agent.
//
// After a restart, the agent waits for a hook that is still running, and never starts an interrupted one again. If a
// reboot ended the hook, the machine has started its services with the new files, so the service's check decides. If
// there is no check, or the hook was killed without a reboot, the activation continues and the service counts as
// unverified.

import { type Service, stopHookOf } from '../../../shared/agent/services/change.ts';
import type { StepRunner } from '../../../shared/agent/services/run-plan.ts';
import type { HookStep, Result } from '../../../shared/agent/services/step.ts';
import { sleep } from '../../../shared/async/clock.ts';
import { formatDuration } from '../../../shared/config/durations.ts';
import { nodeHooksName } from '../../../shared/model/installation.ts';
import { describeFailure } from './failure-text.ts';
import type { HookVariables } from './hook-environment.ts';
import { type HookResult, Hooks, type HooksOptions } from './hooks.ts';
import type { JournalAccess } from './journal.ts';
import { killGroup } from './process-group.ts';
import { machineStart, ProgressFile, recordProgress } from './progress-file.ts';
import { type ReconnectOptions, staysConnected } from './reconnect.ts';

export interface HookRunnerOptions extends ReconnectOptions {
  readonly hookOptions: HooksOptions;
  /** Resolves to true if the machine has begun to shut down or reboot. */
  readonly isShuttingDown: () => Promise<boolean>;
  /** How long to wait for a shutdown to stop the agent. */
  readonly shutdownWaitMs: number;
}

/** A reboot may kill the hook just before it signals the agent. That must not count as a failure. */
const rebootSignalWaitMs = 500;
const orphanPollMs = 100;

/** Its asynchronous methods throw the signal's reason if the agent is stopping. */
export class HookRunner implements StepRunner {
  readonly #options: HookRunnerOptions;
  readonly #journal: JournalAccess;

  constructor(options: HookRunnerOptions, journal: JournalAccess) {
    this.#options = options;
    this.#journal = journal;
  }

  prepare({ service }: HookStep): void {
    this.#progressOf(service.name).begin();
  }

  async run(step: HookStep): Promise<Result> {
    const { signal, clock } = this.#options;
    const hooks = this.#hooksOf(step.service);
    const progress = this.#progressOf(step.service.name);
    if (progress.read().state !== 'NOT_STARTED') return await this.#awaitOrphan(step);
    const variables: HookVariables = { ...this.#variables, SLIPWAY_PROGRESS_FILE: progress.path };
    const result = await hooks.run(step.hook, variables, signal, recordProgress);
    if (result.failure !== undefined) await sleep(clock, rebootSignalWaitMs, signal);
    await this.#waitIfShuttingDown();
    return this.#resultOf(step, result);
  }

  async check(step: HookStep, previous: HookStep | undefined): Promise<Result> {
    const hooks = this.#hooksOf(step.service);
    const result = await hooks.check(this.#variables, this.#options.signal);
    if (result.failure === undefined) return { outcome: 'SUCCEEDED' };
    await this.#waitIfShuttingDown();
    // Many reload commands print an error and still exit with 0, so their output often holds the cause.
    const activateOutput = previous?.hook === 'activate' ? hooks.lastOutput('activate') : '';
    return { outcome: 'FAILED', message: describeFailure(hooks, 'check', result, activateOutput) };
  }

  async probe(): Promise<boolean> {
    const { reconnect_timeout_ms: timeoutMs = 0, managed } = this.#journal.read();
    return await staysConnected(timeoutMs, managed, this.#options);
  }

  /** Kills the service's hook if an earlier agent process has left it running. */
  kill(service: string): void {
    const hook = this.#progressOf(service).read();
    if (hook.state === 'RUNNING') killGroup(hook.pid, 'SIGKILL');
  }

  /** Stops a workload that uses a former node's credentials. A failure is only logged. */
  async stopFormer(service: Service): Promise<void> {
    const { signal, log } = this.#options;
    const hooks = this.#hooksOf(service);
    const hook = stopHookOf(service);
    const result = await hooks.run(hook, {}, signal);
    await this.#waitIfShuttingDown();
    if (result.failure === undefined) return;
    log.error(
      { event: 'deactivation_failed', why: describeFailure(hooks, hook, result) },
      `a service may still be using the former node's key; stop it, and set ${hooks.settingOf('deactivate')}`,
    );
  }

  get #variables(): HookVariables {
    const { hook_run: run, run_kind: kind = 'provision' } = this.#journal.read();
    return { SLIPWAY_RUN_ID: run?.run_id, SLIPWAY_RUN_KIND: kind };
  }

  #hooksOf({ name, commands }: Service): Hooks {
    return new Hooks({
      ...this.#options.hookOptions,
      commands,
      ...(name !== nodeHooksName && { service: name }),
    });
  }

  #progressOf(service: string): ProgressFile {
    return new ProgressFile(this.#options.hookOptions.logDirectory, service);
  }

  /** Returns the result of a hook that an earlier agent process has started. Its time limit starts again. */
  async #awaitOrphan(step: HookStep): Promise<Result> {
    const { hookOptions, signal, clock } = this.#options;
    const hooks = this.#hooksOf(step.service);
    const progress = this.#progressOf(step.service.name);
    const deadline = clock.monotonic() + hookOptions.timeoutMs;
    while (progress.read().state === 'RUNNING' && clock.monotonic() < deadline)
      await sleep(clock, orphanPollMs, signal);
    const hook = progress.read();
    const output = hooks.lastOutput(step.hook);
    if (hook.state === 'RUNNING') {
      killGroup(hook.pid, 'SIGKILL');
      const failure = `timed out after ${formatDuration(hookOptions.timeoutMs)}`;
      return this.#resultOf(step, { failure, timedOut: true, output });
    }
    await this.#waitIfShuttingDown();
    if (hook.state !== 'EXITED') return this.#interruption(hooks.settingOf(step.hook));
    const failure = hook.exitCode === 0 ? undefined : `exited with code ${hook.exitCode}`;
    return this.#resultOf(step, { failure, timedOut: false, output });
  }

  #interruption(setting: string): Result {
    const { hook_run: run } = this.#journal.read();
    if ((run?.step_machine_start ?? run?.machine_start) === machineStart())
      return { outcome: 'KILLED', message: `${setting} was killed together with the agent` };
    return {
      outcome: 'REBOOTED',
      message: `${setting} was interrupted by a reboot, and no check has followed`,
    };
  }

  #resultOf({ service, hook }: HookStep, result: HookResult): Result {
    if (result.failure === undefined) return { outcome: 'SUCCEEDED' };
    return { outcome: 'FAILED', message: describeFailure(this.#hooksOf(service), hook, result) };
  }

  /** `systemctl reboot` returns before the reboot. The next step belongs after it. */
  async #waitIfShuttingDown(): Promise<void> {
    const { isShuttingDown, shutdownWaitMs, signal, clock, log } = this.#options;
    if (await isShuttingDown()) {
      log.info(
        { event: 'activation_interrupted' },
        'the machine is shutting down; activation continues after the next boot',
      );
      await sleep(clock, shutdownWaitMs, signal);
    }
    signal.throwIfAborted();
  }
}
