// A node record store in memory. The record journal adds persistence to it.

import { BTree } from '../../../../../shared/btree.ts';
import type { Identity } from '../../../../../shared/model/identity.ts';
import type { RecordOrder, SortCursor } from '../../../model/node-order.ts';
import type { NodeFilter, NodeRecord } from '../../../model/node-record.ts';
import { partitionCount, partitionOf } from '../../../model/partition.ts';
import type {
  LoadedRecords,
  LogPosition,
  NodeRecordStore,
  RecordBatch,
  RecordCount,
} from '../node-record-store.ts';
import { matcherOf } from './record-filter.ts';
import { type PagedRecords, RecordPager } from './record-order.ts';

/** Every method takes effect before it returns its promise. */
export class MemoryRecordStore implements NodeRecordStore {
  /** Identities are ASCII, so JavaScript's string order is their byte order. */
  protected readonly records = new BTree<string, NodeRecord>();
  protected readonly positions = new Map<number, LogPosition>();
  readonly #pager = new RecordPager();

  async load(partitions: readonly number[]): Promise<LoadedRecords> {
    const positions = new Map([...this.positions].filter(([partition]) => partitions.includes(partition)));
    return { records: this.#recordsOf(partitions), positions };
  }

  async write({ records, touched = [], deleted = [], position, partitions }: RecordBatch): Promise<void> {
    for (const identity of deleted) this.records.delete(identity);
    for (const record of [...records, ...touched]) this.records.set(record.identity, record);
    for (const partition of partitions) this.positions.set(partition, position);
  }

  async list(filter: NodeFilter, after: string, limit: number): Promise<NodeRecord[]> {
    const matches = matcherOf(filter);
    const found: NodeRecord[] = [];
    for (const record of this.#candidates(filter, after)) {
      if (found.length >= limit) break;
      if (record.identity > after && matches(record)) found.push(record);
    }
    return found;
  }

  async listSorted(
    filter: NodeFilter,
    order: RecordOrder,
    after: SortCursor | undefined,
    limit: number,
  ): Promise<NodeRecord[]> {
    const records: PagedRecords = {
      all: () => this.#candidates(filter, ''),
      get: (identity) => this.records.get(identity),
    };
    return this.#pager.page(records, filter, { order, after, limit }, matcherOf(filter));
  }

  async count(filter: NodeFilter): Promise<RecordCount[]> {
    const matches = matcherOf(filter);
    const counts = new Map<string, { -readonly [K in keyof RecordCount]: RecordCount[K] }>();
    for (const record of this.#candidates(filter, '')) {
      if (!matches(record)) continue;
      const { state, reason } = record;
      const key = reason === '' ? state : `${state} ${reason}`;
      const entry = counts.getOrInsert(key, { state, reason, count: 0 });
      entry.count += 1;
    }
    return [...counts.values()];
  }

  async prune(partitions: readonly number[], maxCount: number): Promise<Identity[]> {
    const records = this.#recordsOf(partitions);
    const rank = ({ confirmed }: NodeRecord) => (confirmed === undefined ? 0 : 1);
    records.sort((a, b) => rank(a) - rank(b) || a.updatedAt - b.updatedAt);
    const deleted = records.slice(0, Math.max(0, records.length - maxCount)).map(({ identity }) => identity);
    for (const identity of deleted) this.records.delete(identity);
    return deleted;
  }

  async close(): Promise<void> {}

  #recordsOf(partitions: readonly number[]): NodeRecord[] {
    const wanted = new Set(partitions);
    const all = this.records.valuesArray();
    return wanted.size === partitionCount
      ? all
      : all.filter(({ identity }) => wanted.has(partitionOf(identity)));
  }

  /** Returns a superset of the matching records, ordered by identity. */
  #candidates({ identities }: NodeFilter, from: string): Iterable<NodeRecord> {
    if (identities === undefined) return this.records.values(from);
    return [...new Set(identities)].sort().flatMap((identity) => this.records.get(identity) ?? []);
  }
}
