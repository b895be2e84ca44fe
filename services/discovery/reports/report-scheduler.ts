// In which second each node is told to come again. A fleet that came at once is spread over a whole round by it; told one
// and the same pace, it would come back as the wave that it was, for hours.

import type { Clock } from '../../../shared/async/clock.js';

/** How far ahead turns are given: seconds. Whoever comes later than that comes when it likes. */
const horizonSeconds = 3600;

const secondMs = 1000;

export class ReportScheduler {
  readonly #clock: Clock;
  /** How many nodes were told to come in a second, by that second modulo the horizon. */
  readonly #told = new Uint32Array(horizonSeconds);
  /** The seconds before this one are over, and may be given anew. */
  #current: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#current = Math.floor(clock.monotonic() / secondMs);
  }

  /**
   * Gives a node the first second that has room, and is not before `soonestMs` from now nor after twice that.
   *
   * @param perSecond nodes that are wanted in one second
   * @returns milliseconds from now
   */
  schedule(soonestMs: number, perSecond: number): number {
    this.#moveOn();
    const soonest = Math.floor((this.#clock.monotonic() + soonestMs) / secondMs);
    const end = Math.min(soonest + soonestMs / secondMs, this.#current + horizonSeconds);
    for (let second = soonest; second < end; second++) {
      const told = this.#told[second % horizonSeconds] ?? 0;
      if (told >= perSecond) continue;
      this.#told[second % horizonSeconds] = told + 1;
      return soonestMs + (second - soonest) * secondMs;
    }
    return soonestMs;
  }

  #moveOn(): void {
    const now = Math.floor(this.#clock.monotonic() / secondMs);
    if (now - this.#current >= horizonSeconds) this.#told.fill(0);
    else for (; this.#current < now; this.#current++) this.#told[this.#current % horizonSeconds] = 0;
    this.#current = now;
  }
}
