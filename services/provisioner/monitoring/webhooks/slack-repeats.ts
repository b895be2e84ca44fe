// Tracks the failures and problems that a Slack webhook has posted, so that it does not repeat them.

import { LRUCache } from 'lru-cache';
import type { Clock } from '../../../../shared/async/clock.ts';
import { problemKey, type SiteProblem } from '../../model/problem.ts';
import type { CloudEvent } from './cloud-events.ts';
import { detailsOf, repeatKeyOf } from './slack-topics.ts';

const reminderMs = 6 * 3_600_000;
const maxFailures = 100_000;

/** Times are Unix milliseconds. */
export class SlackRepeats {
  readonly #clock: Clock;
  readonly #postedAt = new LRUCache<string, number>({ maxSize: maxFailures, sizeCalculation: () => 1 });
  /** When each problem that bypassed the event log ended. Infinite while it lasts. */
  readonly #bypassedUntil = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns true if the same failure was posted recently. */
  isRepeat(event: CloudEvent): boolean {
    const postedAt = this.#postedAt.get(repeatKeyOf(event) ?? '');
    return postedAt !== undefined && Math.abs(this.#clock.now() - postedAt) < reminderMs;
  }

  markPosted(repeatKeys: Iterable<string>): void {
    for (const key of repeatKeys) this.#postedAt.set(key, this.#clock.now());
  }

  /** Returns true for the start of a problem that was posted before the log could deliver it. */
  wasBypassed(event: CloudEvent): boolean {
    if (event.type !== 'slipway.problem_started') return false;
    return Date.parse(event.time ?? '') <= (this.#bypassedUntil.get(problemKey(detailsOf(event))) ?? 0);
  }

  /** Calls `post` for each of the current problems, unless an earlier call for it has returned true. */
  async bypass(
    problems: readonly SiteProblem[],
    post: (problem: SiteProblem) => Promise<boolean>,
  ): Promise<void> {
    const current = new Map(problems.map((each) => [problemKey(each), each]));
    for (const [key, until] of this.#bypassedUntil)
      if (!current.has(key)) this.#bypassedUntil.set(key, Math.min(until, this.#clock.now()));
    for (const [key, problem] of current)
      if (this.#bypassedUntil.get(key) !== Infinity && (await post(problem)))
        this.#bypassedUntil.set(key, Infinity);
  }
}
