// When the log writes: at once where it was quiet, and else some time after its last write began, so that what happens
// meanwhile is written together. A write has a price of its own, however few events are in it.

import type { Clock } from '../../../../shared/async/clock.js';

export class WritePacer {
  readonly #clock: Clock;
  readonly #minIntervalMs: number;
  #lastStartedAt = Number.NEGATIVE_INFINITY;
  #startNow: (() => void) | undefined;

  /** @param minIntervalMs from the begin of one write to that of the next, at least */
  constructor(clock: Clock, minIntervalMs: number) {
    this.#clock = clock;
    this.#minIntervalMs = minIntervalMs;
  }

  /** Calls back when the next write is due, in another turn of the event loop. Only one waits at a time. */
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

  /** What waits for its time has waited enough. */
  skipWait(): void {
    this.#startNow?.();
  }
}
