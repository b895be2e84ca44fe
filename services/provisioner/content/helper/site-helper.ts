// Runs the site's helper: limits concurrency, executes the program through the spawner, and interprets the result.

import { Semaphore } from '../../../../shared/async/semaphore.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import {
  type AskOptions,
  type Helper,
  HelperError,
  type HelperInput,
  type HelperReply,
} from '../../model/helper.ts';
import type { HelperFailureReason } from '../../model/outcome.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Span } from '../../model/trace.ts';
import { codeFilesOf, findCommandProblem, type HelperCommand } from './command.ts';
import type { HelperDryRun, HelperDryRunner } from './dry-run.ts';
import { encodeInput } from './input.ts';
import { interpretHelperResult, isWrongNodeError, maxOutputBytes } from './interpret-result.ts';
import { type ProgramRunner, Spawner } from './spawner/client.ts';
import { type ProgramResult, SpawnerLostError } from './spawner/connection.ts';
import { asLine } from './spawner/persistent/line.ts';
import { describeLoss, isExpected } from './spawner/persistent/loss.ts';
import type { HelperMode } from './spawner/protocol.ts';

/** One completed helper call, for metrics. Aborted calls are not recorded. */
export interface HelperObservation {
  /** Excludes the wait for a helper slot. */
  readonly durationMs: number;
  /** Undefined if the reply was valid. */
  readonly reason: HelperFailureReason | undefined;
}

export interface SiteHelperOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly command: HelperCommand;
  readonly mode: HelperMode;
  readonly timeoutMs: number;
  /** The maximum number of concurrent helper calls. */
  readonly concurrency: number;
  /** The value of features.files. Default false. */
  readonly filesEnabled?: boolean;
  /** The service's own environment. */
  readonly env: NodeJS.ProcessEnv;
  readonly observe?: (observation: HelperObservation) => void;
}

/** A program's raw result and its interpretation. */
interface Interpreted {
  readonly result: ProgramResult;
  readonly verdict: { readonly reply: HelperReply } | { readonly error: HelperError };
}

/** If the spawner dies, its helpers are killed and each call is retried once. */
const maxAttempts = 2;

/**
 * Creates the helper and starts its spawner. A program that cannot be started is only logged, because a mount or a
 * package may provide it later. Until then, runs fail with HELPER_NOT_FOUND.
 */
export function createHelper(options: SiteHelperOptions): SiteHelper {
  const { command, mode, timeoutMs, clock, log } = options;
  const env = helperEnvironment(options.env);
  const runner = new Spawner({
    setup: {
      mode,
      command,
      codeFiles: codeFilesOf(command, env.PATH),
      env,
      timeoutMs,
      maxOutputBytes: maxOutputBytes(options.filesEnabled),
    },
    clock,
    onGone: (loss) => {
      const { stderr } = loss;
      log[isExpected(loss) ? 'info' : 'warn'](
        { event: 'helper_process_ended', ...(stderr !== '' && { stderr }) },
        describeLoss(loss),
      );
    },
    onLost: (error) =>
      log.error({ event: 'helper_spawner_lost' }, `${error.message}; it restarts on the next helper call`),
  });
  void findCommandProblem(command, env.PATH).then((problem) => {
    if (problem !== undefined)
      log.error({ event: 'helper_unavailable' }, `${problem}; nodes fail until it can be started`);
  });
  return new SiteHelper(options, env, runner);
}

/** Returns the environment without the SLIPWAY_* settings, some of which are secrets. */
export function helperEnvironment(env: NodeJS.ProcessEnv): Record<string, string> {
  const kept: Record<string, string> = {};
  for (const [name, value] of Object.entries(env)) {
    if (value !== undefined && !name.startsWith('SLIPWAY_')) kept[name] = value;
  }
  return kept;
}

export class SiteHelper implements Helper, HelperDryRunner, AsyncDisposable {
  readonly #options: SiteHelperOptions;
  readonly #env: Readonly<Record<string, string>>;
  readonly #runner: ProgramRunner;
  readonly #slots: Semaphore;
  readonly #dryRunLock = new Semaphore(1);

  /** Use {@link createHelper}, except in tests that supply their own runner. */
  constructor(options: SiteHelperOptions, env: Readonly<Record<string, string>>, runner: ProgramRunner) {
    this.#options = options;
    this.#env = env;
    this.#runner = runner;
    this.#slots = new Semaphore(options.concurrency);
  }

  /** The number of occupied helper slots. */
  get busy(): number {
    return this.#slots.held;
  }

  /** The number of callers waiting for a slot. */
  get waiting(): number {
    return this.#slots.waiting;
  }

  async ask(input: HelperInput, signal: AbortSignal, options: AskOptions = {}): Promise<HelperReply> {
    const release = await this.#slots.acquire(signal);
    try {
      options.onStart?.();
      return await this.#runAndRecord(input, signal, options.span?.call('helper'));
    } finally {
      release();
    }
  }

