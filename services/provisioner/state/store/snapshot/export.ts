// Writes a consistent snapshot of either back end, while the store is in use.

import type { QueryResultRow } from 'pg';
import { allPartitions } from '../../../model/partition.ts';
import type { CheckItem } from '../damaged-events.ts';
import type { CounterRow, KeyedContents, KeyedRow } from '../keyed-rows.ts';
import type { Journals } from '../local/scan-journals.ts';
import { type LogStore, readBatches } from '../log-store.ts';
import type { NodeRecordStore } from '../node-record-store.ts';
import type { PauseStore } from '../pause-store.ts';
import type { Database, Queryable } from '../postgres/database.ts';
import { type EventRow, fromRow } from '../postgres/event-rows.ts';
import { inBulkTransaction } from '../postgres/import.ts';
import { PostgresPauseStore } from '../postgres/postgres-pause.ts';
import { parseRow, type RecordRow, wholeRecord } from '../postgres/record-format.ts';
import { hasRecordSideTables } from '../postgres/record-side-tables.ts';
import type { StoredRecord } from '../record.ts';
import type { ReportBytes, StoreBatch, StoreHead } from '../transfer.ts';
import { type SnapshotSink, writeSnapshot } from './format.ts';

export interface EmbeddedStores {
  /** Undefined to leave the events out. */
  readonly log: LogStore | undefined;
  readonly keyed: { contents(): KeyedContents };
  readonly records: NodeRecordStore;
  readonly pause: PauseStore;
  readonly check: CheckItem;
}

/** Exports the stores of a running provisioner from its memory. */
export async function exportEmbedded(stores: EmbeddedStores, sink: SnapshotSink): Promise<void> {
  const pause = await stores.pause.load();
  // These are read in one tick, and their values are immutable.
  const keyed = stores.keyed.contents();
  const events = eventBatches(stores);
  const { records, positions } = await stores.records.load(allPartitions);
  await writeSnapshot(
    embeddedBatches(stores.log, events, [{ ...keyed, records }], { positions, pause }),
    sink,
  );
}

/** Exports a data_dir from its files. */
export async function exportJournals(
  stores: Pick<EmbeddedStores, 'log' | 'pause' | 'check'>,
  { read, positions }: Journals,
  sink: SnapshotSink,
): Promise<void> {
  const pause = await stores.pause.load();
  await writeSnapshot(embeddedBatches(stores.log, eventBatches(stores), read(), { positions, pause }), sink);
}

/** Returns the events up to the log's current end, which are read later. */
function eventBatches({ log, check }: Pick<EmbeddedStores, 'log' | 'check'>): Iterable<StoredRecord[]> {
  return log === undefined ? [] : readBatches(log, log.last, check);
}

async function* embeddedBatches(
  log: LogStore | undefined,
  batches: Iterable<StoredRecord[]>,
  entries: Iterable<StoreBatch> | AsyncIterable<StoreBatch>,
  { positions, pause }: Pick<StoreHead, 'positions' | 'pause'>,
): AsyncGenerator<StoreBatch> {
  yield { pause };
  for (const events of batches) yield { events };
  yield* entries;
  for (const [partition, { logId, sequence }] of positions)
    if (logId === log?.logId) yield { positions: [{ partition, sequence }] };
}

/** @throws DatabaseError, also if the sink stalls for a minute */
export function exportDatabase(database: Database, check: CheckItem, sink: SnapshotSink): Promise<void> {
  return inBulkTransaction(database, (transaction) =>
    writeSnapshot(databaseBatches(transaction, check), sink),
  );
}

async function* databaseBatches(transaction: Queryable, check: CheckItem): AsyncGenerator<StoreBatch> {
  const { schema } = transaction;
  await transaction.query('set transaction isolation level repeatable read, read only');
  yield { pause: await new PostgresPauseStore(transaction).load() };
  for await (const rows of select<EventRow>(transaction, `* from ${schema}.events order by sequence`))
    yield { events: rows.map(fromRow).map(({ at, item }) => ({ at, item: check(item) })) };
  yield* readEntries(transaction);
  for await (const counters of select<CounterRow>(transaction, `key, used from ${schema}.counters`))
    yield { counters };
  const positions = await transaction.query<{ partition: number; sequence: number }>(
    `select partition, sequence from ${schema}.record_positions join ${schema}.log_head using (log_id)`,
  );
  yield { positions };
}

/** Yields the keyed entries and the node records of a schema. */
export async function* readEntries(transaction: Queryable, report?: ReportBytes): AsyncGenerator<StoreBatch> {
  const { schema } = transaction;
  let bytes = 0;
  for await (const rows of select<KeyedRow>(transaction, `space, key, version, value from ${schema}.keyed`)) {
    yield { rows };
    for (const { value } of rows) bytes += value.length;
    report?.(bytes);
  }
  // A backup does not upgrade the schema of an older release.
  const columns = (await hasRecordSideTables(transaction)) ? wholeRecord(schema) : 'record, null as activity';
  for await (const rows of select<RecordRow>(transaction, `${columns} from ${schema}.node_records`)) {
    yield { records: rows.map(parseRow) };
    for (const { record } of rows) bytes += record.length;
    report?.(bytes);
  }
}

/** Reads through a cursor. The batches are small, because a keyed entry can have 256 KiB. */
async function* select<Row extends QueryResultRow>(
  transaction: Queryable,
  query: string,
): AsyncGenerator<Row[]> {
  await transaction.query(`declare export no scroll cursor for select ${query}`);
  const fetch = () => transaction.query<Row>('fetch 200 from export');
  for (let rows = await fetch(); rows.length > 0; rows = await fetch()) yield rows;
  await transaction.query('close export');
}
