// The global rate limit for reports. It chooses each node's report interval, and uses a token bucket to refuse
// excess reports with staggered retry delays.

import type { Clock } from '../../../shared/async/clock.ts';
import type { Reply } from '../model/announcement.ts';
import type { CapacityEstimator } from './capacity-estimator.ts';
import { ReportScheduler } from './report-scheduler.ts';

export interface ReportRateLimiterOptions {
  readonly reportIntervalMs: number;
  readonly maxReportsPerSecond: number;
}

const minLeaseMs = 30_000;

/** The range of retry delays for rate-limited nodes. */
const minRetryDelayMs = 500;
const maxRetryDelayMs = 120_000;

/**
 * The longest report interval that low capacity can cause; the settings or burst spreading may still exceed it. A
 * restarted discovery learns of a node only at its next report, and a lost node is noticed after three intervals.
 */
const maxLoadIntervalMs = 600_000;

/** The longest interval to which overload can slow known nodes so that new nodes can get through. */
const maxOverloadIntervalMs = 300_000;

/** Fleets up to this size are not spread out by the scheduler. */
export const smallFleetSize = 100;

/** Returns the reply for an interval in whole milliseconds. The lease covers three intervals. */
export function replyOf(nextReportMs: number): Reply {
  return { nextReportMs, leaseMs: Math.max(3 * nextReportMs, minLeaseMs) };
}

export class ReportRateLimiter {
  readonly #clock: Clock;
  readonly #options: ReportRateLimiterOptions;
  readonly #estimator: Pick<CapacityEstimator, 'perSecond' | 'overloadFactor'>;
  readonly #scheduler: ReportScheduler;
  /** The bucket holds one second's worth of tokens. Urgent reports can make it negative. */
  #tokens: number;
  #filledAt: number;
  /** Every lease retains its reply, and most are equal, so they share one object. */
  #last: Reply = { nextReportMs: 0, leaseMs: minLeaseMs };
  /** The monotonic time by which all refused nodes are scheduled to have retried. */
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
   * Returns the reply for a fleet of this size, without reserving a slot. The interval keeps the fleet within the
   * configured rate and the estimated capacity. It is longer during overload, because the few nodes that are known
   * just after a start would otherwise crowd out the rest.
   */
  defaultReply(nodes: number): Reply {
    return this.#replyOf(this.#intervalMs(nodes));
  }

  /**
   * Returns the reply to an accepted report and reserves a slot for the next one, so call it once per report. If
   * the slot after the default interval is full, the delay can be up to twice as long.
   *
   * @param nodes the number of reporting nodes
   */
  reply(nodes: number): Reply {
    const intervalMs = this.#intervalMs(nodes);
    return this.#replyOf(
      nodes <= smallFleetSize ? intervalMs : this.#scheduler.schedule(intervalMs, this.#perSecond(nodes)),
    );
  }

  /**
   * Applies the rate limit to one report.
   *
   * @param urgent admits the report even if the limit is exceeded
   * @returns undefined if the report is admitted; otherwise a retry delay in milliseconds that places the node
   * behind those refused earlier
   */
  admit(urgent: boolean): number | undefined {
    this.#refill();
    const { maxReportsPerSecond } = this.#options;
    if (this.#tokens >= 1 || urgent) {
      this.#tokens = Math.max(this.#tokens - 1, -maxReportsPerSecond);
      return undefined;
    }
    const now = this.#clock.monotonic();
    const retryAt = Math.max(this.#backlogUntil, now) + 1000 / maxReportsPerSecond;
    this.#backlogUntil = Math.min(retryAt, now + maxRetryDelayMs);
    return Math.max(Math.ceil(this.#backlogUntil - now), minRetryDelayMs);
  }

  #intervalMs(nodes: number): number {
    const intervalMs = Math.max(this.#options.reportIntervalMs, (nodes * 1000) / this.#perSecond(nodes));
    return Math.max(intervalMs, Math.min(intervalMs * this.#estimator.overloadFactor, maxOverloadIntervalMs));
  }

  /** The target number of reports per second. */
  #perSecond(nodes: number): number {
    const capacity = Math.max(this.#estimator.perSecond, (nodes * 1000) / maxLoadIntervalMs);
    return Math.min(this.#options.maxReportsPerSecond, capacity);
  }

  #replyOf(ms: number): Reply {
    const nextReportMs = Math.ceil(ms);
    if (nextReportMs !== this.#last.nextReportMs) this.#last = replyOf(nextReportMs);
    return this.#last;
  }

  #refill(): void {
    const { maxReportsPerSecond } = this.#options;
    const now = this.#clock.monotonic();
    const gained = ((now - this.#filledAt) * maxReportsPerSecond) / 1000;
    this.#tokens = Math.min(this.#tokens + gained, maxReportsPerSecond);
    this.#filledAt = now;
  }
}
