// The time that age retention uses. It follows the wall clock, but does not expire events because that clock jumped.

import type { Clock } from '../../../../../shared/async/clock.ts';

/** How long a new process waits before it expires events, so that a clock that is wrong at boot can be corrected. */
const startDelayMs = 3_600_000;

/**
 * Adds the monotonic time to the smallest offset that the wall clock has had during the last one or two retention
 * periods. A forward jump therefore counts only once every earlier event has expired by the monotonic clock.
 */
export class RetentionClock {
  readonly #clock: Clock;
  readonly #maxAgeMs: number;
  readonly #activeFrom: number;
  #periodStart: number;
  /** The smallest offsets of the wall clock from the monotonic clock, in the previous and the current period. */
  #previous: number;
  #current = Number.POSITIVE_INFINITY;

  /** @param newestAt the time of the newest stored event. Downtime since then cannot be distinguished from a jump. */
  constructor(clock: Clock, maxAgeMs: number, newestAt: number | undefined) {
    this.#clock = clock;
    this.#maxAgeMs = maxAgeMs;
    this.#periodStart = clock.monotonic();
    this.#activeFrom = this.#periodStart + Math.min(maxAgeMs, startDelayMs);
    this.#previous = (newestAt ?? clock.now()) - this.#periodStart;
  }

  /** Returns the Unix time in milliseconds before which events are expired. Call it whenever events are written. */
  cutoff(): number {
    const monotonic = this.#clock.monotonic();
    const offset = this.#clock.now() - monotonic;
    if (monotonic - this.#periodStart >= this.#maxAgeMs) {
      this.#periodStart = monotonic;
      if (Number.isFinite(this.#current)) this.#previous = this.#current;
      this.#current = offset;
    }
    this.#current = Math.min(this.#current, offset);
    if (monotonic < this.#activeFrom) return Number.NEGATIVE_INFINITY;
    return monotonic + Math.min(this.#previous, this.#current) - this.#maxAgeMs;
  }
}
