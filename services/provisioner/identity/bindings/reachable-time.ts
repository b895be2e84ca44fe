// A clock that advances only while nodes can demonstrably reach the site.

import type { Clock } from '../../../../shared/async/clock.ts';

/** Covers an agent's jitter and a few retries. */
const lateness = { factor: 1.2, ms: 30_000 };

export class ReachableTime {
  readonly #clock: Clock;
  #ms = 0;
  #lastReportAt = 0;
  /** The monotonic time after which every node is overdue. */
  #dueBy = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get ms(): number {
    return this.#ms;
  }

  /**
   * Adds the time since the previous report of any node, unless all nodes had become overdue.
   *
   * @param intervalMs the time until this node's next report
   */
  reported(intervalMs: number): void {
    const now = this.#clock.monotonic();
    if (now <= this.#dueBy) this.#ms += now - this.#lastReportAt;
    this.#lastReportAt = now;
    this.#dueBy = Math.max(this.#dueBy, now + intervalMs * lateness.factor + lateness.ms);
  }
}
