// A keyed store in memory, with one writer that commits in batches. The keyed journal adds persistence to it.

import { BTree } from '../../../../../shared/btree.ts';
import { partitionOf } from '../../../model/partition.ts';
import {
  type CounterRow,
  isStorableName,
  type KeyedContents,
  type KeyedRow,
  newRow,
  toEntry,
} from '../keyed-rows.ts';
import type { KeyedEntry, KeyedStore, PutOptions, PutResult } from '../keyed-store.ts';
import { StoreError } from '../log-store.ts';

/** One transaction. */
export interface KeyedChange {
  /** An entry without a value is deleted. */
  readonly entry?: KeyedRow | Pick<KeyedRow, 'space' | 'key'>;
  /** A counter at 0 is deleted. */
  readonly counter?: CounterRow;
}

interface Write extends PutOptions {
  readonly entry: NonNullable<KeyedChange['entry']>;
  readonly deletedCounter?: string | undefined;
  resolve(status: PutResult['status']): void;
  reject(error: unknown): void;
}

export class MemoryKeyedStore implements KeyedStore<string> {
  readonly #spaces = new Map<string, BTree<string, KeyedRow>>();
  readonly #counters = new Map<string, number>();
  readonly #waiting: Write[] = [];
  #writer = Promise.resolve();
  #isClosed = false;

  async get(space: string, key: string): Promise<KeyedEntry | undefined> {
    const row = this.#find(space, key);
    return row && toEntry(row);
  }

  async load(space: string, partitions: readonly number[]): Promise<KeyedEntry[]> {
    const wanted = new Set(partitions);
    const rows = this.#spaces.get(space)?.valuesArray() ?? [];
    return rows.filter(({ key }) => wanted.has(partitionOf(key))).map(toEntry);
  }

  async list(space: string, after: string, limit: number): Promise<KeyedEntry[]> {
    const found: KeyedEntry[] = [];
    for (const row of this.#spaces.get(space)?.values(`${sortKey(after)}\0`) ?? []) {
      if (found.length >= limit) break;
      found.push(toEntry(row));
    }
    return found;
  }

  async count(space: string): Promise<number> {
    return this.#spaces.get(space)?.size ?? 0;
  }

  async put(space: string, key: string, value: unknown, options: PutOptions): Promise<PutResult> {
    const row = newRow(space, key, value, options);
    const status = await this.#enqueue(row, options);
    return status === 'OK' ? { status, version: row.version } : { status };
  }

  async delete(space: string, key: string, ifVersion: string, counter?: string): Promise<'OK' | 'CONFLICT'> {
    return (await this.#enqueue({ space, key }, { ifVersion, deletedCounter: counter })) === 'OK'
      ? 'OK'
      : 'CONFLICT';
  }

  async used(counter: string): Promise<number> {
    return this.#counters.get(counter) ?? 0;
  }

  /** Waits for the accepted writes, and rejects later ones. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#writer;
  }

  /** Returns every entry and counter. */
  contents(): KeyedContents {
    return {
      rows: [...this.#spaces.values()].flatMap((rows) => rows.valuesArray()),
      counters: [...this.#counters].map(([key, used]) => ({ key, used })),
    };
  }

  /** Runs a task between two batches, when memory has every durable write. */
  protected betweenWrites(task: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    const result = this.#writer.then(task);
    this.#writer = result.catch(() => {});
    return result;
  }

  /** Makes a batch durable before it is applied. Calls do not overlap. */
  protected async persist(_changes: readonly KeyedChange[]): Promise<void> {}

  /** Updates memory, and returns the row that was replaced or deleted. */
  protected apply({ entry, counter }: KeyedChange): KeyedRow | undefined {
    if (counter?.used === 0) this.#counters.delete(counter.key);
    else if (counter !== undefined) this.#counters.set(counter.key, counter.used);
    if (entry === undefined) return undefined;
    const rows = this.#spaces.getOrInsertComputed(entry.space, () => new BTree<string, KeyedRow>());
    const key = sortKey(entry.key);
    const previous = rows.get(key);
    if ('value' in entry) rows.set(key, entry);
    else rows.delete(key);
    return previous;
  }

  #find(space: string, key: string): KeyedRow | undefined {
    return isStorableName(key) ? this.#spaces.get(space)?.get(sortKey(key)) : undefined;
  }

  #enqueue(
    entry: Write['entry'],
    options: PutOptions & Pick<Write, 'deletedCounter'>,
  ): Promise<PutResult['status']> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new StoreError('the keyed store is closed');
      // The first waiting write schedules the next batch, and later ones join it.
      if (this.#waiting.push({ ...options, entry, resolve, reject }) === 1)
        this.#writer = this.#writer.then(() => this.#commit(this.#waiting.splice(0)));
    });
  }

  /** A failure rejects the whole batch, because a conflict may have been caused by a write that was not stored. */
  async #commit(batch: readonly Write[]): Promise<void> {
    try {
      const { changes, results } = this.#check(batch);
      if (changes.length > 0) await this.persist(changes);
      for (const change of changes) this.apply(change);
      for (const [write, status] of results) write.resolve(status);
    } catch (error) {
      for (const write of batch) write.reject(error);
    }
  }

  /** Checks each write against memory and the earlier writes of its batch. */
  #check(batch: readonly Write[]) {
    const changes: KeyedChange[] = [];
    const versions = new Map<string, string | null>();
    const counters = new Map<string, number>();
    const check = ({ entry, ifVersion, spend, deletedCounter }: Write): PutResult['status'] => {
      const id = `${entry.space}\0${entry.key}`;
      const current = versions.has(id) ? versions.get(id) : this.#find(entry.space, entry.key)?.version;
      if ((current ?? null) !== ifVersion) return 'CONFLICT';
      if (deletedCounter !== undefined) {
        counters.set(deletedCounter, 0);
        changes.push({ entry, counter: { key: deletedCounter, used: 0 } });
      } else if (spend === undefined) changes.push({ entry });
      else {
        const used = (counters.get(spend.counter) ?? this.#counters.get(spend.counter) ?? 0) + 1;
        if (used > spend.limit) return 'EXHAUSTED';
        counters.set(spend.counter, used);
        changes.push({ entry, counter: { key: spend.counter, used } });
      }
      versions.set(id, 'version' in entry ? entry.version : null);
      return 'OK';
    };
    return { changes, results: batch.map((write) => [write, check(write)] as const) };
  }
}

/** JavaScript compares strings by UTF-16 code unit. With one character for each UTF-8 byte, that is byte order. */
function sortKey(key: string): string {
  return Buffer.from(key).toString('latin1');
}
