// Graceful shutdown as a sequence of named phases that share one grace period.

import { setMaxListeners } from 'node:events';
import { type Clock, systemClock } from '../async/clock.ts';
import type { Logger } from '../telemetry/logger.ts';

/** Runs one phase. After `leftMs`, shutdown continues without waiting for it. */
export type Phase = (leftMs: number) => void | Promise<void>;

/** Each phase gets at least this long, even if earlier phases used up the grace period. */
const minPhaseMs = 500;

/** Returns a controller whose signal stops many components. Each has a listener, so their number shows no leak. */
export function sharedAbortController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

export class ShutdownPhases {
  readonly #clock: Clock;
  readonly #phases: { readonly name: string; readonly run: Phase }[] = [];
  #running: Promise<readonly string[]> | undefined;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  /** Appends a phase. */
  add(name: string, run: Phase): this {
    this.#phases.push({ name, run });
    return this;
  }

  /**
   * Runs the phases in order. A phase that fails or times out is logged, and the next one still runs. Never
   * rejects. A second call returns the same promise.
   *
   * @returns the names of the phases that failed or timed out
   */
  run(graceMs: number, log: Logger): Promise<readonly string[]> {
    this.#running ??= this.#runAll(this.#clock.monotonic() + graceMs, log);
    return this.#running;
  }

  async #runAll(end: number, log: Logger): Promise<readonly string[]> {
    const failed: string[] = [];
    for (const { name, run } of this.#phases) {
      const start = this.#clock.monotonic();
      const leftMs = Math.max(end - start, minPhaseMs);
      try {
        const inTime = await this.#runWithTimeout(leftMs, run);
        const duration_ms = Math.round(this.#clock.monotonic() - start);
        if (inTime)
          log.debug({ event: 'shutdown_phase_done', phase: name, duration_ms }, 'shutdown phase done');
        else {
          failed.push(name);
          log.warn(
            { event: 'shutdown_phase_timeout', phase: name, duration_ms },
            'shutdown phase timed out and was abandoned',
          );
        }
      } catch (error) {
        failed.push(name);
        log.error({ event: 'shutdown_phase_failed', phase: name, err: error }, 'shutdown phase failed');
      }
    }
    return failed;
  }

  /** Resolves with false on timeout. */
  #runWithTimeout(ms: number, run: Phase): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.setTimer(ms, () => resolve(false));
      const done = (async () => run(ms))();
      done.then(
        () => {
          timer.cancel();
          resolve(true);
        },
        (error: unknown) => {
          timer.cancel();
          reject(error);
        },
      );
    });
  }
}
