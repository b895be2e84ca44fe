// Writes a consistent snapshot of either back end, while the store is in use.

import type { QueryResultRow } from 'pg';
import { allPartitions } from '../../model/partition.js';
import type { CounterRow, KeyedContents, KeyedRow } from '../keyed-rows.js';
import { type LogStore, readBatches } from '../log-store.js';
import type { NodeRecordStore } from '../node-record-store.js';
import type { PauseStore } from '../pause-store.js';
import type { Database, Queryable } from '../postgres/database.js';
import { type EventRow, fromRow } from '../postgres/event-rows.js';
import { inBulkTransaction } from '../postgres/import.js';
import { PostgresPauseStore } from '../postgres/postgres-pause.js';
import { parseStored } from '../postgres/record-format.js';
import { eventLine, type SnapshotLine, type SnapshotSink, writeSnapshot } from './format.js';

export interface EmbeddedStores {
  /** Undefined to leave the events out. */
  readonly log: LogStore | undefined;
  readonly keyed: { contents(): KeyedContents };
  readonly records: NodeRecordStore;
  readonly pause: PauseStore;
}

export function exportEmbedded(stores: EmbeddedStores, sink: SnapshotSink): Promise<void> {
  return writeSnapshot(embeddedLines(stores), sink);
}

async function* embeddedLines({ log, ...stores }: EmbeddedStores): AsyncGenerator<SnapshotLine[]> {
  yield [{ pause: await stores.pause.load() }];
  // These are read in one tick, and their values are immutable.
  const { rows, counters } = stores.keyed.contents();
  const last = log?.last ?? 0;
  const { records, positions } = await stores.records.load(allPartitions);
  for (const events of log ? readBatches(log, last) : []) yield events.map(eventLine);
  yield rows.map((entry) => ({ entry }));
  yield counters.map((counter) => ({ counter }));
  yield records.map((record) => ({ record }));
  for (const [partition, { logId, sequence }] of positions)
    if (logId === log?.logId) yield [{ position: { partition, sequence } }];
}

/** @throws DatabaseError, also if the sink stalls for a minute */
export function exportDatabase(database: Database, sink: SnapshotSink): Promise<void> {
  return inBulkTransaction(database, (transaction) => writeSnapshot(databaseLines(transaction), sink));
}

async function* databaseLines(transaction: Queryable): AsyncGenerator<SnapshotLine[]> {
  const { schema } = transaction;
  async function* select<Row extends QueryResultRow>(query: string, toLine: (row: Row) => SnapshotLine) {
    await transaction.query(`declare export no scroll cursor for select ${query}`);
    const fetch = () => transaction.query<Row>('fetch 500 from export');
    for (let rows = await fetch(); rows.length > 0; rows = await fetch()) yield rows.map(toLine);
    await transaction.query('close export');
  }
  await transaction.query('set transaction isolation level repeatable read, read only');
  yield [{ pause: await new PostgresPauseStore(transaction).load() }];
  yield* select<EventRow>(`* from ${schema}.events order by sequence`, (row) => eventLine(fromRow(row)));
  yield* select<KeyedRow>(`space, key, version, value from ${schema}.keyed`, (entry) => ({ entry }));
  yield* select<CounterRow>(`key, used from ${schema}.counters`, (counter) => ({ counter }));
  yield* select(`record from ${schema}.node_records`, ({ record }) => ({ record: parseStored(record) }));
  yield* select<{ partition: number; sequence: number }>(
    `partition, sequence from ${schema}.record_positions join ${schema}.log_head using (log_id)`,
    (position) => ({ position }),
  );
}
