// Imports a single provisioner's data_dir into a cluster's database.

import { StartError } from '../../../shared/process/start-error.js';
import type { Secret } from '../../../shared/trust/secret.js';
import { allPartitions } from '../model/partition.js';
import { openKeyedJournal } from './local/keyed-journal.js';
import { olderRolloutConverter } from './local/older-rollouts.js';
import { type OpenOptions, openExistingStore } from './local/open.js';
import { PauseFile } from './local/pause-file.js';
import { openRecordJournal } from './local/record-journal.js';
import { WebhookFile } from './local/webhook-file.js';
import { readBatches } from './log-store.js';
import { DatabaseError } from './postgres/database.js';
import { importInto } from './postgres/import.js';
import { openDatabase } from './postgres/open-database.js';

export interface ImportResult {
  /** `host:port/database`. */
  readonly database: string;
  readonly logId: string;
  readonly lastSequence: number;
  readonly events: number;
  readonly nodeRecords: number;
  readonly webhooks: number;
  readonly keyedEntries: number;
  readonly counters: number;
  readonly paused: boolean;
}

/** @throws StartError if the log is missing, damaged or in use, or the database is unusable or not empty */
export async function importDataDir(url: Secret, options: OpenOptions): Promise<ImportResult> {
  const { dataDir, site } = options;
  // The open log keeps a provisioner from starting in this data_dir.
  const log = await openExistingStore(options);
  try {
    const journal = await openRecordJournal(dataDir, options.log);
    const records = await journal.load(allPartitions).finally(() => journal.close());
    const pause = await new PauseFile(dataDir).load();
    const webhooks = await new WebhookFile(dataDir).list();
    const convert = olderRolloutConverter(dataDir, log.logId);
    const keyed = (await openKeyedJournal(dataDir, options.log, convert)).contents();
    const database = await openDatabase(url, site);
    const copied = {
      logId: log.logId,
      removed: log.removed,
      last: log.last,
      batches: readBatches(log, log.last),
    };
    const events = await importInto(database, { log: copied, records, pause, webhooks, keyed }).finally(() =>
      database.close(),
    );
    return {
      database: database.address,
      logId: log.logId,
      lastSequence: log.last,
      events,
      nodeRecords: records.records.length,
      webhooks: webhooks.size,
      keyedEntries: keyed.rows.length,
      counters: keyed.counters.length,
      paused: pause !== undefined,
    };
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    throw new StartError(`the import did not finish: ${error.message}; run it again`);
  } finally {
    await log.close();
  }
}
