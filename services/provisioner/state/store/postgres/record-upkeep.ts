// Does the background work on the tables beside node_records. Every member runs it, and any can continue another's.

import type { Clock } from '../../../../../shared/async/clock.ts';
import { repeat } from '../../../../../shared/async/repeat.ts';
import { messageOf } from '../../../../../shared/errors.ts';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import { ThrottledWarning } from '../../../../../shared/telemetry/throttled-warning.ts';
import { type Database, DatabaseError } from './database.ts';
import { migrate } from './open-database.ts';
import { isBackfilling } from './record-side-tables.ts';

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
  let isBusy = false;
  await repeat({ clock, signal }, { everyMs: () => pauseMs[isBusy ? 'busy' : 'idle'] }, async () => {
    isBusy = false;
    try {
      isBusy = await upkeepStep(database);
    } catch (error) {
      // An outage has a message of its own.
      const isOutage = error instanceof DatabaseError && error.isTransient;
      if (!isOutage && !signal.aborted)
        warning.record(() => `cannot maintain the tables beside node_records: ${messageOf(error)}; retrying`);
    }
  });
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
  if (!(await isBackfilling(database))) return false;
  await database.query(`select ${schema}.backfill_node_columns($1)`, [batchSize]);
  return true;
}
