// Imports a single provisioner's data_dir into a cluster's database.

import { StartError } from '../../../../shared/process/start-error.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import { damageWarning } from './damage.ts';
import { type CheckItem, eventCheck } from './damaged-events.ts';
import { type FileMark, readHighWaterMark, readOnlyMark } from './local/high-water-mark.ts';
import { lostWritesError } from './local/keyed-journal.ts';
import { MarkedPause } from './local/marked-pause.ts';
import { logFileName, type OpenOptions, openExistingStore } from './local/open.ts';
import { PauseFile, pauseFileName } from './local/pause-file.ts';
import { type Journals, withJournals } from './local/scan-journals.ts';
import { storeIdConverter } from './local/timestamped-store-ids.ts';
import { WebhookFile, webhookFileName } from './local/webhook-file.ts';
import { type LogStore, readBatches } from './log-store.ts';
import { DatabaseError } from './postgres/database.ts';
import { type CopiedCounts, importInto } from './postgres/import.ts';
import { openDatabase } from './postgres/open-database.ts';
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
    const mark = await readHighWaterMark(dataDir);
    // As at a provisioner's start, a gap stands for the events that a crash may have lost.
    const gap = { kind: 'GAP', first: log.last + 1, last: log.last + 1, at: options.clock.now() } as const;
    if (mark?.isOpen) await log.write({ added: [gap], removed: [] });
    const { logId, removed, last } = log;
    const markOf = (file: string): FileMark => ({
      ...readOnlyMark(mark, file),
      report: () => {
        throw new StartError(
          `${file} is damaged; to repair it, start the provisioner on ${dataDir} and stop it`,
        );
      },
    });
    const pause = await (await MarkedPause.open(new PauseFile(dataDir), markOf(pauseFileName))).load();
    const webhooks = await new WebhookFile(dataDir, markOf(webhookFileName)).list();
    using damage = damageWarning(options.log);
    return await withJournals(options, progress, async (journals) => {
      if (journals.isBehind) throw lostWritesError(dataDir);
      const source: ImportSource = {
        logId,
        webhooks,
        batches: batchesOf(dataDir, log, journals, eventCheck(logFileName, damage), progress),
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

async function* batchesOf(
  dataDir: string,
  log: LogStore,
  journals: Journals,
  check: CheckItem,
  progress: Progress,
): AsyncGenerator<StoreBatch> {
  const report = progress.step('Importing the events');
  let bytes = 0;
  for (const events of readBatches(log, log.last, check)) {
    yield { events };
    for (const { item } of events) if (item.kind === 'EVENT') bytes += item.bytes.length;
    report(bytes);
  }
  const convert = storeIdConverter(dataDir, log.logId);
  for await (const { rows = [], ...rest } of journals.read(
    progress.step('Importing the entries and records'),
  ))
    yield { ...rest, rows: rows.map(convert) };
}
