// How often nodes report. Those that are known are told when to come next; when more come than are wanted,
// they are sent away until a time that spreads them (design, section 4).

import type { Clock } from '../../../shared/async/clock.js';
import type { Reply } from '../model/announcement.js';
import type { CapacityEstimator } from './capacity-estimator.js';
import { ReportScheduler } from './report-scheduler.js';

export interface ReportRateLimiterOptions {
  readonly reportIntervalMs: number;
  readonly maxReportsPerSecond: number;
}

/** The shortest lease: milliseconds. */
const shortestLeaseMs = 30_000;

/** Bounds of what a node that is sent away is told to wait: milliseconds. */
const shortestWaitMs = 500;
const longestWaitMs = 120_000;

/**
 * However busy this process is, nodes come as often as this, or as the settings have them come, but for a wave that is spread:
 * milliseconds. They hear of a discovery that was restarted only when they come to it, and one that vanished is noticed after
 * three times as long.
 */
const longestForLoadMs = 600_000;

/** Nodes that are known make room for those that are not, by coming as seldom as this at the most: milliseconds. */
const longestForCrowdMs = 300_000;

/** So few nodes are no wave. */
const fewNodes = 100;

export class ReportRateLimiter {
  readonly #clock: Clock;
  readonly #options: ReportRateLimiterOptions;
  readonly #estimator: Pick<CapacityEstimator, 'perSecond' | 'overloadFactor'>;
  readonly #scheduler: ReportScheduler;
  /** Reports that may come at once: a second's worth. Below zero where there were some that had to be taken. */
  #tokens: number;
  #filledAt: number;
  /** Each node's is kept, and most are told the same: one object does for them. */
  #last: Reply = { nextReportMs: 0, leaseMs: shortestLeaseMs };
  /** When those that were sent away will all have had their turn: monotonic. */
  #backlogUntil = 0;

  constructor(
    clock: Clock,
    options: ReportRateLimiterOptions,
    estimator: Pick<CapacityEstimator, 'perSecond' | 'overloadFactor'>,
  ) {
    this.#clock = clock;
    this.#options = options;
    this.#estimator = estimator;
    this.#scheduler = new ReportScheduler(clock);
    this.#tokens = options.maxReportsPerSecond;
    this.#filledAt = clock.monotonic();
  }

  /**
   * How often each of so many nodes reports: so seldom that all fit into the rate, and into what this process can take; and
   * more seldom while others do not get in, for after a start those that are known are few at first, and would keep all
   * others out by reporting often.
   */
  defaultReply(nodes: number): Reply {
    return this.#replyOf(this.#usualMs(nodes));
  }

  /**
   * What a node is told whose report is taken, once for each: {@link usual}, and later where too many were told to come then
   * already; that may be up to twice as long.
   *
   * @param nodes how many nodes report
   */
  reply(nodes: number): Reply {
    const usualMs = this.#usualMs(nodes);
    return this.#replyOf(
      nodes <= fewNodes ? usualMs : this.#scheduler.schedule(usualMs, this.#perSecond(nodes)),
    );
  }

  /**
   * Counts a report.
   *
   * @param urgent it must be taken, also over the rate
   * @returns undefined where it is taken; else the milliseconds that its node is to wait: until those that were
   * sent away before it have had their turn
   */
  admit(urgent: boolean): number | undefined {
    this.#fill();
    const { maxReportsPerSecond } = this.#options;
    if (this.#tokens >= 1 || urgent) {
      this.#tokens = Math.max(this.#tokens - 1, -maxReportsPerSecond);
      return undefined;
    }
    const now = this.#clock.monotonic();
    const turn = Math.max(this.#backlogUntil, now) + 1000 / maxReportsPerSecond;
    this.#backlogUntil = Math.min(turn, now + longestWaitMs);
    return Math.max(Math.ceil(this.#backlogUntil - now), shortestWaitMs);
  }

  #usualMs(nodes: number): number {
    const usualMs = Math.max(this.#options.reportIntervalMs, (nodes * 1000) / this.#perSecond(nodes));
    return Math.max(usualMs, Math.min(usualMs * this.#estimator.overloadFactor, longestForCrowdMs));
  }

  /** How many reports are wanted in a second. */
  #perSecond(nodes: number): number {
    const taken = Math.max(this.#estimator.perSecond, (nodes * 1000) / longestForLoadMs);
    return Math.min(this.#options.maxReportsPerSecond, taken);
  }

  #replyOf(ms: number): Reply {
    const nextReportMs = Math.ceil(ms);
    if (nextReportMs !== this.#last.nextReportMs) {
      this.#last = { nextReportMs, leaseMs: Math.max(3 * nextReportMs, shortestLeaseMs) };
    }
    return this.#last;
  }

  #fill(): void {
    const { maxReportsPerSecond } = this.#options;
    const now = this.#clock.monotonic();
    const gained = ((now - this.#filledAt) * maxReportsPerSecond) / 1000;
    this.#tokens = Math.min(this.#tokens + gained, maxReportsPerSecond);
    this.#filledAt = now;
  }
}
