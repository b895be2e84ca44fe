// Opens the event log in data_dir for exclusive use, creating it if needed. A corrupt log is renamed and kept, and
// a new log replaces it. Any other failure leaves the files untouched.

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { messageOf } from '../../../../../shared/errors.ts';
import { syncFolder } from '../../../../../shared/files/replace-file.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import type { Runtime } from '../../../model/runtime.ts';
import type { Damage } from '../damage.ts';
import { copyIdOf } from './copy-id.ts';
import { describeWriteError, isFull, makeLockFile, tryToWrite } from './disk.ts';
import { appendMissingPages, checkFile } from './file-check.ts';
import { type HighWaterMark, readHighWaterMark } from './high-water-mark.ts';
import { inspect as inspectInChildProcess } from './inspection/inspect.ts';
import type { InspectionResult } from './inspection/result.ts';
import { hasKeyedJournal } from './keyed-journal.ts';
import { LmdbFile } from './lmdb-file.ts';
import { loadLmdb } from './lmdb-library.ts';
import { LmdbStore } from './lmdb-store.ts';
import { format, isDamage, UnusableError, validateOrigin } from './origin.ts';

export interface OpenOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly dataDir: string;
  readonly site: string;
  /** Verifies an existing log. Defaults to a child process, because a damaged file can crash its reader. */
  readonly inspect?: (folder: string, site: string) => Promise<InspectionResult>;
}

/** Another process has the log open. */
export class LogInUseError extends StartError {}

/** Whether a copy of the log's folder counts as a restored backup, or as the current log. */
type CopyPolicy = 'RESTORED' | 'CURRENT';

/** The log's file, relative to data_dir. */
export const logFileName = 'events/data.mdb';

/** Enough space for a new log and its first events. */
export const newLogBytes = 256 * 1024;

/** @throws StartError if another process has the log open, or it cannot be read or created */
export async function openStore(options: OpenOptions): Promise<LmdbStore> {
  const { dataDir, log } = options;
  const folder = logFolderOf(dataDir);
  const hasHadLog = hasKeyedJournal(dataDir) || (await readHighWaterMark(dataDir))?.copyId !== undefined;
  let loss = hasHadLog ? logDamage('was missing or empty, so a new event log has begun') : undefined;
  try {
    return await openIn(folder, options, 'RESTORED', loss);
  } catch (error) {
    if (error instanceof StartError) throw error;
    if (!isDamage(error)) throw openError(folder, error);
    const aside = await quarantine(folder, options, error);
    log.warn(
      { event: 'event_log_quarantined', folder, aside, why: messageOf(error) },
      'the event log is unusable and was moved; creating a new log whose sequence numbers start at 1',
    );
    loss = logDamage(`was damaged, so a new event log has begun; the old one is in ${basename(aside)}`);
  }
  try {
    return await openIn(folder, options, 'RESTORED', loss);
  } catch (error) {
    throw error instanceof StartError ? error : openError(folder, error);
  }
}

export function logFolderOf(dataDir: string): string {
  return join(dataDir, 'events');
}

/** Returns true if `dataDir` has a log folder, in whatever condition. */
export function hasEmbeddedLog(dataDir: string): boolean {
  return existsSync(logFolderOf(dataDir));
}

/**
 * Opens a log that must exist. A corrupt log stays in place. A copy keeps its ID, because an import often reads one.
 *
 * @throws StartError
 */
export async function openExistingStore(options: OpenOptions): Promise<LmdbStore> {
  const folder = logFolderOf(options.dataDir);
  try {
    const isMissing = !hasEmbeddedLog(options.dataDir) || (await checkFile(folder)).kind === 'NEW';
    if (isMissing) throw new StartError(`${options.dataDir} has no event log; name a provisioner's data_dir`);
    return await openIn(folder, options, 'CURRENT');
  } catch (error) {
    throw error instanceof StartError ? error : openError(folder, error);
  }
}

/** @param loss recorded if a new log has to be created */
async function openIn(
  folder: string,
  options: OpenOptions,
  copies: CopyPolicy,
  loss?: Damage,
): Promise<LmdbStore> {
  const { site, log, inspect = inspectInChildProcess } = options;
  // Without the library, a log can be neither created nor checked, so no file may change.
  loadLmdb();
  const check = await checkFile(folder);
  await makeLockFile(folder);
  if (check.kind === 'DAMAGED') {
    // Never move a log that another process is writing, even if its header looks damaged.
    const result = await inspect(folder, site).catch(() => undefined);
    throw result?.kind === 'TAKEN' ? inUseError(folder) : new UnusableError(check.why);
  }
  // Probe the disk first, because a partly created file would later look damaged.
  if (check.kind === 'NEW') await tryToWrite(folder, newLogBytes);
  const damagedEvents = check.kind === 'USABLE' ? assertUsable(await inspect(folder, site), folder) : [];
  const file = new LmdbFile(folder);
  try {
    if (file.isOpenElsewhere()) throw inUseError(folder);
    if (check.kind === 'USABLE') await appendMissingPages(folder, check.usedBytes);
    if (!file.isEmpty) {
      const store = await resumeLog(file, options, copies);
      store.damagedEvents = damagedEvents;
      return store;
    }
    const logId = randomUUID();
    await file.writeOrigin({ format, logId, site, damage: loss });
    await syncFolder(folder);
    log.info({ event: 'event_log_created', folder, log_id: logId }, 'created a new event log');
    return new LmdbStore(file, logId);
  } catch (error) {
    await file.close();
    throw error;
  }
}

