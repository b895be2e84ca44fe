// Counts outcomes, confirmations and dropped sightings from events, for GetStatus.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { EventSink, ProvisioningEvent } from '../../model/event.ts';
import type { OutcomeKind } from '../../model/outcome.ts';
import { type RateName, Rates } from './rates.ts';

export interface OutcomeCount {
  readonly outcome: OutcomeKind;
  /** Set only for FAILED and UPGRADE_FAILED. */
  readonly reason: string;
  readonly count: number;
}

/** Counts are totals since the process started. Rates cover the last minute. */
export class RunCounters implements EventSink {
  readonly #rates: Rates;
  readonly #outcomes = new Map<string, { outcome: OutcomeKind; reason: string; count: number }>();
  #dropped = 0;
  #confirmed = 0;
  #missed = 0;

  constructor(clock: Clock) {
    this.#rates = new Rates(clock);
  }

  /** Counts a sighting. */
  sighted(): void {
    this.#rates.count('sightings');
  }

  publish(event: ProvisioningEvent): void {
    switch (event.type) {
      case 'HOST_DROPPED':
        this.#dropped += event.count;
        return;
      case 'RUN_FINISHED':
        this.#finished(event.outcome, event.reason);
        return;
      case 'NODE_CONFIRMED':
        this.#confirmed += 1;
        this.#rates.count('confirmed');
        return;
      case 'CONFIRMATION_MISSED':
        this.#missed += 1;
        return;
      default:
    }
  }

  /** Sightings dropped because the queue was full. */
  get dropped(): number {
    return this.#dropped;
  }

  get confirmed(): number {
    return this.#confirmed;
  }

  /** Confirmations that timed out. */
  get missed(): number {
    return this.#missed;
  }

  /** The outcomes that have occurred, sorted by outcome and reason. */
  get outcomes(): readonly OutcomeCount[] {
    return [...this.#outcomes]
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([, counted]) => ({ ...counted }));
  }

  get perSecond(): Readonly<Record<RateName, number>> {
    return this.#rates.perSecond;
  }

  #finished(outcome: OutcomeKind, reason: string): void {
    const key = `${outcome} ${reason}`;
    const counted = this.#outcomes.getOrInsert(key, { outcome, reason, count: 0 });
    counted.count += 1;
    this.#rates.count('runs');
    if (outcome === 'PROVISIONED') this.#rates.count('provisioned');
    if (outcome === 'FAILED' || outcome === 'UPGRADE_FAILED') this.#rates.count('failed');
  }
}
