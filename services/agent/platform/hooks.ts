// Runs the site's hook commands with a time limit, and captures the end of their output.

import { spawn } from 'node:child_process';
import { type EventEmitter, once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import { formatDuration } from '../../../shared/config/durations.ts';
import { messageOf } from '../../../shared/errors.ts';
import { maskFailure } from '../../../shared/masking/failure-message.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { OutputFile } from './hook-output.ts';
import { killGroup } from './process-group.ts';

export type HookName = 'activate' | 'check' | 'rollback' | 'deactivate' | 'upgrade';

/** Starts a shell script that writes to the file descriptor `output`. The result emits `exit`, as a child process does. */
export type SpawnHook = (
  script: string,
  env: NodeJS.ProcessEnv,
  output: number,
) => EventEmitter & { readonly pid?: number | undefined };

export interface HooksOptions {
  readonly commands: { readonly [Name in HookName]?: string | undefined };
  /** The service that the commands belong to. Undefined for the `hooks` setting. */
  readonly service?: string;
  readonly timeoutMs: number;
  /** Receives the output of each hook's last run, as NAME.log or service-SERVICE.NAME.log. */
  readonly logDirectory: string;
  /** See `withholdOutput`. */
  readonly withhold?: (service: string | undefined, failure: string) => string | undefined;
  /** Returns the values to mask in a failure. */
  readonly secretValues?: () => readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** Default: /bin/sh. */
  readonly spawnHook?: SpawnHook | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface HookResult {
  /** Undefined if the hook exited with 0 or is not configured. Otherwise a phrase such as "exited with code 1". */
  readonly failure: string | undefined;
  readonly timedOut: boolean;
  /** The end of its standard output and standard error. */
  readonly output: string;
}

const checkIntervalMs = 1_000;
const killGraceMs = 2_000;

/** The shell gets a process group of its own, so that a timeout also ends the hook's children. */
const spawnShell: SpawnHook = (script, env, output) =>
  spawn('/bin/sh', ['-c', script], { env, stdio: ['ignore', output, output], detached: true });

export class Hooks {
  readonly #options: HooksOptions;

  constructor(options: HooksOptions) {
    this.#options = options;
  }

  has(name: HookName): boolean {
    return this.#options.commands[name] !== undefined;
  }

  /** Returns the hook's setting, such as `hooks.check` or `services.nginx.check`. */
  settingOf(name: HookName): string {
    const { service } = this.#options;
    return service === undefined ? `hooks.${name}` : `services.${service}.${name}`;
  }

  /** Returns the text to report in place of a failure's output, or undefined if the output may be reported. */
  withhold(failure: string): string | undefined {
    return this.#options.withhold?.(this.#options.service, failure);
  }

  /** Masks the values of the node's secrets in a failure message. */
  mask(failure: string): string {
    return maskFailure(failure, this.#options.secretValues?.() ?? []);
  }

  /**
   * Runs a hook once.
   *
   * @param variables added to the hook's environment
   * @param prologue shell code to run before the command, in the same shell
   * @throws the signal's reason if it is aborted. The hook then keeps running, because it may be rebooting the
   *   machine or installing a package. Only a check is killed.
   */
  async run(
    name: HookName,
    variables: NodeJS.ProcessEnv,
    signal: AbortSignal,
    prologue?: string,
  ): Promise<HookResult> {
    if (this.has(name)) this.#options.log.info({ event: 'hook_started' }, `running ${this.settingOf(name)}`);
    return await this.#execute(name, variables, this.#options.timeoutMs, signal, prologue);
  }

  /** Retries the check hook until it passes or the timeout ends. Otherwise like {@link run}. */
  async check(variables: NodeJS.ProcessEnv, signal: AbortSignal): Promise<HookResult> {
    const { clock, timeoutMs, log } = this.#options;
    if (this.has('check')) log.info({ event: 'hook_started' }, `running ${this.settingOf('check')}`);
    const deadline = clock.monotonic() + timeoutMs;
    let result = await this.#execute('check', variables, timeoutMs, signal);
    while (result.failure !== undefined && deadline - clock.monotonic() > checkIntervalMs) {
      await sleep(clock, checkIntervalMs, signal);
      const next = await this.#execute('check', variables, deadline - clock.monotonic(), signal);
      // An attempt that the deadline cut short explains less than the one before it.
      if (!next.timedOut) result = next;
    }
    if (result.failure === undefined || result.timedOut) return result;
    const failure = `did not pass within ${formatDuration(timeoutMs)}; the last attempt ${result.failure}`;
    return { ...result, failure };
  }

  /** Returns the end of the output of the hook's last run, which an earlier agent process may have started. */
  lastOutput(name: HookName): string {
    using output = new OutputFile(this.#logPath(name));
    return output.tail();
  }

  #logPath(name: HookName): string {
    const { logDirectory, service } = this.#options;
    return join(logDirectory, service === undefined ? `${name}.log` : `service-${service}.${name}.log`);
  }

  async #execute(
    name: HookName,
    variables: NodeJS.ProcessEnv,
    timeoutMs: number,
    signal: AbortSignal,
    prologue?: string,
  ): Promise<HookResult> {
    const { commands, env, spawnHook = spawnShell, clock } = this.#options;
    const command = commands[name];
    if (command === undefined) return { failure: undefined, timedOut: false, output: '' };
    let output: OutputFile | undefined;
    let timedOut = false;
    try {
      // A new file, because a daemon from an earlier run may still be writing to the old one.
      rmSync(this.#logPath(name), { force: true });
      output = new OutputFile(this.#logPath(name));
      const script = prologue === undefined ? command : `${prologue}\n${command}`;
      const child = spawnHook(script, { ...env, ...variables }, output.descriptor);
      const timers = [
        clock.setTimer(timeoutMs, () => {
          timedOut = true;
          killGroup(child.pid, 'SIGTERM');
        }),
        clock.setTimer(timeoutMs + killGraceMs, () => killGroup(child.pid, 'SIGKILL')),
      ];
      const [code, exitSignal] = await once(child, 'exit', { signal }).finally(() => {
        for (const timer of timers) timer.cancel();
        if (timedOut || (signal.aborted && name === 'check')) killGroup(child.pid, 'SIGKILL');
      });
      const exit =
        code === null ? `was killed by ${exitSignal}` : code === 0 ? undefined : `exited with code ${code}`;
      const failure = timedOut ? `timed out after ${formatDuration(this.#options.timeoutMs)}` : exit;
      return { failure, timedOut, output: output.tail() };
    } catch (error) {
      signal.throwIfAborted();
      return { failure: `could not be started: ${messageOf(error)}`, timedOut, output: '' };
    } finally {
      output?.close();
    }
  }
}
