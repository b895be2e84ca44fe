// Runs the hooks of an activation, a rollback or a deactivation, any of which may reboot the machine.

import { type Clock, sleep } from '../../../shared/async/clock.js';
import { messageOf } from '../../../shared/errors.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { clip } from '../../../shared/text.js';
import { describeFailure, maxSummaryBytes } from './failure-text.js';
import type { HookResult, Hooks } from './hooks.js';
import { killGroup } from './process-group.js';
import { recordProgress } from './progress-file.js';
import type { Service, Workload } from './service.js';

export interface HookRunnerOptions {
  /** Resolves to true if the machine has begun to shut down or reboot. */
  readonly isShuttingDown: () => Promise<boolean>;
  /** How long to wait for a shutdown to stop the agent. */
  readonly shutdownWaitMs: number;
  /** Aborted when the agent is stopping. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly log: Logger;
}

/** A reboot may kill the hook just before it signals the agent. That must not count as a failure. */
const rebootSignalWaitMs = 500;

/** How long an agent that was restarted waits for the activate hook of its predecessor, before the check decides. */
const orphanWaitMs = 10_000;
const orphanPollMs = 100;

export class HookRunner {
  readonly #options: HookRunnerOptions;
  readonly #variablesOf: (runId: string) => NodeJS.ProcessEnv;

  /** @param variablesOf returns the environment variables that describe a run to its hooks */
  constructor(options: HookRunnerOptions, variablesOf: (runId: string) => NodeJS.ProcessEnv) {
    this.#options = options;
    this.#variablesOf = variablesOf;
  }

  /**
   * Runs hooks.activate, then the activate and check hooks of each changed service, then hooks.check.
   *
   * @returns a description of the first failure, or undefined if everything is healthy
   */
  async activate(node: Workload, services: readonly Service[], runId: string): Promise<string | undefined> {
    const activated = await this.#runActivateOnce(node, runId);
    let failure = activated.failure && describeFailure(node.hooks, 'activate', activated);
    for (const service of services) failure ??= await this.#activateService(service, runId);
    failure ??= await this.#check(node, runId, activated);
    if (failure === undefined) return undefined;
    for (const { progress } of [node, ...services]) {
      const hook = progress.read(runId);
      if (hook.state === 'RUNNING') killGroup(hook.pid, 'SIGKILL');
    }
    return failure;
  }

  /** Runs a hook after a rollback, and returns a description of its failure, or undefined. */
  async restore(hooks: Hooks, hook: 'rollback' | 'activate', runId: string): Promise<string | undefined> {
    const { signal, clock } = this.#options;
    const result = await hooks.run(hook, this.#variablesOf(runId), signal);
    if (result.failure === undefined) return undefined;
    await sleep(clock, rebootSignalWaitMs, signal);
    await this.#waitIfShuttingDown();
    return describeFailure(hooks, hook, result);
  }

  /**
   * Stops a dropped service, or a workload that uses a former node's credentials.
   *
   * @param risk the consequence of a failure, for the log
   * @returns a description of the failure without the hook's output, which can hold a secret; or undefined
   */
  async deactivate(
    hooks: Hooks,
    risk = "a service may still be using the former node's key",
  ): Promise<string | undefined> {
    const { signal, log } = this.#options;
    const hook = (['deactivate', 'rollback'] as const).find((name) => hooks.has(name)) ?? 'activate';
    const result = await hooks.run(hook, {}, signal);
    await this.#waitIfShuttingDown();
    if (result.failure === undefined) return undefined;
    log.error(
      { event: 'deactivation_failed', why: describeFailure(hooks, hook, result) },
      `${risk}; stop it, and set ${hooks.settingOf('deactivate')}`,
    );
    return describeFailure(hooks, hook, { ...result, output: '' });
  }

  async #activateService(service: Service, runId: string): Promise<string | undefined> {
    try {
      if (!service.progress.exists) service.progress.begin();
    } catch (error) {
      return clip(
        `cannot record the start of services.${service.name}: ${messageOf(error)}`,
        maxSummaryBytes,
      );
    }
    const activated = await this.#runActivateOnce(service, runId);
    if (activated.failure !== undefined) return describeFailure(service.hooks, 'activate', activated);
    return await this.#check(service, runId, activated);
  }

  async #check({ hooks }: Workload, runId: string, activated: HookResult): Promise<string | undefined> {
    const checked = await hooks.check(this.#variablesOf(runId), this.#options.signal);
    if (checked.failure === undefined) return undefined;
    await this.#waitIfShuttingDown();
    // Many reload commands print an error and still exit with 0, so their output often holds the cause.
    return describeFailure(hooks, 'check', checked, activated.output);
  }

  /** Never repeats the hook: if it reboots the machine, that would be a reboot loop. */
  async #runActivateOnce({ hooks, progress }: Workload, runId: string): Promise<HookResult> {
    const { signal, clock } = this.#options;
    if (!hooks.has('activate')) return { failure: undefined, timedOut: false, output: '' };
    if (progress.read(runId).state === 'NOT_STARTED') {
      const variables = { ...this.#variablesOf(runId), SLIPWAY_PROGRESS_FILE: progress.path };
      const result = await hooks.run('activate', variables, signal, recordProgress);
      if (result.failure !== undefined) await sleep(clock, rebootSignalWaitMs, signal);
      await this.#waitIfShuttingDown();
      return result;
    }
    const deadline = clock.monotonic() + orphanWaitMs;
    while (progress.read(runId).state === 'RUNNING' && clock.monotonic() < deadline) {
      await sleep(clock, orphanPollMs, signal);
    }
    const hook = progress.read(runId);
    const failure = hook.state === 'FAILED' ? `exited with code ${hook.exitCode}` : undefined;
    return { failure, timedOut: false, output: hooks.lastOutput('activate') };
  }

  /** `systemctl reboot` returns before the reboot. The check belongs after it. */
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
