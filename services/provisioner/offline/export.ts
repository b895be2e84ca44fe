// Exports a store without the provisioner's API.

import { messageOf } from '../../../shared/errors.ts';
import type { RestoreTarget } from '../restore/pending-restore.ts';
import { damageWarning, databaseFile } from '../state/store/damage.ts';
import { eventCheck } from '../state/store/damaged-events.ts';
import { readHeadMarks } from '../state/store/local/high-water-mark.ts';
import { fileName, hasKeyedJournal, lostWrites } from '../state/store/local/keyed-journal.ts';
import { LmdbLoadError } from '../state/store/local/lmdb-library.ts';
import { MarkedPause } from '../state/store/local/marked-pause.ts';
import { hasEmbeddedLog, LogInUseError, logFileName, openExistingStore } from '../state/store/local/open.ts';
import { PauseFile, pauseFileName } from '../state/store/local/pause-file.ts';
import { withJournals } from '../state/store/local/scan-journals.ts';
import { StoreMarks } from '../state/store/local/store-marks.ts';
import { Database } from '../state/store/postgres/database.ts';
import { exportDatabase, exportJournals } from '../state/store/snapshot/export.ts';
import type { SnapshotSink } from '../state/store/snapshot/format.ts';
import type { Progress } from '../state/store/transfer.ts';

export type { SnapshotSink };

/** Exports a site's schema, and returns the address of its server. */
export async function exportFromDatabase(
  url: NonNullable<RestoreTarget['url']>,
  { site, log }: Pick<RestoreTarget, 'site' | 'log'>,
  sink: SnapshotSink,
): Promise<string> {
  await using database = await Database.create(url, site);
  using damage = damageWarning(log);
  await exportDatabase(database, eventCheck(databaseFile, damage), sink);
  return database.address;
}

/** Returns true if the directory has a store that this user can read. */
export function hasStore(dataDir: string): boolean {
  return hasEmbeddedLog(dataDir) || hasKeyedJournal(dataDir);
}

export interface DataDirExport {
  readonly whyNoEvents: string | undefined;
  /** True if a running provisioner has the store open, so that the export is current. */
  readonly isInUse: boolean;
  /** Set if the keyed store has lost acknowledged writes. */
  readonly loss: string | undefined;
}

/**
 * Exports data_dir. If the event log is locked or unusable, it exports the rest and returns the cause.
 *
 * @throws LmdbLoadError
 */
export async function exportFromDataDir(
  store: RestoreTarget,
  sink: SnapshotSink,
  progress: Progress,
): Promise<DataDirExport> {
  const { dataDir } = store;
  let whyNoEvents: string | undefined;
  let isInUse = false;
  const log = await openExistingStore(store).catch((error: unknown) => {
    if (error instanceof LmdbLoadError) throw error;
    isInUse = error instanceof LogInUseError;
    whyNoEvents = isInUse ? 'the running provisioner has locked them' : messageOf(error);
    return undefined;
  });
  try {
    // The journals are only appended to or replaced, so they can be read without the log's lock.
    using damage = damageWarning(store.log);
    const marks = await (log === undefined ? readHeadMarks(dataDir) : StoreMarks.read(log, damage));
    const pause = await MarkedPause.open(new PauseFile(dataDir), marks.of(pauseFileName), store.clock.now());
    return await withJournals({ ...store, marks }, progress, async (journals) => {
      await exportJournals({ log, pause, check: eventCheck(logFileName, damage) }, journals, sink);
      return { whyNoEvents, isInUse, loss: journals.isBehind ? `${fileName} ${lostWrites}` : undefined };
    });
  } finally {
    await log?.close();
  }
}
