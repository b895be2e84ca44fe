// Writes the backup of a site's directory and store.

import { existsSync, realpathSync, renameSync, rmSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { Progress } from '../../../services/provisioner/offline/restore.ts';
import { syncFolder } from '../../../shared/files/replace-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { productVersion } from '../../../shared/telemetry/version.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import { Spool, type Spooled } from '../../files/spool.ts';
import { metered } from '../../files/streams.ts';
import { assertNoneExist } from '../../files/write.ts';
import type { Terminal } from '../../terminal.ts';
import { sitePaths } from '../file-table.ts';
import { layoutOf, mounts, stagingPrefix } from '../layout.ts';
import { archivePaths, packArchive, sizeOf } from './archive.ts';
import { checkBackup, type Verdict } from './check-backup.ts';
import { copySite, type SiteCopy } from './copy-site.ts';
import { encrypt } from './encryption.ts';
import { findKeys, type HeldKeys } from './held-keys.ts';
import { limitWarnings } from './limits.ts';
import { removeLoadedRestore } from './loaded-restore.ts';
import { type OfflineRead, offlineReadOf } from './offline-read.ts';
import { cancelOnStop } from './progress.ts';
import { isArchive, verifyArchive } from './read-archive.ts';
import { readStore, type ServedBy, type SpooledStore } from './read-store.ts';
import { recordBackup } from './record-backup.ts';
import { createStaging, removeAbandonedStaging } from './staging.ts';
import { StoreExcerpt } from './store-excerpt.ts';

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
  readonly offlineRead: OfflineRead | undefined;
  readonly keys: HeldKeys;
  readonly leftOut: readonly string[];
  /** The reasons why the backup would not give a working site. */
  readonly faults: readonly string[];
  /** The requested file, if it exists and the faults have kept the backup from replacing it. */
  readonly keptFile: string | undefined;
}

interface Spools {
  /** For the store and the files. */
  readonly input: Spool;
  /** For the entries that the checks read. */
  readonly excerpt: Spool;
  /** For the archive. */
  readonly output: Spool;
}

interface Packed {
  readonly archive: Spooled;
  readonly packed: Omit<Backup, 'file' | 'keptFile'>;
  readonly served: ServedBy | undefined;
}

interface BackupJob {
  readonly site: string;
  readonly file: string;
  readonly options: BackupOptions;
  readonly terminal: Terminal;
  readonly progress: Progress;
}

const maxCopies = 3;

/**
 * Builds and verifies the archive in files without names, so that not even a crash leaves their keys behind. A backup
 * with faults is saved too, but it never replaces the requested file, and the site does not record it.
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
    const { archive, packed, served } = await Spool.use(prefix, (input) =>
      Spool.use(prefix, (excerpt) => pack(job, { input, excerpt, output })),
    );
    await verifyArchive(file, archive, { report: progress.step('Verifying the archive') });
    const isFaulty = packed.faults.length > 0;
    const keptFile = isFaulty && existsSync(file) ? file : undefined;
    const target = keptFile === undefined ? file : await checkDestination(`${file}.faulty`, site, options);
    await cancelOnStop(terminal, progress, (cancellable) =>
      save(archive, { ...job, file: target, progress: cancellable }),
    );
    if (served !== undefined && !isFaulty) {
      await recordBackup(served.connection, startedAt, terminal);
      removeLoadedRestore(site, served.restoreIds, terminal);
    }
    return { ...packed, file: target, keptFile };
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

async function pack(job: BackupJob, { input, excerpt, output }: Spools): Promise<Packed> {
  const { site, file, options, terminal, progress } = job;
  const created = terminal.now();
  const source = await readStore(site, input, new StoreExcerpt(excerpt), options, terminal, progress);
  const { contents, files, directories, verdict } = await copyAndCheck(job, source, input);
  if (source.isAbsent && existsSync(file))
    throw new CommandError(`${file} was kept, because the site has no store: ${source.from} does not exist`);
  if (source.loss !== undefined && existsSync(file))
    throw new CommandError(`${file} was kept, because ${source.loss}`);
  if (source.loss !== undefined) terminal.err(`warning: ${source.loss}; keep your earlier backups\n`);
  if (source.isNew && existsSync(file))
    throw new CommandError(
      `${file} was kept, because the site's store is new and may replace a lost one; see "slipway status"`,
    );
  if (source.isNew)
    terminal.err(
      `warning: the site's store is new and not yet open; if it replaces a lost one, keep your earlier backups\n`,
    );
  for (const warning of verdict.warnings) terminal.err(`warning: ${printable(warning)}\n`);
  const { records, rows, last, removed } = source.summary;
  const keys = findKeys(site, contents.files);
  const leftOut = [...source.leftOut, ...contents.leftOut];
  if (keys.site.length === 0 && !contents.files.includes(sitePaths.siteCaKey))
    leftOut.push(`${sitePaths.siteCaKey}: the site CA's key is not in the backup`);
  const offlineRead = source.isOffline ? offlineReadOf(source.lastEntryAt, created) : undefined;
  const about = {
    release: productVersion(),
    created: created.toISOString(),
    offlineRead,
    directory: site,
    leftOut,
    directories,
  };
  // The keys come last, so that an interrupted copy or restore has most likely not reached them.
  const entries = [{ ...source.snapshot, path: archivePaths.store, mode: 0o600 }, ...files];
  for (const warning of limitWarnings(sizeOf(entries, directories))) terminal.err(`warning: ${warning}\n`);
  const archive = await output.add(packArchive(entries, about, progress.step('Compressing')));
  const counts = { files: files.length, records, keyedEntries: rows, events: last - removed };
  const packed = { counts, source: source.from, offlineRead, keys, leftOut, faults: verdict.faults };
  return { archive, packed, served: source.served };
}

/** The checks read the site's own files, so their verdict holds for the copies only if no file has changed in between. */
async function copyAndCheck(
  { site, terminal, progress }: BackupJob,
  { readSpace, served }: SpooledStore,
  spool: Spool,
): Promise<SiteCopy & { readonly verdict: Verdict }> {
  for (let attempt = 1; ; attempt++) {
    const copy = await copySite(site, spool);
    const backup = { site, contents: copy.contents, readSpace, workingSince: served?.workingSince };
    const verdict = await checkBackup(backup, terminal, progress);
    const changed = await copy.findChanged();
    if (changed === undefined) return { ...copy, verdict };
    if (attempt < maxCopies) continue;
    const warning = `${changed} keeps changing, so another version was checked; run "slipway restore --dry-run" on the backup`;
    return { ...copy, verdict: { ...verdict, warnings: [...verdict.warnings, warning] } };
  }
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
