// The LMDB implementation of LogStore.

import { randomUUID } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../../../shared/errors.ts';
import type { LogItem } from '../../../model/log-reader.ts';
import type { Damage } from '../damage.ts';
import { type Change, type LogStore, type NumberSpan, StoreError } from '../log-store.ts';
import {
  damageGap,
  firstOf,
  gapValue,
  type LogRecord,
  lastOf,
  RecordError,
  readRecord,
  type StoredRecord,
} from '../record.ts';
import { describeWriteError } from './disk.ts';
import { committed, LmdbFile, type Tables, type TimelineKey } from './lmdb-file.ts';
import type { LogOrigin } from './origin.ts';
import { Preallocator } from './preallocator.ts';

const present = Buffer.from([1]);

export class LmdbStore implements LogStore {
  readonly folder: string;
  /** The sequence numbers of the damaged events that the check before opening has found. */
  damagedEvents: readonly number[] = [];
  #logId: string;
  #currentMark: (() => string) | undefined;
  /** Undefined if the file is closed or must be reopened. */
  #opened: { readonly file: LmdbFile; readonly tables: Tables } | undefined;
  #removed: number;
  #last: number;
  readonly #preallocator: Preallocator;
  /** True from the submission of a batch until LMDB confirms its commit. */
  #mayBeBroken = false;
  /**
   * The highest sequence number that may be in the file. A commit that reported failure may still have been written.
   */
  #lastSubmitted: number;
  /** The file's extent, if `prepare` found the disk writable for the next write. */
  #prepared: LmdbFile['extent'] | undefined;
  /** Lower bounds of the file's last transaction and of its size in bytes. */
  #reached = { transaction: 0, bytes: 0 };

  constructor(file: LmdbFile, logId: string) {
    const tables = file.tables();
    this.#logId = logId;
    this.folder = file.folder;
    this.#opened = { file, tables };
    this.#preallocator = new Preallocator(file.folder);
    this.#removed = removedIn(tables);
    this.#last = this.#lastIn(tables);
    this.#lastSubmitted = this.#last;
  }

  /** Opens an empty log whose first event will follow the sequence number `removed`. */
  static async startingAfter(removed: number, file: LmdbFile, logId: string): Promise<LmdbStore> {
    await committed(file.root.batch(() => file.root.put('removed', Buffer.from(String(removed)))));
    return new LmdbStore(file, logId);
  }

  get logId(): string {
    return this.#logId;
  }

  /** Set if the log has its ID because the store was damaged. */
  get damage(): Damage | undefined {
    return this.#usable.file.readOrigin()?.damage;
  }

  /** The copy of the high-water mark. Empty if there is none. */
  get storedMark(): string {
    return this.#tables.root.get('mark')?.toString() ?? '';
  }

  get removed(): number {
    return this.#removed;
  }

  get last(): number {
    return this.#last;
  }

  read(from: number, max: number): StoredRecord[] {
    const { events } = this.#tables;
    const records = readRecords(events.getRange({ start: from, limit: max }));
    if (records[0] !== undefined && firstOf(records[0].item) === from) return records;
    const [before] = readRecords(events.getRange({ start: from, reverse: true, limit: 1 }));
    if (before === undefined || lastOf(before.item) < from) return records;
    return [before, ...records].slice(0, max);
  }

  record(first: number): StoredRecord | undefined {
    const value = this.#tables.events.get(first);
    return value && readOrGap(first, value);
  }