  async dryRun(input: Buffer, signal: AbortSignal, expectedIdentity?: Identity): Promise<HelperDryRun> {
    using permits = new DisposableStack();
    permits.defer(await this.#dryRunLock.acquire(signal));
    permits.defer(await this.#slots.acquire(signal));
    return await this.#executeDryRun(input, signal, expectedIdentity);
  }

  /** Kills all running helpers and resolves when they have exited. */
  close(): Promise<void> {
    return this.#runner.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #runAndRecord(input: HelperInput, signal: AbortSignal, span: Span | undefined): Promise<HelperReply> {
    const { clock, observe } = this.#options;
    const startedAt = clock.monotonic();
    let reason: HelperFailureReason | undefined;
    try {
      const { result, verdict } = await this.#run(
        encodeInput(input, span?.traceparent),
        signal,
        input.identity,
      );
      const { stderr, stderrBytes } = result;
      if (stderrBytes > 0) {
        const fields = { identity: input.identity, stderr, stderr_bytes: stderrBytes };
        this.#options.log.debug({ event: 'helper_stderr', ...fields }, 'helper stderr');
      }
      if ('error' in verdict) throw verdict.error;
      return verdict.reply;
    } catch (error) {
      if (error instanceof HelperError) reason = error.reason;
      throw error;
    } finally {
      span?.end({}, signal.aborted ? 'CANCELLED' : reason);
      if (!signal.aborted) observe?.({ durationMs: clock.monotonic() - startedAt, reason });
    }
  }

  async #executeDryRun(
    input: Buffer,
    signal: AbortSignal,
    expectedIdentity: Identity | undefined,
  ): Promise<HelperDryRun> {
    const { clock } = this.#options;
    const startedAt = clock.monotonic();
    let result: ProgramResult | undefined;
    let verdict: HelperDryRun['verdict'];
    try {
      const interpreted = await this.#run(input.toString(), signal, expectedIdentity);
      result = interpreted.result;
      if ('error' in interpreted.verdict) throw interpreted.verdict.error;
      verdict = { kind: 'REPLY', reply: interpreted.verdict.reply, text: result.stdout.toString() };
    } catch (error) {
      if (!(error instanceof HelperError)) throw error;
      verdict = { kind: 'FAILED', reason: error.reason, message: error.message };
    }
    const code = result?.end.kind === 'EXITED' ? result.end.code : null;
    return {
      verdict,
      exitCode: code ?? undefined,
      stderr: result?.stderr ?? '',
      durationMs: clock.monotonic() - startedAt,
    };
  }

  async #run(
    json: string,
    signal: AbortSignal,
    expectedIdentity: Identity | undefined,
  ): Promise<Interpreted> {
    const encoded = Buffer.from(this.#options.mode === 'persistent' ? asLine(json) : json);
    for (let attempt = 1; ; attempt += 1) {
      signal.throwIfAborted();
      try {
        const interpreted = await this.#interpretAndRelease(
          await this.#runner.run(encoded, signal),
          expectedIdentity,
        );
        signal.throwIfAborted();
        return interpreted;
      } catch (error) {
        if (!(error instanceof SpawnerLostError)) throw error;
        if (attempt === maxAttempts) {
          throw new HelperError('HELPER_EXIT', `the helper was killed: ${error.message}`, { cause: error });
        }
      }
    }
  }

  /** Interprets the result, then releases a persistent process for reuse unless its reply may be for another node. */
  async #interpretAndRelease(
    result: ProgramResult,
    expectedIdentity: Identity | undefined,
  ): Promise<Interpreted> {
    let reusable = false;
    try {
      const reply = await this.#interpret(result, expectedIdentity);
      reusable = true;
      return { result, verdict: { reply } };
    } catch (error) {
      if (!(error instanceof HelperError)) throw error;
      reusable = !isWrongNodeError(error);
      return { result, verdict: { error } };
    } finally {
      result.release?.(reusable);
    }
  }

  /** @throws HelperError */
  async #interpret(
    { end, stdout, stderr }: ProgramResult,
    expectedIdentity: Identity | undefined,
  ): Promise<HelperReply> {
    const { command, timeoutMs, filesEnabled } = this.#options;
    switch (end.kind) {
      case 'KILLED':
        throw new HelperError('HELPER_EXIT', 'the helper was killed because the service is stopping');
      case 'NOT_STARTED': {
        const problem = await findCommandProblem(command, this.#env.PATH);
        throw new HelperError(
          'HELPER_NOT_FOUND',
          problem ?? `helper ${command[0]} could not be started (${end.code})`,
        );
      }
      default:
        return interpretHelperResult({ end, stdout, stderr, timeoutMs, expectedIdentity, filesEnabled });
    }
  }
}
