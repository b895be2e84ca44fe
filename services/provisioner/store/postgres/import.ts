// Copies a single provisioner's stores into an empty PostgreSQL schema, in one transaction.

import { StartError } from '../../../../shared/process/start-error.js';
import type { WebhookCursor } from '../../model/webhook.js';
import type { KeyedContents } from '../keyed-rows.js';
import type { LogStore } from '../log-store.js';
import type { LoadedRecords } from '../node-record-store.js';
import type { PauseRecord } from '../pause-store.js';
import { lastOf, type StoredRecord } from '../record.js';
import type { Database, Queryable } from './database.js';
import { toColumns, withoutNumber } from './event-rows.js';
import { hasKeyedData, insertKeyed } from './postgres-keyed.js';
import { savePause } from './postgres-pause.js';
import { writeRecords } from './postgres-records.js';
import { PostgresWebhookStore } from './postgres-webhooks.js';

export interface ImportSource {
  readonly log: Pick<LogStore, 'logId' | 'removed' | 'last'> & {
    readonly batches: Iterable<StoredRecord[]> | AsyncIterable<StoredRecord[]>;
  };
  readonly records: LoadedRecords;
  readonly pause: PauseRecord | undefined;
  readonly webhooks: ReadonlyMap<string, WebhookCursor>;
  readonly keyed: KeyedContents;
}

const bulkLimits = { connections: 1, timeoutMs: 60_000 };

/**
 * Returns the number of events copied, not counting gaps. If it fails, the database stays empty.
 *
 * @throws StartError if the schema has data or live members; DatabaseError
 */
export function importInto(database: Database, source: ImportSource): Promise<number> {
  return inBulkTransaction(database, async (transaction) => {
    await lockEmpty(transaction, database.address);
    return copyInto(transaction, source);
  });
}

/** Runs a long transaction on a connection of its own. */
export async function inBulkTransaction<T>(
  database: Database,
  work: (transaction: Queryable) => Promise<T>,
): Promise<T> {
  const pool = await database.separatePool(bulkLimits);
  return pool.transaction(work).finally(() => pool.close());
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

/** Fills a schema that is locked and empty, and returns the number of events. */
export async function copyInto(transaction: Queryable, source: ImportSource): Promise<number> {
  const { schema } = transaction;
  // Members that were killed may still hold partitions, which would exclude their records from the import.
  await transaction.query(`delete from ${schema}.partitions`);
  // They would also cause a gap in the imported log.
  await transaction.query(`delete from ${schema}.members`);
  // Only the members' problems can be left in these tables.
  for (const table of ['events', 'keyed']) await transaction.query(`delete from ${schema}.${table}`);
  const events = await copyLog(transaction, source.log);
  await copyRecords(transaction, source.records);
  await copyWebhooks(transaction, source.webhooks);
  await insertKeyed(transaction, source.keyed);
  if (source.pause !== undefined) await savePause(transaction, source.pause);
  return events;
}

async function copyLog(transaction: Queryable, log: ImportSource['log']): Promise<number> {
  const { schema } = transaction;
  let [copied, lastAt, after] = [0, 0, log.removed];
  for await (const records of log.batches) {
    await transaction.query(
      `insert into ${schema}.events select * from unnest(
         $1::bigint[], $2::bigint[], $3::float8[], $4::text[], $5::text[], $6::text[], $7::text[], $8::text[], $9::bytea[])`,
      [records.map(({ item }) => lastOf(item)), ...toColumns(records.map(withoutNumber))],
    );
    copied += records.filter(({ item }) => item.kind === 'EVENT').length;
    const newest = records.at(-1);
    if (newest !== undefined) [after, lastAt] = [lastOf(newest.item), newest.at];
  }
  if (after !== log.last) throw new StartError(`the event log ends at ${after} instead of ${log.last}`);
  await transaction.query(
    `update ${schema}.log_head set log_id = $1, removed = $2, last = $3, last_at = $4, written_by = default,
            server_started = default, system_id = s.system_id, timeline = s.timeline
     from ${schema}.server_identity s`,
    [log.logId, log.removed, log.last, lastAt],
  );
  await transaction.query(`analyze ${schema}.events`);
  return copied;
}

async function copyWebhooks(transaction: Queryable, cursors: ImportSource['webhooks']): Promise<void> {
  // A member that started on the empty schema has left cursors into the log that the import replaces.
  await transaction.query(`delete from ${transaction.schema}.webhook_cursors`);
  const store = new PostgresWebhookStore(transaction);
  for (const [name, cursor] of cursors) await store.create([name], cursor);
}

async function copyRecords(transaction: Queryable, { records, positions }: LoadedRecords): Promise<void> {
  await writeRecords(transaction, '', { records, position: { logId: '', sequence: 0 }, partitions: [] });
  for (const [partition, position] of positions) {
    await writeRecords(transaction, '', { records: [], position, partitions: [partition] });
  }
}
