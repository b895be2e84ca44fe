// Generates fences: increasing numbers with which a node rejects older runs of the same site.

import type { Clock } from '../../../../shared/async/clock.ts';

/** Generates strictly increasing fences within one process. */
export class Fences {
  readonly #clock: Clock;
  #last = 0n;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns Unix milliseconds, or the previous fence plus one if the clock has not advanced. */
  next(): bigint {
    const now = BigInt(Math.trunc(this.#clock.now()));
    this.#last = now > this.#last ? now : this.#last + 1n;
    return this.#last;
  }
}
