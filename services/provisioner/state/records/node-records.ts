// Keeps the records of the nodes that this process owns in memory, updates them from events, and writes them to the
// store in batches. After a crash, a replay of the event log recovers the changes that events made.

import { type Timer, waitAtMost } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { EventSink, ProvisioningEvent } from '../../model/event.ts';
import type { RecordOrder, SortCursor } from '../../model/node-order.ts';
import type { NodeFilter, NodeRecord, RecordedRun, RecordOf } from '../../model/node-record.ts';
import { partitionCount, partitionOf } from '../../model/partition.ts';
import type { Runtime } from '../../model/runtime.ts';
import { StoreError } from '../store/log-store.ts';
import type {
  LoadedRecords,
  LogPosition,
  NodeRecordStore,
  OwnershipCheck,
  RecordCount,
} from '../store/node-record-store.ts';
import { differsOnlyInActivity } from '../store/record-activity.ts';
import { applyEvent, isForgotten, isRecorded } from './apply-event.ts';
import { takenOver } from './changes.ts';
import type { HistoryEvent } from './history.ts';
import { type Change, newRecord, withChange } from './record-change.ts';
import { noteChange, noteRecovery } from './summary.ts';
import { UnloggedChanges } from './unlogged-changes.ts';

/** The committed events that records are built from. */
export interface RecordedEventSource {
  /** The position of the last committed event. */
  position(): LogPosition;
  /** Resolves when the events published so far are committed. Rejects if the log fails to write them. */
  committed(): Promise<void>;
  /** Yields batches of the events after a sequence number, oldest first. */
  after(sequence: number, isWanted: (identity: string) => boolean): AsyncIterable<readonly HistoryEvent[]>;
  /** Resolves to undefined if the log lacks the run or cannot be read. In a database outage, it waits. */
  findRun(identity: Identity, runId: RunId): Promise<RecordedRun | undefined>;
  /** The listener is also called when the log gets a new ID. */
  onCommitted(listener: () => void): void;
}

/** Receives the changes of records that need an event. */
export interface SummaryListener {
  /** The record is marked as unannounced. */
  changed(record: NodeRecord): void;
  /** The record was pruned, or deleted by the replay of an event. */
  deleted(identity: Identity): void;
}

export interface NodeRecordsOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly store: NodeRecordStore;
  readonly events: RecordedEventSource;
  /** The limit for all partitions together. */
  readonly maxCount: number;
  /** If true, restores and writes fail while the event log is unavailable, so that they are retried. */
  readonly isShared?: boolean;
  /** In a cluster, returns false while another member may have newer records. Writes are then postponed. */
  readonly hasLease?: () => boolean;
}

/** Long enough that most of a run's changes are written together. */
const lingerMs = 500;
const retryMs = 5_000;
/** How long a caller waits for a write. Provisioning and reads go on while the store is slow. */
const maxFlushWaitMs = 1_000;
/** The positions of all partitions are far larger than a check-in, and an old position only lengthens a replay. */
const positionIntervalMs = 60_000;
/** Pruning sorts all records, so it removes more than the excess. */
const prunedShare = 0.99;

/** Cancels a write or a prune that could replace the records of a later owner. */
class OwnershipError extends Error {}

export class NodeRecords implements EventSink {
  readonly #options: NodeRecordsOptions;
  readonly #records = new Map<Identity, NodeRecord>();
  readonly #partitions = new Set<number>();
  /** The partitions that are being restored, and have not been given up since. */
  readonly #restoring = new Set<number>();
  /** The number of times that partitions were given up. An increment cancels the write or prune in progress. */
  #losses = 0;
  #unwritten = new Set<Identity>();
  /** The nodes whose activity is unwritten. Those that are not in `#unwritten` have no other change. */
  #touched = new Set<Identity>();
  readonly #unlogged = new UnloggedChanges();
  /** The last position that was written, with the monotonic time. */
  #checkpoint: { readonly sequence: number; readonly at: number } | undefined;
  #writing: Promise<void> = Promise.resolve();
  /** Monotonic milliseconds. Undefined unless a write is in progress. */
  #writeStartedAt: number | undefined;
  #timer: Timer | undefined;
  #logId: string;
  #isFailing = false;
  #storeError: string | undefined;
  #isPostponed = false;
  #isClosed = false;
  #listener: SummaryListener | undefined;

