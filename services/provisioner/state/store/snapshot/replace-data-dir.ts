// Replaces the stores in data_dir. The new ones are built in a folder beside them, whose rename is the commit.

import { existsSync, readFileSync } from 'node:fs';
import { chown, mkdir, readdir, rename, rm, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile, syncFolder } from '../../../../../shared/files/replace-file.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import { makeLockFile, tryToWrite } from '../local/disk.ts';
import { createKeyedJournal, extendKeyedJournal } from '../local/keyed-journal.ts';
import { hasKeyedData } from '../local/keyed-scan.ts';
import { LmdbFile } from '../local/lmdb-file.ts';
import { LmdbLoadError } from '../local/lmdb-library.ts';
import { LmdbStore } from '../local/lmdb-store.ts';
import {
  LogInUseError,
  logFolderOf,
  newLogBytes,
  type OpenOptions,
  openExistingStore,
} from '../local/open.ts';
import { format, type LogOrigin } from '../local/origin.ts';
import { PauseFile } from '../local/pause-file.ts';
import { createRecordJournal } from '../local/record-journal.ts';
import { extendRecordJournal } from '../local/record-scan.ts';
import { firstOf, toLogRecord } from '../record.ts';
import type { ImportSource } from '../transfer.ts';

/** Holds the ID of the last restore that was loaded. */
export const restoreMarker = 'restore.id';

/** The entries of data_dir that belong to the embedded stores. */
export const storeFiles: readonly string[] = [
  'events',
  'events.head',
  'keyed.journal',
  'nodes.journal',
  'paused.json',
  'webhooks.json',
  restoreMarker,
];

/** The name of the new stores' folder in each phase. */
const phases = { building: 'restore.new', committed: 'restore.ready', cleared: 'restore.moving' };

/**
 * Locks data_dir if its log is intact. The stores may be damaged.
 *
 * @param use receives false if the stores are empty
 * @throws StartError if a provisioner is running, or this host cannot open the log
 */
export async function withOldStores<T>(
  options: OpenOptions,
  use: (isUsed: boolean) => Promise<T>,
): Promise<T> {
  const { dataDir } = options;
  const log = await openExistingStore(options).catch((error: unknown) => {
    if (error instanceof LmdbLoadError) throw error;
    if (error instanceof LogInUseError)
      throw new StartError(`a provisioner is running on ${dataDir}; stop it first`);
    return undefined;
  });
  try {
    const used = ['nodes.journal', 'paused.json', ...(log?.last === 0 ? [] : ['events'])];
    const isUsed = used.some((name) => existsSync(join(dataDir, name)));
    return await use(isUsed || (await hasKeyedData(dataDir)));
  } finally {
    await log?.close();
  }
}

export interface BuildOptions extends OpenOptions {
  /** True if the provisioner loads its own store. Under a rootless container engine, it is user 0, but cannot chown. */
  readonly isOwnStore?: boolean;
}

/** Builds and commits the new stores, which {@link installStores} then moves into place. A failure changes nothing. */
export async function buildStores(
  { dataDir, site, isOwnStore }: BuildOptions,
  source: ImportSource,
  id: string,
): Promise<void> {
  const folder = join(dataDir, phases.building);
  await rm(folder, { recursive: true, force: true });
  try {
    await mkdir(folder);
    await fillStores(folder, site, source);
    await replaceFile(join(folder, restoreMarker), id, { mode: 0o644 });
    // Root may restore for a provisioner that runs as the owner of data_dir.
    const { uid, gid } = await stat(dataDir);
    if (process.geteuid?.() === 0 && !isOwnStore)
      for (const name of ['', ...(await readdir(folder, { recursive: true }))])
        await chown(join(folder, name), uid, gid);
    await rename(folder, join(dataDir, phases.committed));
    await syncFolder(dataDir);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function fillStores(folder: string, site: string, source: ImportSource): Promise<void> {
  const origin: LogOrigin = { format, logId: source.logId, site };
  await createKeyedJournal(folder, { rows: [], counters: [] });
  await createRecordJournal(folder, { records: [], positions: new Map() });
  let log = await createLog(logFolderOf(folder), origin, 0);
  try {
    for await (const { events = [], rows = [], counters = [], records = [] } of source.batches) {
      await extendKeyedJournal(folder, { rows, counters });
      await extendRecordJournal(folder, { records, positions: new Map() });
      if (events[0] === undefined) continue;
      const previous = firstOf(events[0].item) - 1;
      if (previous !== log.last) {
        await log.close();
        log = await createLog(logFolderOf(folder), origin, previous);
      }
      await log.write({ added: events.map(toLogRecord), removed: [] });
    }
  } finally {
    await log.close();
  }
  const { positions, pause } = source.head();
  await extendRecordJournal(folder, { records: [], positions });
  if (pause !== undefined) await new PauseFile(folder).save(pause);
  // This syncs the journals too.
  for (const name of await readdir(folder)) await syncFolder(join(folder, name));
}

/** Creates an empty log in place of any other. */
async function createLog(folder: string, origin: LogOrigin, removed: number): Promise<LmdbStore> {
  await rm(folder, { recursive: true, force: true });
  // LMDB can crash the process if the disk has no room for its new files.
  await makeLockFile(folder);
  await tryToWrite(folder, newLogBytes);
  const file = new LmdbFile(folder);
  await file.writeOrigin(origin);
  return LmdbStore.startingAfter(removed, file, origin.logId);
}

/** Returns the ID of the restore that created the stores in a folder, if one did. */
export function restoreIdIn(folder: string): string | undefined {
  const path = join(folder, restoreMarker);
  return existsSync(path) ? readFileSync(path, 'utf8') : undefined;
}

/** Moves committed stores into place, if there are any, and returns the folder of the old ones. Repeat it after a crash. */
export async function installStores(dataDir: string): Promise<string | undefined> {
  const [committed, cleared] = [join(dataDir, phases.committed), join(dataDir, phases.cleared)];
  const aside = join(dataDir, `replaced-${restoreIdIn(committed)}`);
  if (existsSync(committed)) {
    await moveStores(dataDir, aside);
    await rename(committed, cleared);
    await syncFolder(dataDir);
  }
  if (!existsSync(cleared)) return undefined;
  await moveStores(cleared, dataDir);
  await rmdir(cleared);
  return existsSync(aside) ? aside : undefined;
}

async function moveStores(from: string, to: string): Promise<void> {
  for (const name of storeFiles.filter((each) => existsSync(join(from, each)))) {
    await mkdir(to, { recursive: true, mode: 0o700 });
    await rename(join(from, name), join(to, name));
  }
  await Promise.all([from, to].map(syncFolder));
}
