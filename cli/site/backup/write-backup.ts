// Writes the backup of a site's directory and store.

import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { readSnapshot } from '../../../services/provisioner/offline/restore.js';
import { errorCode } from '../../../shared/errors.js';
import { syncFolder } from '../../../shared/files/replace-file.js';
import { isWithin } from '../../../shared/model/file-rules.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { productVersion } from '../../../shared/telemetry/version.js';
import { CommandError, UsageError } from '../../command-error.js';
import type { ConnectionOptions } from '../../connection/options.js';
import { assertNoneExist } from '../../files/write.js';
import type { Terminal } from '../../terminal.js';
import { findReaders } from '../access/grant.js';
import { sitePaths } from '../file-table.js';
import { layoutOf, mounts, stagingPrefix } from '../layout.js';
import { archivePaths, assertWithinLimits, writeArchive } from './archive.js';
import { findKeys, type HeldKeys } from './held-keys.js';
import { isArchive, readArchive } from './read-archive.js';
import { readStore } from './read-store.js';
import { listSite } from './site-contents.js';

export interface BackupOptions extends ConnectionOptions {
  readonly force?: true;
}

export interface Backup {
  /** The real path. */
  readonly file: string;
  readonly counts: Readonly<Record<'files' | 'records' | 'keyedEntries' | 'events', number>>;
  /** The provisioner, database or directory from which the store was read. */
  readonly source: string;
  readonly keys: HeldKeys;
  readonly leftOut: readonly string[];
}

/** The file appears only after it has been verified. @throws CommandError */
export async function writeBackup(
  site: string,
  destination: string,
  options: BackupOptions,
  terminal: Terminal,
): Promise<Backup> {
  const file = await checkDestination(destination, site, options);
  const staging = mkdtempSync(join(dirname(file), stagingPrefix));
  try {
    return await writeStaged({ site, file, staging }, options, terminal);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

/** Returns the real path. */
async function checkDestination(name: string, site: string, { force }: BackupOptions): Promise<string> {
  const refuse = (why: string) => new UsageError(`cannot write the backup to "${name}": ${why}`);
  const path = resolve(name);
  const root = realpathSync(site);
  if (name === '-' || statSync(path, { throwIfNoEntry: false })?.isFile() === false)
    throw refuse('name a regular file');
  if (!existsSync(dirname(path))) throw refuse('its directory does not exist');
  const file = join(realpathSync(dirname(path)), basename(path));
  if (layoutOf(site) === 'compose' && mounts.some((mount) => isWithin(file, realpathSync(join(root, mount)))))
    throw refuse('a container mounts that directory, and the backup has every key. Choose another one.');
  if (isWithin(file, root) && existsSync(file) && !(await isArchive(file)))
    throw refuse('it is a file of the site');
  if (!force) await assertNoneExist([file]);
  return file;
}

async function writeStaged(
  { site, file, staging }: Record<'site' | 'file' | 'staging', string>,
  options: BackupOptions,
  terminal: Terminal,
): Promise<Backup> {
  const created = terminal.now().toISOString();
  const contents = await listSite(site);
  const readers = findReaders(site, [...contents.files, ...contents.directories]);
  const describe = (name: string) => {
    const { size, mode } = statSync(join(site, name));
    return {
      name,
      size,
      path: join(archivePaths.site, name),
      mode: mode & 0o777,
      readers: readers.get(name),
    };
  };
  const files = contents.files.map(describe);
  const directories = contents.directories
    .map(describe)
    .map(({ path, mode, readers }) => ({ path, mode, readers }));
  assertWithinLimits(files);
  // The copies cannot change between their checksums and the packing.
  for (const { name, path } of files) copy(join(site, name), join(staging, path));
  const snapshot = join(staging, archivePaths.store);
  const source = await readStore(site, snapshot, options, terminal);
  if (source.isAbsent && existsSync(file))
    throw new CommandError(`${file} was kept, because the site has no store: ${source.from} does not exist`);
  const { records, rows, last, removed } = await readSnapshot(snapshot);
  const keys = findKeys(site, contents.files);
  const leftOut = [...source.leftOut, ...contents.leftOut];
  if (keys.site.length === 0 && !contents.files.includes(sitePaths.siteCaKey))
    leftOut.push(`${sitePaths.siteCaKey}: the site CA's key is not in the backup`);
  const packed = join(staging, 'backup.tar.gz');
  const about = { release: productVersion(), created, directory: site, leftOut, directories };
  await writeArchive(packed, staging, [...files, { path: archivePaths.store }], about);
  await readArchive(packed);
  if (!options.force) await assertNoneExist([file]);
  renameSync(packed, file);
  await syncFolder(dirname(file));
  const counts = {
    files: files.length,
    records: records.length,
    keyedEntries: rows.length,
    events: last - removed,
  };
  return { file, counts, source: source.from, keys, leftOut };
}

function copy(from: string, to: string): void {
  try {
    mkdirSync(dirname(to), { recursive: true });
    copyFileSync(from, to);
  } catch (cause) {
    if (errorCode(cause) !== 'EACCES') throw cause;
    throw new CommandError(
      `no backup was written: this user cannot read ${printable(from)}. Run the command as root.`,
      { cause },
    );
  }
}
