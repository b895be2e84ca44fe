// Does the background work on the tables beside node_records. Every member runs it, and any can continue another's.

import { type Clock, sleep } from '../../../../../shared/async/clock.js';
import { messageOf } from '../../../../../shared/errors.js';
import type { Logger } from '../../../../../shared/telemetry/logger.js';
import { ThrottledWarning } from '../../../../../shared/telemetry/throttled-warning.js';
import { type Database, DatabaseError, type Queryable } from './database.js';
import { migrate } from './open-database.js';
import { parseRow, type RecordRow, toStored, wholeRecord } from './record-format.js';
import { hasOlderMember, isBackfilling } from './record-side-tables.js';

const batchSize = 500;
const pauseMs = { busy: 20, idle: 2_000 } as const;

/** Runs until the signal aborts. Never rejects. */
export async function runRecordUpkeep(
  database: Database,
  { clock, log }: { readonly clock: Clock; readonly log: Pick<Logger, 'warn'> },
  signal: AbortSignal,
): Promise<void> {
  const warning = new ThrottledWarning(clock, (message) =>
    log.warn({ event: 'node_records_upkeep_failed' }, message),
  );
  while (!signal.aborted) {
    let isBusy = false;
    try {
      isBusy = await upkeepStep(database);
    } catch (error) {
      // An outage has a message of its own.
      const isOutage = error instanceof DatabaseError && error.isTransient;
      if (!isOutage && !signal.aborted)
        warning.record(() => `cannot maintain the tables beside node_records: ${messageOf(error)}; retrying`);
    }
    await sleep(clock, isBusy ? pauseMs.busy : pauseMs.idle, signal).catch(() => {});
  }
}

/** Does one batch of work, and returns false if there was none. */
export async function upkeepStep(database: Database): Promise<boolean> {
  const { schema } = database;
  const [found] = await database.query<{ records: boolean; columns: boolean }>(
    'select to_regclass($1) is not null as records, to_regclass($2) is not null as columns',
    [`${schema}.node_records`, `${schema}.node_columns`],
  );
  // A dump is being restored.
  if (!found?.records) return false;
  // The restored dump was that of an older release.
  if (!found.columns)
    await database.transaction((transaction) => migrate(transaction, { excludeReleased: false }));
  if (await foldActivity(database)) return true;
  if (!(await isBackfilling(database))) return false;
  await database.query(`select ${schema}.backfill_node_columns($1)`, [batchSize]);
  return true;
}

/** Moves a batch of activity into the records' text if an older member needs it there. Returns false if none is left. */
export async function foldActivity(database: Queryable): Promise<boolean> {
  const { schema } = database;
  const rows = await database.query<RecordRow & { version: string }>(
    `select xmin::text as version, ${wholeRecord(schema)} from ${schema}.node_records
     where identity = any(array(select identity from ${schema}.node_activity where ${hasOlderMember(schema)} limit $1))`,
    [batchSize],
  );
  if (rows.length === 0) return false;
  const records = rows.map((row) => toStored(parseRow(row)));
  // It skips the rows that their owner has written since, or is writing. The trigger deletes the activity.
  await database.query(
    `with unchanged as (
       select folded.* from unnest($1::text[], $2::text[], $3::float8[], $4::text[]) as folded(identity, version, updated_at, record)
       join ${schema}.node_records stored using (identity)
       where stored.xmin::text = folded.version for update of stored skip locked)
     update ${schema}.node_records set updated_at = unchanged.updated_at, record = unchanged.record
     from unchanged where node_records.identity = unchanged.identity`,
    [
      records.map(({ identity }) => identity),
      rows.map(({ version }) => version),
      records.map(({ updatedAt }) => updatedAt),
      records.map((record) => JSON.stringify(record)),
    ],
  );
  return true;
}
