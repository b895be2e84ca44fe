// Copies a store into an empty PostgreSQL schema, in one transaction.

import { raceAbort } from '../../../../../shared/async/clock.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import { lastOf, type StoredRecord } from '../record.ts';
import type { ImportSource, StoreHead } from '../transfer.ts';
import type { Database, Queryable } from './database.ts';
import { toColumns, withoutNumber } from './event-rows.ts';
import { hasKeyedData, insertKeyed } from './postgres-keyed.ts';
import { savePause } from './postgres-pause.ts';
import { writeRecords } from './postgres-records.ts';
import { PostgresWebhookStore } from './postgres-webhooks.ts';

export interface CopiedCounts {
  /** Gaps do not count. */
  events: number;
  nodeRecords: number;
  keyedEntries: number;
  counters: number;
}

const bulkLimits = {
  connections: 1,
  /** A stall of an ExportStore caller, with PostgreSQL. @limit store `UNAVAILABLE`, `STORE_UNAVAILABLE`. */
  timeoutMs: 60_000,
};

/**
 * If it fails, the database stays empty.
 *
 * @throws StartError if the schema has data or live members; DatabaseError
 */
export function importInto(database: Database, source: ImportSource): Promise<CopiedCounts> {
  return inBulkTransaction(database, async (transaction) => {
    await lockEmpty(transaction, database.address);
    return copyInto(transaction, source);
  });
}

/** Runs a long transaction on a connection of its own. The signal rolls it back, unless the commit has begun. */
export async function inBulkTransaction<T>(
  database: Database,
  work: (transaction: Queryable) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  await using pool = await database.separatePool(bulkLimits);
  return await pool.transaction((transaction) =>
    work(signal === undefined ? transaction : abortable(transaction, signal)),
  );
}

function abortable({ schema, query }: Queryable, signal: AbortSignal): Queryable {
  return { schema, query: (text, values) => raceAbort(query(text, values), signal) };
}

/**
 * Locks the head, so that no member can start. Returns the names of the live members, and whether there are events or
 * records. Problems do not count, because a member announces them without any node or operator.
 */
export async function lockSchema(transaction: Queryable): Promise<{ live: string | null; used: boolean }> {
  const { schema } = transaction;
  await transaction.query(`select from ${schema}.log_head for update`);
  const [found] = await transaction.query<{ live: string | null; used: boolean }>(
    `select (select string_agg(name, ', ' order by name) from ${schema}.members where expires_at > now()) as live,
            removed > 0 or exists (select from ${schema}.node_records)
              or exists (select from ${schema}.events where type not in ('PROBLEM_STARTED', 'PROBLEM_ENDED')) as used
     from ${schema}.log_head`,
  );
  return found ?? { live: null, used: true };
}

async function lockEmpty(transaction: Queryable, address: string): Promise<void> {
  const { schema } = transaction;
  const found = await lockSchema(transaction);
  if (found.used) {
    throw new StartError(
      `the schema ${schema} at ${address} already has events or node records; import into an empty database`,
    );
  }
  if (found.live !== null)
    throw new StartError(`the cluster has running members: ${found.live}; stop them first`);
  if (await hasKeyedData(transaction)) {
    throw new StartError(
      `the schema ${schema} at ${address} already has keyed entries or counters; import into an empty database`,
    );
  }
}

/** Fills a schema that is locked and empty. */
export async function copyInto(transaction: Queryable, source: ImportSource): Promise<CopiedCounts> {
  const { schema } = transaction;
  // A source can read gigabytes of obsolete lines or of a replaced store between two statements.
  await transaction.query(`set local idle_in_transaction_session_timeout = '15min'`);
  // Members that were killed may still hold partitions, which would exclude their records from the import.
  await transaction.query(`delete from ${schema}.partitions`);
  // They would also cause a gap in the imported log.
  await transaction.query(`delete from ${schema}.members`);
  // Only the members' problems, their lineage and their callers can be left in these tables.
  for (const table of ['events', 'keyed']) await transaction.query(`delete from ${schema}.${table}`);
  // A check-in that raced with the deletion of its record can be left here.
  await transaction.query(`delete from ${schema}.node_activity`);
  const counts = await copyBatches(transaction, source.batches);
  await writeHead(transaction, source.logId, source.head());
  await copyWebhooks(transaction, source.webhooks);
  // Otherwise the members' first queries are planned for empty tables.
  for (const table of ['events', 'keyed', 'counters', 'node_records', 'node_columns'])
    await transaction.query(`analyze ${schema}.${table}`);
  return counts;
}

async function copyBatches(transaction: Queryable, batches: ImportSource['batches']): Promise<CopiedCounts> {
  const counts: CopiedCounts = { events: 0, nodeRecords: 0, keyedEntries: 0, counters: 0 };
  for await (const { events = [], rows = [], counters = [], records = [] } of batches) {
    if (events.length > 0) await insertEvents(transaction, events);
    if (records.length > 0)
      await writeRecords(transaction, '', { records, position: { logId: '', sequence: 0 }, partitions: [] });
    await insertKeyed(transaction, { rows, counters });
    counts.events += events.filter(({ item }) => item.kind === 'EVENT').length;
    counts.nodeRecords += records.length;
    counts.keyedEntries += rows.length;
    counts.counters += counters.length;
  }
  return counts;
}

async function insertEvents(transaction: Queryable, events: readonly StoredRecord[]): Promise<void> {
  await transaction.query(
    `insert into ${transaction.schema}.events select * from unnest(
       $1::bigint[], $2::bigint[], $3::float8[], $4::text[], $5::text[], $6::text[], $7::text[], $8::text[], $9::bytea[])`,
    [events.map(({ item }) => lastOf(item)), ...toColumns(events.map(withoutNumber))],
  );
}

async function writeHead(transaction: Queryable, logId: string, head: StoreHead): Promise<void> {
  const { schema } = transaction;
  const { removed, last, positions, pause } = head;
  await transaction.query(`delete from ${schema}.events where sequence <= $1`, [removed]);
  const [newest] = await transaction.query<{ sequence: number; at: number }>(
    `select sequence, at from ${schema}.events order by sequence desc limit 1`,
  );
  const end = newest?.sequence ?? removed;
  if (end !== last) throw new StartError(`the event log ends at ${end} instead of ${last}`);
  await transaction.query(
    `update ${schema}.log_head set log_id = $1, removed = $2, last = $3, last_at = $4, written_by = default,
            server_started = default, system_id = s.system_id, timeline = s.timeline
     from ${schema}.server_identity s`,
    [logId, removed, last, newest?.at ?? 0],
  );
  for (const [partition, position] of positions)
    await writeRecords(transaction, '', { records: [], position, partitions: [partition] });
  if (pause !== undefined) await savePause(transaction, pause);
}

async function copyWebhooks(transaction: Queryable, cursors: ImportSource['webhooks']): Promise<void> {
  // A member that started on the empty schema has left cursors into the log that the import replaces.
  await transaction.query(`delete from ${transaction.schema}.webhook_cursors`);
  const store = new PostgresWebhookStore(transaction);
  for (const [name, cursor] of cursors) await store.create([name], cursor);
}
