// A rate-limited warning: logs the first occurrence immediately, then at most once a minute with a count.

import type { Clock } from '../async/clock.ts';

const intervalMs = 60_000;

export class ThrottledWarning {
  readonly #clock: Clock;
  readonly #warn: (message: string) => void;
  #occurrences = 0;
  #notBefore = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, warn: (message: string) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  /**
   * Records an occurrence, and logs the warning if the interval has passed.
   *
   * @param format receives the number of occurrences since the last warning, including this one
   */
  record(format: (occurrences: number) => string): void {
    this.#occurrences++;
    const now = this.#clock.monotonic();
    if (now < this.#notBefore) return;
    this.#warn(format(this.#occurrences));
    this.#occurrences = 0;
    this.#notBefore = now + intervalMs;
  }
}
