// Estimates how many reports per second this process can handle, and tracks overload. A report on a new TLS
// connection costs milliseconds of CPU time, so a slow or shared machine may not reach the configured rate.

/** Returns the milliseconds for which the event loop was busy since the previous call. */
export type BusyTime = () => number;

/** The share of capacity for scheduled reports. The rest is left for other RPCs and new nodes. */
const targetUtilisation = 0.7;

/**
 * The busy time per second at which the process counts as saturated. Samples below it never lower the estimate:
 * unrelated work would be attributed to reports, so each reduction in the rate would lower the estimate further.
 */
const saturatedMs = 1000 * targetUtilisation;

/** With fewer reports in a sample, the busy time is mostly due to other work. */
const minReports = 10;

/**
 * The lower bound of the estimate, in reports per second. Without it, a burst of other work or of connections that
 * send no report could schedule nodes hours ahead, long after the burst has ended.
 */
const minCapacity = 50;

/** The weight of a new sample in the exponential moving averages. */
const weight = 0.2;

/** The longest that a node waits before retrying after its connection was shed. */
const maxRetrySeconds = 60;

/** Overload pauses lease expiry. This limit keeps a connection flood from pausing it indefinitely. */
const maxOverloadSeconds = 1800;

/** The maximum factor by which overload lengthens report intervals. */
const maxOverloadFactor = 12;

export class CapacityEstimator {
  readonly #busyMs: BusyTime;
  #reports = 0;
  #shed = 0;
  /** The reports per second that would keep the process fully busy. */
  #capacity = Number.POSITIVE_INFINITY;
  #overloadFactor = 1;
  #secondsSinceShed = Number.POSITIVE_INFINITY;
  #secondsOverloaded = 0;

  constructor(busyMs: BusyTime) {
    this.#busyMs = busyMs;
  }

  /** Counts a processed report, whether it is accepted or refused. */
  recordReport(): void {
    this.#reports++;
  }

  /** Counts a connection that was closed because of overload before it could report. */
  recordShed(): void {
    this.#shed++;
  }

  /** The target report rate. Infinity until the process has been saturated once. */
  get perSecond(): number {
    return this.#capacity * targetUtilisation;
  }

  /** The recent ratio of arriving nodes to served nodes, including the current second. At least 1. */
  get overloadFactor(): number {
    return Math.max(this.#overloadFactor, this.#currentFactor);
  }

  /**
   * True while connections are being shed or shed nodes may not have retried yet, so a missing report does not
   * mean that a node is gone. After 30 minutes it becomes false until the overload has ended.
   */
  get overloaded(): boolean {
    return this.#secondsSinceShed <= maxRetrySeconds && this.#secondsOverloaded <= maxOverloadSeconds;
  }

  /** Call it once a second. */
  tick(): void {
    const busyMs = this.#busyMs();
    const [reports, currentFactor] = [this.#reports, this.#currentFactor];
    this.#secondsSinceShed = this.#shed > 0 ? 0 : this.#secondsSinceShed + 1;
    this.#secondsOverloaded = this.#secondsSinceShed <= maxRetrySeconds ? this.#secondsOverloaded + 1 : 0;
    this.#reports = 0;
    this.#shed = 0;
    this.#updateCapacity(reports, busyMs);
    // The factor rises immediately and decays gradually.
    this.#overloadFactor = Math.max(1, currentFactor, movingAverage(this.#overloadFactor, currentFactor));
  }

  #updateCapacity(reports: number, busyMs: number): void {
    const capacity = Math.max((reports * 1000) / busyMs, minCapacity);
    const isSaturated = busyMs >= saturatedMs && reports >= minReports;
    if (!Number.isFinite(this.#capacity)) {
      if (isSaturated) this.#capacity = capacity;
    } else if (isSaturated || capacity > this.#capacity) {
      // A sample below saturation is a lower bound, so it can only raise the estimate.
      this.#capacity = movingAverage(this.#capacity, capacity);
    }
  }

  get #currentFactor(): number {
    const reports = Math.max(this.#reports, minReports);
    return Math.min((reports + this.#shed) / reports, maxOverloadFactor);
  }
}

function movingAverage(average: number, sample: number): number {
  return average + weight * (sample - average);
}