/**
 * Opens an existing log. A log that is behind its high-water mark, or in a copied folder, is a restored backup. It keeps
 * its events but gets a new ID, so that subscribers can distinguish reused sequence numbers from the original ones.
 *
 * @throws UnusableError, or the system error if the new ID cannot be written
 */
async function resumeLog(
  file: LmdbFile,
  { dataDir, site, log }: OpenOptions,
  copies: CopyPolicy,
): Promise<LmdbStore> {
  const store = new LmdbStore(file, validateOrigin(file.readOrigin(), site));
  const mark = await readHighWaterMark(dataDir);
  if (mark?.logId !== store.logId) return store;
  const { folder } = file;
  const isBehind = store.last < mark.last;
  const isRestoredCopy = copies === 'RESTORED' && isCopy(folder, mark);
  if (!isBehind && !isRestoredCopy) return store;
  await countAsRestored(store, isBehind ? lostEvents(store) : undefined);
  log.warn(
    { event: 'event_log_restored', folder, last: store.last, was_at: mark.last, log_id: store.logId },
    isBehind
      ? 'the event log is an older copy; it continues under a new ID, and subscribers receive LOG_REPLACED'
      : 'data_dir is a copy and counts as restored; the event log continues under a new ID, and subscribers receive LOG_REPLACED',
  );
  return store;
}

/** Gives the log a new ID. @param damage the cause, unless the store is a copy @throws the system error */
export async function countAsRestored(store: LmdbStore, damage: Damage | undefined): Promise<void> {
  await tryToWrite(store.folder, newLogBytes);
  await store.replaceId(damage);
}

/** Returns the damage of a log that has gone back in time. */
export function lostEvents({ last }: LmdbStore): Damage {
  return logDamage(`is an older copy, which lacks the events after number ${last}`);
}

function logDamage(what: string): Damage {
  return { file: logFileName, message: `${logFileName} ${what}` };
}

/** Returns the log's ID without opening the log. Undefined if it is unknown, or if the folder is a copy. */
export async function readMarkedLogId(dataDir: string): Promise<string | undefined> {
  const mark = await readHighWaterMark(dataDir);
  return mark === undefined || isCopy(logFolderOf(dataDir), mark) ? undefined : mark.logId;
}

function isCopy(folder: string, mark: HighWaterMark): boolean {
  const copyId = copyIdOf(folder);
  if (copyId === undefined || mark.copyId === undefined) return false;
  return copyId !== mark.copyId;
}

/** Returns the sequence numbers of the damaged events. @throws UnusableError, StartError */
function assertUsable(result: InspectionResult, folder: string): readonly number[] {
  switch (result.kind) {
    case 'SOUND':
      return result.damaged ?? [];
    case 'TAKEN':
      throw inUseError(folder);
    case 'FOREIGN':
      throw new StartError(`the event log in ${folder} cannot be opened: ${result.why}`);
    case 'UNUSABLE':
      throw new UnusableError(result.why);
  }
}

function openError(folder: string, error: unknown): StartError {
  const full = isFull(error);
  const why = full ? describeWriteError(folder, error) : messageOf(error);
  const remedy = full ? 'make room' : 'fix the error';
  return new StartError(`the event log in ${folder} cannot be opened: ${why}; ${remedy}`, { cause: error });
}

function inUseError(folder: string): StartError {
  return new LogInUseError(`the event log in ${folder} is open in another process; stop that one first`);
}

/** Renames an unusable log's folder and returns the new path. */
async function quarantine(folder: string, { clock }: OpenOptions, cause: unknown): Promise<string> {
  const time = new Date(clock.now()).toISOString().replaceAll(/[:.]/g, '-');
  const aside = `${folder}.damaged-${time}`;
  try {
    await rename(folder, aside);
  } catch (error) {
    const why = `the event log in ${folder} cannot be used: ${messageOf(cause)}`;
    throw new StartError(`${why}; renaming it also failed: ${messageOf(error)}`, { cause: error });
  }
  return aside;
}
