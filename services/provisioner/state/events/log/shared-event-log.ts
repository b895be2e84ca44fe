// The event log of a cluster member. It polls the shared head for other members' events, and applies retention.

import { sleep } from '../../../../../shared/async/clock.ts';
import { repeat } from '../../../../../shared/async/repeat.ts';
import { Semaphore } from '../../../../../shared/async/semaphore.ts';
import type { ProvisioningEvent } from '../../../model/event.ts';
import type { LogEvent, LogItem, ReadRange } from '../../../model/log-reader.ts';
import { StoreError } from '../../store/log-store.ts';
import { firstOf, type StoredRecord } from '../../store/record.ts';
import type { LogHead, SharedLogStore } from '../../store/shared-log-store.ts';
import type { EventStore } from './event-store.ts';
import { OutageTracker } from './outage.ts';
import { RetentionClock } from './retention-clock.ts';
import { type SharedLogOptions, SharedWriter } from './shared-writer.ts';
import type { EventLogStatus } from './status.ts';

/** Bounds the delay of other members' events. Unlike LISTEN, a poll also detects outages and restores. */
const pollMs = 100;
const trimMs = 1_000;
const lookupRetryMs = 500;

export class SharedEventLog implements EventStore {
  readonly health: OutageTracker;
  readonly #options: SharedLogOptions;
  readonly #store: SharedLogStore;
  readonly #writer: SharedWriter;
  readonly #retentionClock: RetentionClock;
  readonly #listeners = new Set<() => void>();
  /** Reads wait here instead of in the connection pool, where a burst would time out. */
  readonly #reads = new Semaphore(3);
  readonly #lookups = new Semaphore(2);
  readonly #closing = new AbortController();
  readonly #polling: Promise<void>;
  /** The head that listeners know. It changes only together with a notification. */
  #head: LogHead;
  #refreshing: Promise<void> = Promise.resolve();
  /** Monotonic milliseconds. */
  #trimAt = Number.NEGATIVE_INFINITY;
  #nextRefresh: Promise<void> | undefined;

  constructor(options: SharedLogOptions) {
    const { store, clock, log, retention } = options;
    this.#options = options;
    this.#store = store;
    this.#head = store.head;
    this.health = new OutageTracker(log);
    this.#writer = new SharedWriter(options, this.health, () => this.#notify());
    this.#retentionClock = new RetentionClock(clock, retention.maxAgeMs, store.head.lastAt || undefined);
    const { signal } = this.#closing;
    this.#polling = repeat({ clock, signal }, { everyMs: pollMs, waitsFirst: true }, () => this.#poll());
  }

  get logId(): string {
    return this.#head.logId;
  }

  get first(): number {
    return this.#head.removed + 1;
  }

  get last(): number {
    return this.#head.last;
  }

  get hasUnwritten(): boolean {
    return this.#writer.unwritten > 0;
  }

  get status(): EventLogStatus {
    const { outage } = this.health;
    return {
      logId: this.logId,
      first: this.last < this.first ? 0 : this.first,
      last: this.last,
      uncommittedBytes: this.#writer.bufferedBytes,
      failing: outage !== undefined,
      error: outage ?? '',
      lost: this.#writer.lost,
    };
  }

  publish(event: ProvisioningEvent): void {
    this.#writer.publish(event);
  }

  appendGap(): void {
    this.#writer.appendGap();
  }

  flush(): Promise<void> {
    return this.#writer.flush();
  }

  /** Concurrent callers share one query, which starts after their calls. */
  refresh(): Promise<void> {
    this.#nextRefresh ??= this.#refreshing.then(() => {
      this.#nextRefresh = undefined;
      const refresh = this.#readHead();
      this.#refreshing = refresh.catch(() => {});
      return refresh;
    });
    return this.#nextRefresh;
  }

  async read(after: number, max: number): Promise<LogItem[]> {
    const { last } = this;
    if (after >= last || max < 1) return [];
    const items = await this.#read(() => this.#store.read(after, max));
    const next = items[0] === undefined ? last + 1 : firstOf(items[0]);
    return next <= after + 1 ? items : [retentionGap(after + 1, next - 1), ...items].slice(0, max);
  }

  async readOf(identity: string, range: ReadRange): Promise<LogItem[]> {
    const { order, at, max } = range;
    const items = (await this.#read(() => this.#store.readOf(identity, range))).map((item) => {
      if (item.kind === 'EVENT') return item;
      return order === 'OLDEST_FIRST'
        ? { ...item, first: Math.max(item.first, at + 1) }
        : { ...item, last: Math.min(item.last, at) };
    });
    // The head can be newer than the rows, so the gap must not overlap them.
    const removed = Math.min(this.#head.removed, items[0] === undefined ? this.last : firstOf(items[0]) - 1);
    if (order === 'NEWEST_FIRST' || removed <= at) return items;
    return [retentionGap(at + 1, removed), ...items].slice(0, max);
  }

  async newest(identity: string, max: number): Promise<LogEvent[]> {
    const range = { order: 'NEWEST_FIRST', at: Number.MAX_SAFE_INTEGER, max } as const;
    const records = await this.#lookups.use(async () => {
      for (;;) {
        try {
          return await this.#store.readOf(identity, range);
        } catch (error) {
          if (!(error instanceof StoreError)) throw error;
          await sleep(this.#options.clock, lookupRetryMs, this.#closing.signal).catch(() =>
            Promise.reject(error),
          );
        }
      }
    });
    return this.#checked(records).filter((item) => item.kind === 'EVENT');
  }

  onCommitted(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.#writer.close(), this.#polling]);
  }

  async #read(read: () => Promise<StoredRecord[]>): Promise<LogItem[]> {
    const { logId } = this;
    // In an outage, all reads share one attempt to connect, instead of each waiting for its own timeout.
    if (this.health.errorOf('poll') !== undefined) await this.refresh();
    const records = await this.#reads.use(() => {
      const why = this.health.errorOf('poll');
      if (why !== undefined) throw new StoreError(why);
      return read().finally(() => this.#notify());
    });
    if (logId !== this.logId) throw new StoreError('the event log was replaced during the read');
    return this.#checked(records);
  }

  #checked(records: readonly StoredRecord[]): LogItem[] {
    return records.map(({ item }) => this.#options.check?.(item) ?? item);
  }

  async #readHead(): Promise<void> {
    try {
      await this.#store.refresh();
      this.health.succeeded('poll');
    } catch (error) {
      this.health.failed('poll', (error as Error).message);
      throw error;
    } finally {
      this.#notify();
    }
  }

  async #poll(): Promise<void> {
    const { clock, retention } = this.#options;
    try {
      await this.refresh();
    } catch {
      return;
    }
    if (clock.monotonic() < this.#trimAt) return;
    const { removed } = this.#head;
    await this.#store.trim(retention, this.#retentionClock.cutoff()).catch((err: unknown) => {
      this.#options.log.warn(
        { event: 'event_log_trim_failed', err },
        'cannot remove expired events; will retry',
      );
    });
    this.#notify();
    const { last } = this.#head;
    const isBehind = this.#head.removed > removed && last - this.#head.removed > retention.maxCount + 1_000;
    this.#trimAt = clock.monotonic() + (isBehind ? 0 : trimMs);
  }

  #notify(): void {
    const [before, now] = [this.#head, this.#store.head];
    this.#head = now;
    if (now.logId === before.logId && now.last === before.last && now.removed === before.removed) return;
    for (const listener of this.#listeners) listener();
  }
}

function retentionGap(first: number, last: number): LogItem {
  return { kind: 'GAP', first, last, reason: 'RETENTION' };
}
