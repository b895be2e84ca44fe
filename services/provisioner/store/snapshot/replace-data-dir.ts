// Replaces the stores in data_dir. The new ones are built in a folder beside them, whose rename is the commit.

import { existsSync, readFileSync } from 'node:fs';
import { chown, mkdir, readdir, rename, rm, rmdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile, syncFolder } from '../../../../shared/files/replace-file.js';
import { StartError } from '../../../../shared/process/start-error.js';
import { allPartitions } from '../../model/partition.js';
import { createKeyedJournal, salvageKeyedJournal } from '../local/keyed-journal.js';
import { LmdbFile } from '../local/lmdb-file.js';
import { LmdbStore } from '../local/lmdb-store.js';
import { LogInUseError, type OpenOptions, openExistingStore } from '../local/open.js';
import { format } from '../local/origin.js';
import { PauseFile } from '../local/pause-file.js';
import { createRecordJournal, openRecordJournal } from '../local/record-journal.js';
import type { ImportSource } from '../postgres/import.js';
import { toLogRecord } from '../record.js';
import type { Entries } from './format.js';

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
 * Locks data_dir if its log is intact, and reads as much as it can of stores that may be damaged.
 *
 * @param use receives undefined if the stores are empty
 * @throws StartError if a provisioner is running
 */
export async function withOldStores<T>(
  options: OpenOptions,
  use: (old: Entries | undefined) => Promise<T>,
): Promise<T> {
  const { dataDir } = options;
  const log = await openExistingStore(options).catch((error: unknown) => {
    if (error instanceof LogInUseError)
      throw new StartError(`a provisioner is running on ${dataDir}; stop it first`);
    return undefined;
  });
  try {
    const { rows } = await salvageKeyedJournal(dataDir);
    const { records } = await (await openRecordJournal(dataDir, options.log)).load(allPartitions);
    const used = ['keyed.journal', 'nodes.journal', 'paused.json', ...(log?.last === 0 ? [] : ['events'])];
    const isUsed = used.some((name) => existsSync(join(dataDir, name)));
    return await use(isUsed ? { rows, records } : undefined);
  } finally {
    await log?.close();
  }
}

/** Builds and commits the new stores, which {@link installStores} then moves into place. A failure changes nothing. */
export async function buildStores(
  { dataDir, site }: OpenOptions,
  source: ImportSource,
  id: string,
): Promise<void> {
  const folder = join(dataDir, phases.building);
  await rm(folder, { recursive: true, force: true });
  try {
    await mkdir(join(folder, 'events'), { recursive: true });
    await createKeyedJournal(folder, source.keyed);
    await createRecordJournal(folder, source.records);
    await createLog(join(folder, 'events'), site, source.log);
    if (source.pause !== undefined) await new PauseFile(folder).save(source.pause);
    await replaceFile(join(folder, restoreMarker), id, { mode: 0o644 });
    // Root may restore for a provisioner that runs as the owner of data_dir.
    const { uid, gid } = await stat(dataDir);
    if (process.geteuid?.() === 0)
      for (const name of ['', ...(await readdir(folder, { recursive: true }))])
        await chown(join(folder, name), uid, gid);
    await rename(folder, join(dataDir, phases.committed));
    await syncFolder(dataDir);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function createLog(
  folder: string,
  site: string,
  { logId, removed, batches }: ImportSource['log'],
): Promise<void> {
  const file = new LmdbFile(folder);
  await file.writeOrigin({ format, logId, site });
  const store = await LmdbStore.startingAfter(removed, file, logId);
  try {
    for await (const events of batches) await store.write({ added: events.map(toLogRecord), removed: [] });
  } finally {
    await store.close();
  }
  await syncFolder(folder);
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
