// Writes the backup of a site's directory and store.

import {
  createReadStream,
  existsSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { Progress } from '../../../services/provisioner/offline/restore.js';
import { errorCode } from '../../../shared/errors.js';
import { syncFolder } from '../../../shared/files/replace-file.js';
import { isWithin } from '../../../shared/model/file-rules.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { productVersion } from '../../../shared/telemetry/version.js';
import { CommandError, UsageError } from '../../command-error.js';
import type { ConnectionOptions } from '../../connection/options.js';
import { Spool, type Spooled } from '../../files/spool.js';
import { metered } from '../../files/streams.js';
import { assertNoneExist } from '../../files/write.js';
import type { Terminal } from '../../terminal.js';
import { findReaders, type Readers } from '../access/grant.js';
import { type Service, sitePaths } from '../file-table.js';
import { layoutOf, mounts, stagingPrefix } from '../layout.js';
import { type ArchiveEntry, archivePaths, packArchive, sizeOf } from './archive.js';
import { encrypt } from './encryption.js';
import { findKeys, type HeldKeys } from './held-keys.js';
import { assertWithinLimits, limitWarnings } from './limits.js';
import { removeLoadedRestore } from './loaded-restore.js';
import { cancelOnStop } from './progress.js';
import { isArchive, verifyArchive } from './read-archive.js';
import { readStore, type ServedBy } from './read-store.js';
import { recordBackup } from './record-backup.js';
import { listSite } from './site-contents.js';
import { createStaging, removeAbandonedStaging } from './staging.js';

export interface BackupOptions extends ConnectionOptions {
  readonly force?: true;
  /** Valid age recipients. Without any, the archive is not encrypted. */
  readonly recipients: readonly string[];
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

interface BackupJob {
  readonly site: string;
  readonly file: string;
  readonly options: BackupOptions;
  readonly terminal: Terminal;
  readonly progress: Progress;
}

/** A stream costs more time than the content of a file up to this size. */
const maxUnstreamedBytes = 64 << 10;
/** The probe for access has limits on its time and its output. */
const maxProbedEntries = 20_000;

/**
 * Builds and verifies the archive in files without names, so that not even a crash leaves their keys behind.
 *
 * @throws CommandError
 */
export async function writeBackup(
  site: string,
  destination: string,
  options: BackupOptions,
  terminal: Terminal,
  progress: Progress,
): Promise<Backup> {
  const file = await checkDestination(destination, site, options);
  const job: BackupJob = { site, file, options, terminal, progress };
  removeAbandonedStaging(dirname(file), terminal);
  const prefix = join(dirname(file), stagingPrefix);
  const startedAt = performance.now();
  return Spool.use(prefix, async (output) => {
    const { archive, backup, served } = await Spool.use(prefix, (input) => pack(job, input, output));
    await verifyArchive(file, archive, { report: progress.step('Verifying the archive') });
    await cancelOnStop(terminal, progress, (cancellable) => save(archive, { ...job, progress: cancellable }));
    if (served === undefined) return backup;
    await recordBackup(served.connection, startedAt, terminal);
    removeLoadedRestore(site, served.restoreIds, terminal);
    return backup;
  });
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

async function pack(
  { site, file, options, terminal, progress }: BackupJob,
  input: Spool,
  output: Spool,
): Promise<{ archive: Spooled; backup: Backup; served: ServedBy | undefined }> {
  const created = terminal.now().toISOString();
  const contents = await listSite(site);
  const readers = findAllReaders(site, [...contents.files, ...contents.directories]);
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
  assertWithinLimits(sizeOf(files, directories));
  // The copies cannot change between their checksums and the packing.
  const copies: ArchiveEntry[] = [];
  for (const each of files)
    copies.push({ ...each, ...(await copy(join(site, each.name), each.size, input)) });
  const source = await readStore(site, input, options, terminal, progress);
  if (source.isAbsent && existsSync(file))
    throw new CommandError(`${file} was kept, because the site has no store: ${source.from} does not exist`);
  if (source.isNew && existsSync(file))
    throw new CommandError(
      `${file} was kept, because the site's store is new and may replace a lost one; see "slipway status"`,
    );
  if (source.isNew)
    terminal.err(
      `warning: the site's store is new and not yet open; if it replaces a lost one, keep your earlier backups\n`,
    );
  const { records, rows, last, removed } = source.summary;
  const keys = findKeys(site, contents.files);
  const leftOut = [...source.leftOut, ...contents.leftOut];
  if (keys.site.length === 0 && !contents.files.includes(sitePaths.siteCaKey))
    leftOut.push(`${sitePaths.siteCaKey}: the site CA's key is not in the backup`);
  const about = { release: productVersion(), created, directory: site, leftOut, directories };
  // The keys come last, so that an interrupted copy or restore has most likely not reached them.
  const entries = [{ ...source.snapshot, path: archivePaths.store, mode: 0o600 }, ...copies];
  for (const warning of limitWarnings(sizeOf(entries, directories))) terminal.err(`warning: ${warning}\n`);
  const archive = await output.add(packArchive(entries, about, progress.step('Compressing')));
  const counts = { files: files.length, records, keyedEntries: rows, events: last - removed };
  const backup = { file, counts, source: source.from, keys, leftOut };
  return { archive, backup, served: source.served };
}

function findAllReaders(site: string, names: readonly string[]): Readers {
  const readers = new Map<string, readonly Service[]>();
  for (let start = 0; start < names.length; start += maxProbedEntries)
    for (const [name, services] of findReaders(site, names.slice(start, start + maxProbedEntries)))
      readers.set(name, services);
  return readers;
}

/** Copies the archive to its file, and encrypts it on the way if there are recipients. */
async function save(archive: Spooled, { file, options, progress }: BackupJob): Promise<void> {
  const report = progress.step('Saving the archive');
  const staging = createStaging(dirname(file));
  try {
    const staged = join(staging, 'backup');
    const plaintext = metered(archive.read(), (bytes) => report(bytes, archive.size));
    const chunks = options.recipients.length === 0 ? plaintext : encrypt(plaintext, options.recipients);
    await writeFile(staged, chunks, { flag: 'wx', mode: 0o600, flush: true });
    if (!options.force) await assertNoneExist([file]);
    renameSync(staged, file);
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
  await syncFolder(dirname(file));
}

async function copy(from: string, size: number, to: Spool): Promise<Spooled> {
  try {
    return await to.add(size <= maxUnstreamedBytes ? [readFileSync(from)] : createReadStream(from));
  } catch (cause) {
    if (errorCode(cause) !== 'EACCES') throw cause;
    throw new CommandError(
      `no backup was written: this user cannot read ${printable(from)}. Run the command as root.`,
      { cause },
    );
  }
}
