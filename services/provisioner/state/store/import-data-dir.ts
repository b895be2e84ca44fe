// Imports a single provisioner's data_dir into a cluster's database.

import { StartError } from '../../../../shared/process/start-error.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import { type Damage, damageWarning } from './damage.ts';
import { type CheckItem, eventCheck } from './damaged-events.ts';
import type { KeyedRow } from './keyed-rows.ts';
import { fileName as keyedFileName } from './local/keyed-journal.ts';
import { MarkedPause } from './local/marked-pause.ts';
import { logFileName, type OpenOptions, openExistingStore } from './local/open.ts';
import { PauseFile, pauseFileName } from './local/pause-file.ts';
import { type Journals, withJournals } from './local/scan-journals.ts';
import { StoreMarks } from './local/store-marks.ts';
import { storeIdConverter } from './local/timestamped-store-ids.ts';
import { WebhookFile, webhookFileName } from './local/webhook-file.ts';
import { type LogStore, readBatches } from './log-store.ts';
import { DatabaseError } from './postgres/database.ts';
import { type CopiedCounts, importInto } from './postgres/import.ts';
import { openDatabase } from './postgres/open-database.ts';
import type { StoredRecord } from './record.ts';
import type { ImportSource, Progress, StoreBatch } from './transfer.ts';

export interface ImportResult extends Readonly<CopiedCounts> {
  /** `host:port/database`. */
  readonly database: string;
  readonly logId: string;
  readonly lastSequence: number;
  readonly webhooks: number;
  readonly paused: boolean;
}

/** @throws StartError if the log is missing or in use, a file is damaged, or the database is unusable or not empty */
export async function importDataDir(
  url: Secret,
  options: OpenOptions,
  progress: Progress,
): Promise<ImportResult> {
  const { dataDir, site } = options;
  // The open log keeps a provisioner from starting in this data_dir.
  const log = await openExistingStore(options);
  try {
    const refuse = ({ file }: Pick<Damage, 'file'>) => {
      throw new StartError(`${file} is damaged; start the provisioner on ${dataDir} first, and then stop it`);
    };
    const marks = await StoreMarks.read(log, { report: refuse });
    const { logId, removed } = log;
    // As at a provisioner's start, a gap stands for the events that a crash may have lost.
    const last = log.last + (marks.wasOpen ? 1 : 0);
    const now = options.clock.now();
    const pause = await (await MarkedPause.open(new PauseFile(dataDir), marks.of(pauseFileName), now)).load();
    const webhooks = await new WebhookFile(dataDir, marks.of(webhookFileName)).list();
    using damage = damageWarning(options.log);
    const events = eventsOf(log, last, eventCheck(logFileName, damage), now);
    return await withJournals({ ...options, marks }, progress, async (journals) => {
      if (journals.isBehind) refuse({ file: keyedFileName });
      const source: ImportSource = {
        logId,
        webhooks,
        batches: batchesOf(events, journals, storeIdConverter(dataDir, logId), progress),
        head: () => ({ removed, last, pause, positions: journals.positions }),
      };
      await using database = await openDatabase(url, site);
      const counts = await importInto(database, source);
      const paused = pause !== undefined;
      return {
        ...counts,
        database: database.address,
        logId,
        lastSequence: last,
        webhooks: webhooks.size,
        paused,
      };
    });
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    throw new StartError(`the import did not finish: ${error.message}; run it again`);
  } finally {
    await log.close();
  }
}

/** Yields the log's events and, if `last` is beyond them, a gap. */
function* eventsOf(log: LogStore, last: number, check: CheckItem, now: number): Generator<StoredRecord[]> {
  yield* readBatches(log, log.last, check);
  if (last > log.last) yield [{ at: now, item: { kind: 'GAP', first: last, last, reason: 'WRITE_FAILED' } }];
}

async function* batchesOf(
  batches: Iterable<StoredRecord[]>,
  journals: Journals,
  convert: (row: KeyedRow) => KeyedRow,
  progress: Progress,
): AsyncGenerator<StoreBatch> {
  const report = progress.step('Importing the events');
  let bytes = 0;
  for (const events of batches) {
    yield { events };
    for (const { item } of events) if (item.kind === 'EVENT') bytes += item.bytes.length;
    report(bytes);
  }
  for await (const { rows = [], ...rest } of journals.read(
    progress.step('Importing the entries and records'),
  ))
    yield { ...rest, rows: rows.map(convert) };
}
