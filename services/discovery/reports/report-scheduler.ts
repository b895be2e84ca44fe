// Assigns each node a second for its next report. If all nodes got the same interval, a fleet that arrived in one
// burst would keep reporting in bursts for hours.

import type { Clock } from '../../../shared/async/clock.ts';

/** Reports that are due later than this are not scheduled. */
const horizonSeconds = 3600;

const secondMs = 1000;

export class ReportScheduler {
  readonly #clock: Clock;
  /** The number of reports scheduled for each second, indexed by the second modulo the horizon. */
  readonly #scheduled = new Uint32Array(horizonSeconds);
  /** Slots before this second have passed and can be reused. */
  #current: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#current = Math.floor(clock.monotonic() / secondMs);
  }

  /**
   * Reserves the first free slot between `minDelayMs` and twice that. Returns `minDelayMs` if all are full.
   *
   * @param perSecond the capacity of a one-second slot
   * @returns the delay in milliseconds
   */
  schedule(minDelayMs: number, perSecond: number): number {
    this.#advance();
    const first = Math.floor((this.#clock.monotonic() + minDelayMs) / secondMs);
    const end = Math.min(first + minDelayMs / secondMs, this.#current + horizonSeconds);
    for (let second = first; second < end; second++) {
      const scheduled = this.#scheduled[second % horizonSeconds] ?? 0;
      if (scheduled >= perSecond) continue;
      this.#scheduled[second % horizonSeconds] = scheduled + 1;
      return minDelayMs + (second - first) * secondMs;
    }
    return minDelayMs;
  }

  #advance(): void {
    const now = Math.floor(this.#clock.monotonic() / secondMs);
    if (now - this.#current >= horizonSeconds) this.#scheduled.fill(0);
    else for (; this.#current < now; this.#current++) this.#scheduled[this.#current % horizonSeconds] = 0;
    this.#current = now;
  }
}