  constructor(options: NodeRecordsOptions) {
    this.#options = options;
    this.#logId = options.events.position().logId;
    options.events.onCommitted(() => this.#checkLog());
  }

  readonly get: RecordOf = (identity) => this.#records.get(identity);

  /** The number of records that this process owns. */
  get size(): number {
    return this.#records.size;
  }

  /** The partitions whose records this process has. */
  get partitions(): number[] {
    return [...this.#partitions];
  }

  /** Returns true if this process has the node's record, or would have it if there were one. */
  holds(identity: Identity): boolean {
    return this.#partitions.size === partitionCount || this.#partitions.has(partitionOf(identity));
  }

  /** Why the last write failed or was postponed, or undefined if it succeeded. */
  get writeError(): string | undefined {
    return this.#storeError ?? (this.#isPostponed ? 'this member has no cluster lease' : undefined);
  }

  /** Like {@link writeError}, but undefined if the write only waits for the cluster lease. */
  get storeError(): string | undefined {
    return this.#storeError;
  }

  /** Counts the nodes with changes that no event carries. Activity is left out, because the next check-in replaces it. */
  get unlogged(): Pick<UnloggedChanges, 'pending' | 'discarded'> {
    return this.#unlogged;
  }

  /** True while a write takes longer than a reader waits for it, or while there is no cluster lease to write with. */
  get isWriteDelayed(): boolean {
    if (this.#isPostponed || !this.#hasLease) return true;
    const startedAt = this.#writeStartedAt;
    return startedAt !== undefined && this.#options.clock.monotonic() - startedAt >= maxFlushWaitMs;
  }

  /** Returns the records of the nodes that this process owns. */
  all(): Iterable<NodeRecord> {
    return this.#records.values();
  }

  publish(event: ProvisioningEvent): void {
    if (!isRecorded(event)) return;
    const before = this.#records.get(event.identity);
    if (before === undefined && !this.holds(event.identity)) return;
    this.#store(before, applyEvent(before, event, this.#options.clock.now()));
    if (!isForgotten(event)) return;
    this.#records.delete(event.identity);
    this.#unwritten.add(event.identity);
    this.#schedule(0);
  }

  setListener(listener: SummaryListener): void {
    this.#listener = listener;
  }

  /** Notes that an event carries the node's current summary. */
  markAnnounced(identity: Identity): void {
    const record = this.#records.get(identity);
    if (record?.unannounced !== undefined) this.#keep({ ...record, unannounced: undefined });
  }

  /** Stores bookkeeping that no view shows, without changing the record's times. */
  annotate(identity: Identity, change: Pick<NodeRecord, 'assessment'>): void {
    const record = this.#records.get(identity);
    if (record !== undefined) this.#keep({ ...record, ...change });
  }

  /** Changes a node's record, if it has one. */
  update(identity: Identity, changeOf: (record: NodeRecord) => Change): void {
    const before = this.#records.get(identity);
    if (before === undefined) return;
    const record = withChange(before, changeOf(before), this.#options.clock.now());
    this.#store(before, record);
    // Most check-ins change only the activity, and the lookup spares them a second comparison.
    if (this.#unwritten.has(identity) && !differsOnlyInActivity(before, record)) this.#unlogged.add(identity);
  }

  /** Like {@link update}, but creates the record if necessary. */
  upsert(identity: Identity, changeOf: (record: NodeRecord) => Change): void {
    if (!this.#records.has(identity) && this.holds(identity)) {
      this.#store(undefined, newRecord(identity, this.#options.clock.now()));
    }
    this.update(identity, changeOf);
  }

  /**
   * Takes ownership of partitions: loads their records and applies the events that were logged after them. Events
   * for a partition are ignored until this resolves. A partition that is forgotten meanwhile is left out.
   *
   * @returns the records of the partitions
   * @throws the store's error
   */
  async restore(partitions: readonly number[]): Promise<NodeRecord[]> {
    this.forget(partitions);
    for (const partition of partitions) this.#restoring.add(partition);
    // Otherwise a flush that began without these partitions would seem to have written their replayed changes.
    await this.#writing;
    const loaded = await this.#options.store.load(partitions);
    const stored = new Map(loaded.records.map((record) => [record.identity, record]));
    const replayed = await this.#replay(partitions, loaded.positions, stored);
    for (const partition of partitions) {
      if (this.#restoring.delete(partition)) this.#partitions.add(partition);
    }
    const now = this.#options.clock.now();
    const restored: NodeRecord[] = [];
    for (const [identity, record] of new Map([...stored, ...replayed])) {
      if (!this.holds(identity)) continue;
      if (record === undefined) {
        this.#unwritten.add(identity);
        continue;
      }
      const current = noteRecovery(stored.get(identity), takenOver(record, now));
      if (current.unannounced !== undefined) this.#listener?.changed(current);
      this.#records.set(record.identity, current);
      if (replayed.has(record.identity) || current !== record) this.#unwritten.add(record.identity);
      restored.push(current);
    }
    for (const [identity, record] of replayed) {
      if (record === undefined && stored.has(identity) && this.holds(identity))
        this.#listener?.deleted(identity);
    }
    this.#schedule(0);
    return restored;
  }

  /**
   * Gives up partitions, and discards their unwritten changes. Call {@link flush} first to keep those. Call
   * `forget` before the partitions are released, and before a lease is renewed without them.
   */
  forget(partitions: readonly number[]): void {
    for (const partition of partitions) this.#restoring.delete(partition);
    const dropped = new Set(partitions.filter((partition) => this.#partitions.delete(partition)));
    if (dropped.size === 0) return;
    this.#losses += 1;
    for (const identity of this.#records.keys()) {
      if (!dropped.has(partitionOf(identity))) continue;
      this.#records.delete(identity);
      this.#unwritten.delete(identity);
      this.#touched.delete(identity);
      this.#unlogged.discard(identity);
    }
  }

  /** Writes all changes so far. Never rejects: a failed write is logged and retried. */
  flush(): Promise<void> {
    this.#writing = this.#writing.then(async () => {
      this.#writeStartedAt = this.#options.clock.monotonic();
      await this.#write();
      this.#writeStartedAt = undefined;
    });
    return this.#writing;
  }

  /** Lists records from the store, including those of other instances, after this process's changes so far. */
  async list(filter: NodeFilter, after: string, limit: number): Promise<NodeRecord[]> {
    await this.flushBriefly();
    return await this.#options.store.list(filter, after, limit);
  }

  /** Lists sorted records in the same way as {@link list}. */
  async listSorted(
    filter: NodeFilter,
    order: RecordOrder,
    after: SortCursor | undefined,
    limit: number,
  ): Promise<NodeRecord[]> {
    await this.flushBriefly();
    return await this.#options.store.listSorted(filter, order, after, limit);
  }

  /** Counts records in the same way as {@link list}. */
  async count(filter: NodeFilter): Promise<RecordCount[]> {
    await this.flushBriefly();
    return await this.#options.store.count(filter);
  }

  /** Like {@link flush}, but waits for at most a second. */
  flushBriefly(): Promise<void> {
    return waitAtMost(this.#options.clock, maxFlushWaitMs, this.flush());
  }

  /** Writes the remaining changes. The caller closes the store. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.flush();
  }

  /** Writes all records again if the log has a new ID, because the store may have gone back in time with the log. */
  #checkLog(): void {
    const { logId } = this.#options.events.position();
    if (logId === this.#logId) return;
    this.#logId = logId;
    for (const identity of this.#records.keys()) this.#unwritten.add(identity);
    this.#schedule(0);
  }

  #store(before: NodeRecord | undefined, record: NodeRecord | undefined): void {
    if (record === undefined || record === before) return;
    const noted = noteChange(before, record);
    this.#keep(noted);
    if (noted.unannounced !== undefined) this.#listener?.changed(noted);
  }

  #keep(record: NodeRecord): void {
    const { identity } = record;
    const before = this.#records.get(identity);
    this.#records.set(identity, record);
    const isStored = before !== undefined && !this.#unwritten.has(identity);
    if (isStored && differsOnlyInActivity(before, record)) this.#touched.add(identity);
    else this.#unwritten.add(identity);
    this.#schedule(lingerMs);
  }

  #schedule(ms: number): void {
    if (this.#timer !== undefined || this.#isClosed) return;
    this.#timer = this.#options.clock.setTimer(ms, () => {
      this.#timer = undefined;
      void this.flush();
    });
  }

  /** Returns the records that the events change, and undefined for those that they delete. */
  async #replay(
    partitions: readonly number[],
    positions: LoadedRecords['positions'],
    stored: ReadonlyMap<Identity, NodeRecord>,
  ): Promise<Map<Identity, NodeRecord | undefined>> {
    const { events, log } = this.#options;
    const changed = new Map<Identity, NodeRecord | undefined>();
    if (partitions.length === 0) return changed;
    const { logId } = events.position();
    const sequences = partitions.map((partition) => {
      const position = positions.get(partition);
      return position?.logId === logId ? position.sequence : 0;
    });
    const wanted = new Set(partitions);
    const isWanted = (identity: string) =>
      wanted.size === partitionCount || wanted.has(partitionOf(identity));
    try {
      for await (const batch of events.after(Math.min(...sequences), isWanted)) {
        for (const { event, at } of batch) {
          if (!isRecorded(event)) continue;
          const base = stored.get(event.identity);
          // A record can be ahead of its position, which is the last commit before the record was written.
          if (base !== undefined && at < base.updatedAt) continue;
          const record = applyEvent(
            changed.has(event.identity) ? changed.get(event.identity) : base,
            event,
            at,
          );
          if (record !== undefined || isForgotten(event)) changed.set(event.identity, record);
        }
      }
    } catch (err) {
      if (err instanceof StoreError && this.#options.isShared) throw err;
      log.warn(
        { event: 'node_records_replay_failed', err },
        'cannot read the event log to update the node records; some records may be out of date',
      );
    }
    return changed;
  }

  async #write(): Promise<void> {
    const { store, events, clock, log } = this.#options;
    const losses = this.#losses;
    // A partition's next owner may end this member's database session, which raises another kind of error.
    const isCancelled = (error: unknown) => error instanceof OwnershipError || this.#losses !== losses;
    const identities = this.#unwritten;
    const touched = [...this.#touched]
      .filter((identity) => !identities.has(identity))
      .flatMap((identity) => this.#records.get(identity) ?? []);
    this.#unwritten = new Set();
    this.#touched = new Set();
    const markStored = this.#unlogged.beginWrite();
    try {
      if (identities.size > 0 || touched.length > 0) {
        const records = [...identities].flatMap((identity) => this.#records.get(identity) ?? []);
        const deleted = [...identities].filter(
          (identity) => !this.#records.has(identity) && this.holds(identity),
        );
        const position = events.position();
        const movesPosition = identities.size > 0 || this.#isCheckpointDue(position);
        const partitions = movesPosition ? [...this.#partitions] : [];
        const checkOwnership = this.#ownershipCheck();
        // Otherwise a crash could lose a NODE_CONFIRMED event that the stored record then keeps from being repeated.
        await events.committed().catch((error: unknown) => {
          // A single provisioner's log reports its own failure, and may stay unwritable for long.
          if (this.#options.isShared) throw error;
        });
        checkOwnership();
        await store.write({ records, touched, deleted, position, partitions }, checkOwnership);
        if (movesPosition) this.#checkpoint = { sequence: position.sequence, at: clock.monotonic() };
        if (this.#isFailing) log.info({ event: 'node_records_recovered' }, 'node records are writable again');
        this.#isFailing = false;
      }
      markStored();
      this.#storeError = undefined;
      this.#isPostponed = false;
    } catch (error) {
      this.#keepUnwritten(identities, touched);
      if (isCancelled(error)) return await this.#repeatWrite();
      this.#storeError = messageOf(error);
      this.#failed(error);
    }
    // Also prune while writes fail, because the limit bounds memory too.
    await this.#prune().catch((error: unknown) => {
      if (isCancelled(error)) this.#schedule(lingerMs);
      else this.#failed(error);
    });
  }

  get #hasLease(): boolean {
    return this.#options.hasLease?.() ?? true;
  }

  /** Returns a check that passes only while no other member can have owned the current partitions since this call. */
  #ownershipCheck(): OwnershipCheck {
    const losses = this.#losses;
    return () => {
      if (this.#losses !== losses || !this.#hasLease) throw new OwnershipError();
    };
  }

  /** Writes a cancelled batch for the remaining partitions: at once, or when the lease is valid again. */
  async #repeatWrite(): Promise<void> {
    if (this.#hasLease) return await this.#write();
    // The membership logs the lapse.
    this.#isPostponed = true;
    this.#schedule(lingerMs);
  }

  #keepUnwritten(identities: Iterable<Identity>, touched: readonly NodeRecord[]): void {
    for (const identity of identities) this.#unwritten.add(identity);
    // After a failure or a lapse, it is unknown which version of a record the store has.
    for (const { identity } of touched) this.#unwritten.add(identity);
  }

  #isCheckpointDue({ sequence }: LogPosition): boolean {
    const last = this.#checkpoint;
    if (last === undefined) return true;
    return sequence !== last.sequence && this.#options.clock.monotonic() - last.at >= positionIntervalMs;
  }

  #failed(error: unknown): void {
    if (!this.#isFailing) {
      this.#options.log.error(
        { event: 'node_records_write_failed', why: messageOf(error) },
        'cannot write node records; provisioning continues and the write is retried',
      );
    }
    this.#isFailing = true;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#schedule(retryMs);
  }

  async #prune(): Promise<void> {
    const { store, maxCount, clock, log } = this.#options;
    const limit = Math.ceil((maxCount * this.#partitions.size) / partitionCount);
    if (this.#records.size <= limit || !this.#hasLease) return;
    const startedAt = clock.now();
    const deleted = await store.prune(
      [...this.#partitions],
      Math.ceil(limit * prunedShare),
      this.#ownershipCheck(),
    );
    if (deleted.length === 0) return;
    for (const identity of deleted) {
      // A record that changed during the call is kept and written again.
      const hasChanged = this.#unwritten.has(identity) || this.#touched.has(identity);
      if (hasChanged && (this.#records.get(identity)?.updatedAt ?? 0) >= startedAt) continue;
      this.#records.delete(identity);
      this.#unwritten.delete(identity);
      this.#listener?.deleted(identity);
    }
    log.warn(
      { event: 'node_records_pruned', count: deleted.length, max_count: maxCount },
      'deleted the oldest node records because records.max_count was reached',
    );
  }
}
