// Chooses the interval of routine check-ins, independently of the reports of other nodes.

import type { Clock } from '../../../shared/async/clock.ts';
import type { Reply } from '../model/announcement.ts';
import type { CapacityEstimator } from './capacity-estimator.ts';
import { replyOf, smallFleetSize } from './report-rate-limiter.ts';
import { ReportScheduler } from './report-scheduler.ts';

const maxCheckInsPerSecond = 100;

export class CheckInPacer {
  readonly #minIntervalMs: number;
  readonly #estimator: Pick<CapacityEstimator, 'perSecond'>;
  readonly #scheduler: ReportScheduler;

  constructor(clock: Clock, minIntervalMs: number, estimator: Pick<CapacityEstimator, 'perSecond'>) {
    this.#minIntervalMs = minIntervalMs;
    this.#estimator = estimator;
    this.#scheduler = new ReportScheduler(clock);
  }

  /**
   * Reserves a slot for a node's next check-in. A node that arrives in a burst waits up to twice the interval.
   *
   * @param nodes the number of nodes whose check-ins are routine
   */
  reply(nodes: number): Reply {
    const perSecond = Math.min(maxCheckInsPerSecond, this.#estimator.perSecond);
    const intervalMs = Math.max(this.#minIntervalMs, Math.ceil((nodes * 1000) / perSecond));
    if (nodes <= smallFleetSize) return replyOf(intervalMs);
    return replyOf(this.#scheduler.schedule(intervalMs, (nodes * 1000) / intervalMs));
  }
}
