// The durable event log. It buffers published events, writes them in batches, and exposes them to readers once they
// are committed. Publishing never blocks, even if the disk fails.

import { randomUUID } from 'node:crypto';
import type { Timer } from '../../../../../shared/async/clock.ts';
import { messageOf } from '../../../../../shared/errors.ts';
import type { ProvisioningEvent } from '../../../model/event.ts';
import type { LogEvent, LogItem, ReadRange } from '../../../model/log-reader.ts';
import type { Runtime } from '../../../model/runtime.ts';
import type { CheckItem } from '../../store/damaged-events.ts';
import { type LogStore, StoreError } from '../../store/log-store.ts';
import { type EventRecord, eventRecord, firstOf, lastOf, type StoredRecord } from '../../store/record.ts';
import type { EventStore } from './event-store.ts';
import { FlushWaiters } from './flush-waiters.ts';
import { headerOf } from './header.ts';
import { type Moment, PendingEvents } from './pending.ts';
import { readItems } from './reading.ts';
import { Retention, type RetentionLimits } from './retention.ts';
import type { EventLogStatus } from './status.ts';
import { readTimeline } from './timeline.ts';
import { WritePacer } from './write-pacer.ts';

/** The metadata that the log assigns to an event. */
export interface Envelope {
  readonly sequence: number;
  /** UUID. */
  readonly id: string;
  /** Unix milliseconds. */
  readonly at: number;
}

/** Serialises an event for subscribers. */
export type EncodeEvent = (event: ProvisioningEvent, envelope: Envelope) => Uint8Array;

export interface EventLogOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly store: LogStore;
  readonly encode: EncodeEvent;
  /** Applied to everything that readers receive. */
  readonly check?: CheckItem;
  readonly retention: RetentionLimits;
  /** The size limit of the write buffer. */
  readonly maxPendingBytes?: number;
  /** The minimum time between writes, which batches events. The first event after an idle period is not delayed. */
  readonly lingerMs?: number;
}

/**
 * The events that wait for a failing disk or for a cluster's database.
 * @limit store Events are dropped, and subscribers receive a gap.
 */
export const defaultMaxPendingBytes = 64 * 1024 * 1024;
/** The number of records added, and the number removed, per write. It shrinks when a write fails. */
const batch = { max: 1_000, min: 16 } as const;
/** A write of fifty events costs about as much as a write of one, and each write may wake subscribers. */
export const defaultLingerMs = 50;
const retryMs = 1_000;
// A shorter outage loses nothing.
/** The time that events wait for a failing disk. @limit store They are dropped, and subscribers receive a gap. */
const writeRetryTimeoutMs = 5_000;
/** How often retention is applied while no events are published. */
const idleRetentionCheckMs = 60_000;

export class EventLog implements EventStore {
  readonly #options: EventLogOptions;
  readonly #store: LogStore;
  readonly #pending: PendingEvents;
  readonly #retention: Retention;
  readonly #pacer: WritePacer;
  readonly #listeners = new Set<() => void>();
  readonly #waiters = new FlushWaiters();
  #lastAssigned: number;
  #first: number;
  #last: number;
  #lost = 0;
  /** The error of the last write; undefined if it succeeded. */
  #error: string | undefined;
  #batchSize: number = batch.max;
  /** When writes began to fail, in monotonic milliseconds. */
  #failingSince = 0;
  /** True if a loss has been logged since the last successful write. */
  #lossLogged = false;
  #flushing: Promise<void> | undefined;
  #timer: Timer | undefined;
  #closed = false;
  #closing: Promise<void> | undefined;

  constructor(options: EventLogOptions) {
    const {
      store,
      retention,
      maxPendingBytes = defaultMaxPendingBytes,
      lingerMs = defaultLingerMs,
    } = options;
    this.#options = options;
    this.#store = store;
    this.#pending = new PendingEvents(maxPendingBytes);
    this.#retention = new Retention(store, retention, options.clock);
    this.#pacer = new WritePacer(options.clock, lingerMs);
    this.#lastAssigned = store.last;
    this.#last = store.last;
    this.#first = store.removed + 1;
    this.#scheduleWake(idleRetentionCheckMs);
    this.#wake();
  }

