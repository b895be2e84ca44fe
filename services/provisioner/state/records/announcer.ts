// Makes every change of a node's summary reach the event log: with the event that caused it, or else as a rate-limited
// event of its own.

import type { Timer } from '../../../../shared/async/clock.ts';
import { TtlCache } from '../../../../shared/async/ttl-cache.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { EventSink, ProvisioningEvent } from '../../model/event.ts';
import { latestAddressOf, type NodeRecord } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import { isForgotten, isRecorded } from './apply-event.ts';
import type { NodeRecords } from './node-records.ts';
import { formerAddressOf, summaryOf } from './summary.ts';

export interface AnnouncerOptions extends Pick<Runtime, 'clock' | 'signal'> {
  readonly records: Pick<NodeRecords, 'get' | 'holds' | 'setListener' | 'markAnnounced'>;
  /** In a cluster, returns false while another member may have a newer record. */
  readonly owns: (identity: Identity) => boolean;
  /** All sinks, including this one. */
  readonly events: EventSink;
  readonly eventLog: EventSink;
}

/** A change waits at least this long, because an event that carries it often follows. */
const tickMs = 1_000;
/**
 * The `ADDRESS_CHANGED` and `NODE_CHANGED` events per second from one provisioner.
 * @limit store They are delayed, and merged with the node's later changes. A deletion is not delayed.
 */
const maxEventsPerTick = 100;
/** A node behind a NAT pool can have another address at each check-in, so its interval doubles with each event. */
const backoff = {
  /**
   * The shortest interval between one node's `ADDRESS_CHANGED` and `NODE_CHANGED` events. It doubles with each event.
   * @limit store An earlier event is delayed, and merged with the node's later changes.
   */
  initialMs: 5_000,
  /**
   * The longest interval that is imposed between one node's `ADDRESS_CHANGED` and `NODE_CHANGED` events.
   * @limit store The interval stops doubling.
   */
  maxMs: 30 * 60_000,
  /**
   * The time without `ADDRESS_CHANGED` and `NODE_CHANGED` events for which a node keeps its longer interval.
   * @limit store The interval is reset.
   */
  resetAfterMs: 60 * 60_000,
} as const;
const maxThrottledNodes = 1_000_000;

export class Announcer implements EventSink {
  readonly #options: AnnouncerOptions;
  /** The nodes with an unannounced change, oldest first, each with the monotonic time at which it is due. */
  readonly #waiting = new Map<Identity, number>();
  readonly #throttled: TtlCache<Identity, { readonly intervalMs: number; readonly until: number }>;
  #timer: Timer | undefined;

  constructor(options: AnnouncerOptions) {
    this.#options = options;
    this.#throttled = new TtlCache(options.clock, {
      maxEntries: maxThrottledNodes,
      ttlMs: backoff.resetAfterMs,
    });
    options.records.setListener({
      changed: (record) => this.#enqueue(record),
      // A deletion cannot wait, because no record is left to keep it for the next process.
      deleted: (identity) => options.events.publish({ type: 'NODE_CHANGED', identity }),
    });
    // The records keep the changes that still wait, for the next process.
    options.signal.addEventListener('abort', () => {
      this.#timer?.cancel();
      this.#throttled.stopPurging();
    });
  }

  /** Passes an event on to the log. The records must have applied it. */
  publish(event: ProvisioningEvent): void {
    this.#options.eventLog.publish(this.#withSummary(event));
  }

  #withSummary(event: ProvisioningEvent): ProvisioningEvent {
    const { records, owns } = this.#options;
    const isAnnouncement = event.type === 'ADDRESS_CHANGED' || event.type === 'NODE_CHANGED';
    if (!isAnnouncement && !isRecorded(event)) return event;
    const { identity } = event;
    const record = records.get(identity);
    if (record === undefined) {
      const isDeleted = records.holds(identity) && (isAnnouncement || isForgotten(event));
      return isDeleted ? { ...event, node: 'DELETED' } : event;
    }
    if (!owns(identity)) return event;
    // A change of address needs its own event, so that subscribers can filter by its type.
    if (isAnnouncement || formerAddressOf(record) === undefined) {
      this.#waiting.delete(identity);
      records.markAnnounced(identity);
    }
    return { ...event, node: summaryOf(record) };
  }

  #enqueue({ identity, state }: NodeRecord): void {
    // The end of a run changes the record again, and its event carries both changes.
    if (state === 'RUNNING' || this.#waiting.has(identity)) return;
    const soonest = this.#options.clock.monotonic() + tickMs;
    this.#waiting.set(identity, Math.max(soonest, this.#throttled.get(identity)?.until ?? 0));
    this.#schedule();
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#options.signal.aborted || this.#waiting.size === 0) return;
    this.#timer = this.#options.clock.setTimer(tickMs, () => {
      this.#timer = undefined;
      this.#announceDue();
      this.#schedule();
    });
  }

  #announceDue(): void {
    const { records, owns, clock } = this.#options;
    const now = clock.monotonic();
    let announced = 0;
    for (const [identity, dueAt] of this.#waiting) {
      if (announced === maxEventsPerTick) return;
      if (dueAt > now) continue;
      const record = records.get(identity);
      if (record === undefined) {
        this.#waiting.delete(identity);
      } else if (owns(identity)) {
        this.#announce(record, now);
        announced += 1;
      }
    }
  }

  #announce(record: NodeRecord, now: number): void {
    const { events } = this.#options;
    const { identity } = record;
    const lastIntervalMs = this.#throttled.get(identity)?.intervalMs;
    const intervalMs =
      lastIntervalMs === undefined ? backoff.initialMs : Math.min(2 * lastIntervalMs, backoff.maxMs);
    this.#throttled.set(identity, { intervalMs, until: now + intervalMs });

    const address = latestAddressOf(record);
    const previousAddress = formerAddressOf(record);
    if (previousAddress === undefined) events.publish({ type: 'NODE_CHANGED', identity });
    else events.publish({ type: 'ADDRESS_CHANGED', identity, address, previousAddress });
  }
}
