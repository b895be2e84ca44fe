// Enforces a minimum interval between event log writes, so that events are batched. Each write has a fixed cost.

import type { Clock } from '../../../../../shared/async/clock.ts';

export class WritePacer {
  readonly #clock: Clock;
  readonly #minIntervalMs: number;
  #lastStartedAt = Number.NEGATIVE_INFINITY;
  #startNow: (() => void) | undefined;

  /** @param minIntervalMs measured from the start of one write to the start of the next */
  constructor(clock: Clock, minIntervalMs: number) {
    this.#clock = clock;
    this.#minIntervalMs = minIntervalMs;
  }

  /** Calls `write` asynchronously when the next write is due. Only one call may be pending at a time. */
  next(write: () => void): void {
    const begin = () => {
      this.#startNow = undefined;
      this.#lastStartedAt = this.#clock.monotonic();
      write();
    };
    const left = this.#lastStartedAt + this.#minIntervalMs - this.#clock.monotonic();
    if (left <= 0) {
      setImmediate(begin);
      return;
    }
    const timer = this.#clock.setTimer(left, begin);
    this.#startNow = () => {
      timer.cancel();
      begin();
    };
  }

  /** Starts a delayed write immediately. */
  skipWait(): void {
    this.#startNow?.();
  }
}