  *numbers(identity: string, { order, from, max }: NumberSpan): Iterable<number> {
    const reverse = order === 'NEWEST_FIRST';
    const end: TimelineKey = [identity, reverse ? 0 : Number.MAX_SAFE_INTEGER];
    const start: TimelineKey = [identity, from];
    for (const { key } of this.#tables.timelines.getRange({ start, end, reverse, limit: max })) yield key[1];
  }

  async prepare(): Promise<void> {
    this.#prepared = await this.#probeDisk();
  }

  async write(change: Change): Promise<void> {
    const { added, removed } = change;
    const newest = added.at(-1);
    const prepared = this.#prepared;
    this.#prepared = undefined;
    try {
      if (this.#mayBeBroken) {
        await this.#preallocator.close();
        await this.#reopen();
      }
      const { file, tables } = this.#usable;
      const extent = prepared ?? this.#checkedExtent(file);
      if (prepared === undefined || !this.#preallocator.fits(extent, change))
        await this.#preallocator.reserve(extent, change);
      this.#mayBeBroken = true;
      if (newest !== undefined) this.#lastSubmitted = Math.max(this.#lastSubmitted, lastOf(newest));
      await committed(tables.root.batch(() => put(tables, change, this.#currentMark?.())));
      this.#mayBeBroken = false;
      if (newest !== undefined) this.#reached.transaction = extent.transaction + 1;
    } catch (error) {
      throw storeError(this.folder, error);
    }
    this.#removed = endOf(removed) ?? this.#removed;
    if (newest !== undefined) this.#last = lastOf(newest);
  }

  /** Yields every record, and whether the per-node index has it. @throws RecordError if a record is missing */
  *scan(): Generator<{ readonly item: LogItem; readonly isIndexed: boolean }> {
    const { events, timelines } = this.#tables;
    let at = this.#removed;
    for (const { key, value } of events.getRange()) {
      if (key !== at + 1) throw new RecordError(`event ${at + 1} is missing`);
      const { item } = readOrGap(key, value);
      at = lastOf(item);
      const indexKey = timelineOf(item);
      yield { item, isIndexed: indexKey === undefined || timelines.doesExist(indexKey) };
    }
  }

  async close(): Promise<void> {
    await this.#preallocator.close();
    await this.#closeFile();
  }

  /** Stores the text as {@link storedMark}, now and with each later write. @throws StoreError */
  keepMark(current: () => string): Promise<void> {
    this.#currentMark = current;
    return this.write({ added: [], removed: [] });
  }

  /** Gives the log a new ID, after which the store counts as restored. Call it before the log is read. */
  async replaceId(damage: Damage | undefined): Promise<void> {
    const { file } = this.#usable;
    const origin = { ...file.readOrigin(), logId: randomUUID(), damage } as LogOrigin;
    await file.writeOrigin(origin);
    this.#logId = origin.logId;
  }

  /** Returns why the file at the log's path lacks its events, or undefined if it has them or the log is not open. */
  findLoss(): string | undefined {
    const file = this.#opened?.file;
    if (file === undefined) return undefined;
    const unlinked = file.findUnlinked();
    if (unlinked !== undefined) return `${unlinked} was deleted or replaced; restart the provisioner`;
    try {
      this.#checkedExtent(file);
      return undefined;
    } catch (error) {
      return messageOf(error);
    }
  }

  /** @throws StoreError if the file has been cut short or overwritten with an older copy */
  #checkedExtent(file: LmdbFile): LmdbFile['extent'] {
    const path = join(this.folder, 'data.mdb');
    const size = statSync(path, { throwIfNoEntry: false })?.size ?? this.#reached.bytes;
    // Reading a page beyond the end of the file would crash the process.
    const extent = size < this.#reached.bytes ? undefined : file.extent;
    if (extent === undefined || extent.transaction < this.#reached.transaction)
      throw new StoreError(`${path} was cut short or replaced by an older copy; restart the provisioner`);
    const usedBytes = (extent.lastPage + 1) * extent.pageBytes;
    this.#reached = { transaction: extent.transaction, bytes: Math.min(size, usedBytes) };
    return extent;
  }

  async #closeFile(): Promise<void> {
    const opened = this.#opened;
    this.#opened = undefined;
    await opened?.file.close();
  }

  get #usable(): { readonly file: LmdbFile; readonly tables: Tables } {
    if (this.#opened === undefined) throw new StoreError(`${this.folder} is not open`);
    return this.#opened;
  }

  get #tables(): Tables {
    return this.#usable.tables;
  }

  /** Returns the extent if the disk is writable. After a failed commit it does not probe, because another process may own the file. */
  async #probeDisk(): Promise<LmdbFile['extent'] | undefined> {
    if (this.#mayBeBroken) return undefined;
    try {
      const extent = this.#checkedExtent(this.#usable.file);
      await this.#preallocator.reserve(extent, { added: [], removed: [] });
      return extent;
    } catch {
      return undefined;
    }
  }

  /**
   * Reopens the file after a failed commit. Once a meta page write has failed, LMDB silently ignores further writes.
   * A remounted disk also needs a new file handle.
   */
  async #reopen(): Promise<void> {
    await this.#closeFile();
    const file = new LmdbFile(this.folder);
    try {
      if (file.isOpenElsewhere()) throw new StoreError(`${this.folder} is open in another process`);
      const tables = file.tables();
      this.#assertUnchanged(tables);
      this.#opened = { file, tables };
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** @throws StoreError if the file was modified or replaced externally, which would duplicate sequence numbers */
  #assertUnchanged(tables: Tables): void {
    const last = this.#lastIn(tables);
    if (last >= this.#last && last <= this.#lastSubmitted) return;
    throw new StoreError(`${this.folder} was changed by others; restart the provisioner`);
  }

  #lastIn(tables: Tables): number {
    const [newest] = readRecords(tables.events.getRange({ reverse: true, limit: 1 }));
    return newest === undefined ? removedIn(tables) : lastOf(newest.item);
  }
}

function readRecords(entries: Iterable<{ key: number; value: Buffer }>): StoredRecord[] {
  return Array.from(entries, ({ key, value }) => readOrGap(key, value));
}

function readOrGap(first: number, value: Buffer): StoredRecord {
  try {
    return readRecord(first, value);
  } catch (error) {
    if (!(error instanceof RecordError)) throw error;
    // With this time, retention removes the record as soon as it is the oldest.
    return { at: 0, item: damageGap(first) };
  }
}

function removedIn({ root }: Tables): number {
  return Number(root.get('removed')?.toString() ?? 0);
}

function put(
  { root, events, timelines }: Tables,
  { added, removed }: Change,
  mark: string | undefined,
): void {
  for (const { item } of removed) {
    ignore(events.remove(firstOf(item)));
    const key = timelineOf(item);
    if (key !== undefined) ignore(timelines.remove(key));
  }
  for (const record of added) {
    ignore(events.put(firstOf(record), storedValue(record)));
    const key = timelineOf(record);
    if (key !== undefined) ignore(timelines.put(key, present));
  }
  const end = endOf(removed);
  if (end !== undefined) ignore(root.put('removed', Buffer.from(String(end))));
  if (mark !== undefined) ignore(root.put('mark', Buffer.from(mark)));
}

/** Returns the record's index key, or undefined if the event is not about a single node. */
function timelineOf(record: LogRecord | LogItem): TimelineKey | undefined {
  if (record.kind === 'GAP') return ['', record.first];
  const { identity } = 'header' in record ? record.header : record;
  return identity === '' ? undefined : [identity, record.sequence];
}

function storedValue(record: LogRecord): Buffer {
  return record.kind === 'GAP' ? gapValue(record) : record.value;
}

function endOf(records: readonly StoredRecord[]): number | undefined {
  const newest = records.at(-1);
  return newest && lastOf(newest.item);
}

/** The batch's promise reports the result of all its writes. */
function ignore(_written: Promise<boolean>): void {}

function storeError(folder: string, error: unknown): StoreError {
  return error instanceof StoreError
    ? error
    : new StoreError(describeWriteError(folder, error), { cause: error });
}