  get logId(): string {
    return this.#store.logId;
  }

  get first(): number {
    return this.#first;
  }

  get last(): number {
    return this.#last;
  }

  get hasUnwritten(): boolean {
    return this.#pending.size > 0;
  }

  get status(): EventLogStatus {
    return {
      logId: this.logId,
      first: this.#last < this.#first ? 0 : this.#first,
      last: this.#last,
      uncommittedBytes: this.#pending.bytes,
      failing: this.#error !== undefined,
      error: this.#error ?? '',
      lost: this.#lost,
    };
  }

  publish(event: ProvisioningEvent): void {
    if (this.#closed) return;
    const now = this.#now;
    this.#lastAssigned += 1;
    const record = this.#encode(event, this.#lastAssigned, now.at);
    if (record === undefined) {
      this.#pending.lose(this.#lastAssigned, now);
      this.#lost += 1;
    } else {
      this.#countLost(this.#pending.add(record, now));
    }
    if (this.#error === undefined) this.#wake();
  }

  appendGap(): void {
    if (this.#closed) return;
    this.#lastAssigned += 1;
    this.#pending.lose(this.#lastAssigned, this.#now);
    if (this.#error === undefined) this.#wake();
  }

  async flush(): Promise<void> {
    if (this.#last === this.#lastAssigned) return;
    if (this.#closed) throw new StoreError('the event log is closed');
    await this.#waiters.wait(this.#lastAssigned);
  }

  /** The cached properties are always current, because no other process writes this log. */
  async refresh(): Promise<void> {}

  async read(after: number, max: number): Promise<LogItem[]> {
    return this.#checked(readItems(this.#store, { after, max, first: this.#first, last: this.#last }));
  }

  async readOf(identity: string, range: ReadRange): Promise<LogItem[]> {
    return this.#checked(
      readTimeline(this.#store, identity, range, { first: this.#oldest, last: this.#last }),
    );
  }

  /** The oldest readable sequence number. The store hides removed records before the commit updates `#first`. */
  get #oldest(): number {
    const [oldest] = this.#store.read(this.#first, 1);
    return Math.max(this.#first, oldest === undefined ? 0 : firstOf(oldest.item));
  }

  async newest(identity: string, max: number): Promise<LogEvent[]> {
    const span = { order: 'NEWEST_FIRST', from: Number.MAX_SAFE_INTEGER, max } as const;
    const items = [...this.#store.numbers(identity, span)].flatMap(
      (number) => this.#store.record(number)?.item ?? [],
    );
    return this.#checked(items).filter((item) => item.kind === 'EVENT');
  }

  #checked(items: LogItem[]): LogItem[] {
    const { check } = this.#options;
    return check === undefined ? items : items.map(check);
  }

  onCommitted(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): Promise<void> {
    this.#closing ??= this.drain().then(() => this.#store.close());
    return this.#closing;
  }

  /** Writes the buffered events and accepts no more, but leaves the store open. */
  async drain(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#timer?.cancel();
    this.#pacer.skipWait();
    await this.#flushing;
    await this.#flush();
    this.#timer?.cancel();
    if (this.hasUnwritten) {
      const unwritten = this.#lastAssigned - this.#last;
      this.#options.log.error(
        { event: 'event_log_close_incomplete', unwritten, why: this.#error },
        'the event log was closed with unwritten events, which are lost',
      );
    }
  }

  get #now(): Moment {
    const { clock } = this.#options;
    return { at: clock.now(), monotonic: clock.monotonic() };
  }

  #encode(event: ProvisioningEvent, sequence: number, at: number): EventRecord | undefined {
    try {
      const bytes = this.#options.encode(event, { sequence, id: randomUUID(), at });
      return eventRecord(sequence, at, headerOf(event), bytes);
    } catch (err) {
      this.#options.log.error(
        { event: 'event_encoding_failed', err, event_type: event.type },
        'cannot encode an event; the event log records a gap instead',
      );
      return undefined;
    }
  }

  #wake(): void {
    if (this.#flushing !== undefined || this.#closed) return;
    this.#flushing = new Promise((resolve) => {
      this.#pacer.next(() => {
        void this.#flush().then((hasWritten) => {
          this.#flushing = undefined;
          resolve();
          // Events may have been published or may have expired during the write.
          if ((hasWritten || this.#pending.size > 0) && this.#error === undefined) this.#wake();
        });
      });
    });
  }

  /** Writes batches until one is not full or writing fails. Returns true if it wrote something and did not fail. */
  async #flush(): Promise<boolean> {
    let hasWritten = false;
    for (;;) {
      if (this.#pending.size > 0 && this.#error === undefined) await this.#store.prepare();
      const max = this.#batchSize;
      const added = this.#pending.take(max);
      let removed: readonly StoredRecord[];
      try {
        removed = this.#expired(max);
        // After a failure, write even an empty batch to detect recovery.
        if (added.length === 0 && removed.length === 0 && this.#error === undefined) return hasWritten;
        await this.#store.write({ added, removed });
      } catch (error) {
        this.#countLost(this.#pending.writeFailed(this.#now));
        const wasSmallest = this.#batchSize === batch.min;
        this.#batchSize = Math.max(batch.min, Math.floor(this.#batchSize / 4));
        if (!wasSmallest) continue;
        this.#failed(error);
        return false;
      }
      hasWritten = true;
      this.#batchSize = Math.min(batch.max, this.#batchSize * 2);
      this.#pending.written();
      this.#first = this.#store.removed + 1;
      const newest = added.at(-1);
      if (newest !== undefined) this.#last = lastOf(newest);
      this.#succeeded();
      this.#waiters.committed(this.#last);
      for (const listener of this.#listeners) listener();
      if (added.length < max && removed.length < max) return true;
    }
  }

  /** Returns the expired records, or none if the store is closed after a failure. The next write reopens it. */
  #expired(max: number): readonly StoredRecord[] {
    try {
      return this.#retention.expired(max);
    } catch (error) {
      if (error instanceof StoreError) return [];
      throw error;
    }
  }

  #failed(error: unknown): void {
    const now = this.#now;
    const why = messageOf(error);
    if (this.#error !== why) {
      this.#options.log.error(
        { event: 'event_log_write_failed', why },
        'the event log is not written: provisioning goes on, and events wait',
      );
    }
    if (this.#error === undefined) this.#failingSince = now.monotonic;
    this.#error = why;
    this.#waiters.failed(why);
    const cutoff = now.monotonic - writeRetryTimeoutMs;
    if (this.#failingSince <= cutoff) this.#countLost(this.#pending.dropOlderThan(cutoff, now));
    this.#scheduleWake(retryMs);
  }

  #succeeded(): void {
    this.#lossLogged = false;
    if (this.#error === undefined) return;
    this.#error = undefined;
    this.#options.log.info(
      { event: 'event_log_recovered', lost: this.#lost },
      'the event log is writable again',
    );
    this.#scheduleWake(idleRetentionCheckMs);
  }

  #countLost(lost: number): void {
    this.#lost += lost;
    if (lost === 0 || this.#lossLogged) return;
    this.#lossLogged = true;
    this.#options.log.error(
      { event: 'events_lost', lost: this.#lost },
      'dropped events that could not be written to the event log; subscribers will receive a gap',
    );
  }

  #scheduleWake(ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(ms, () => {
      this.#scheduleWake(idleRetentionCheckMs);
      this.#wake();
    });
  }
}
