// Stores the keyed store in data_dir/keyed.journal, with one line for each transaction. Nothing can rebuild this data,
// so a damaged file prevents start-up.

import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../../../shared/errors.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import type { KeyedContents, KeyedRow } from '../keyed-rows.ts';
import { StoreError } from '../log-store.ts';
import { describeWriteError } from './disk.ts';
import { type FileMark, markFile, noMark } from './high-water-mark.ts';
import { extendJournal, JournalFile } from './journal-file.ts';
import { type KeyedChange, MemoryKeyedStore } from './memory-keyed-store.ts';

/**
 * The JSON of one line, to which journal-lines.ts adds a checksum. The first line is `{format, offset}`. Each later line is one
 * transaction, which changes an entry, a counter or both. An incomplete last line is dropped with a warning.
 */
export type Entry = { readonly format: number } | KeyedChange;

export const fileName = 'keyed.journal';
/** The damage of a journal that is behind its mark. */
export const lostWrites =
  'is missing, cut short or an older copy, so it lacks the latest names, secrets or revocations';
const format = 1;
/** A small file is not worth compacting. */
const minObsoleteBytes = 256 * 1_024;

/**
 * Opens the journal, which the first write creates. The caller must hold the lock on data_dir.
 *
 * @throws StartError if the file cannot be read, is damaged or has a later format
 */
export async function openKeyedJournal(
  dataDir: string,
  log: Pick<Logger, 'warn'>,
  mark: FileMark = noMark,
): Promise<KeyedJournal> {
  const path = join(dataDir, fileName);
  const journal = new KeyedJournal(path, mark);
  await journal.read(log).catch((error: unknown) => {
    throw readError(path, error);
  });
  return journal;
}

/** Returns true if `dataDir` has a journal, in whatever condition. */
export function hasKeyedJournal(dataDir: string): boolean {
  return existsSync(join(dataDir, fileName));
}

/** Writes a new journal. */
export function createKeyedJournal(dataDir: string, contents: KeyedContents): Promise<void> {
  return new JournalFile<Entry>(join(dataDir, fileName)).rewrite(entriesOf(contents));
}

/** Adds to a journal that {@link createKeyedJournal} has begun, without syncing it. */
export function extendKeyedJournal(dataDir: string, contents: KeyedContents): Promise<void> {
  return extendJournal(join(dataDir, fileName), changesOf(contents));
}

function entriesOf(contents: KeyedContents): Entry[] {
  return [{ format }, ...changesOf(contents)];
}

function changesOf({ rows, counters }: KeyedContents): KeyedChange[] {
  return [...rows.map((entry) => ({ entry })), ...counters.map((counter) => ({ counter }))];
}

/** Adds advice to an error that occurred while the journal was read. */
export function readError(path: string, cause: unknown): StartError {
  if (cause instanceof StartError) return cause;
  const advice = 'fix the file, or restore it from a backup';
  return new StartError(`cannot read ${path}: ${messageOf(cause)}; ${advice}`, { cause });
}

/** @throws StartError if the line is damaged or misplaced, or declares a later format */
export function checkLine(path: string, entry: Entry | undefined, line: number): asserts entry is Entry {
  if (entry === undefined || 'format' in entry !== (line === 1)) throw damageError(path, line);
  if ('format' in entry && entry.format !== format) {
    throw new StartError(
      `line 1 of ${path} has format ${entry.format}, but this version reads format ${format}; upgrade Slipway`,
    );
  }
}

/** Warns about an incomplete last line of a file that has been read. @throws StartError if it is the only line */
export function checkEnd(
  { path, lines, bytes, isBehind }: Pick<JournalFile<Entry>, 'path' | 'lines' | 'bytes' | 'isBehind'>,
  log: Pick<Logger, 'warn'>,
): void {
  if (!existsSync(path)) return;
  // The file is created by a rename, so a crash cannot leave it without a complete line.
  if (lines === 0) throw damageError(path, 1);
  if (isBehind || statSync(path).size === bytes) return;
  log.warn(
    { event: 'keyed_journal_torn', path, line: lines + 1 },
    'dropped the incomplete last line of the keyed store, which a crash during a write can leave',
  );
}

/** Returns the error for a journal that is behind its mark. */
export function lostWritesError(dataDir: string): StartError {
  return new StartError(
    `${join(dataDir, fileName)} ${lostWrites}; put the current file back, or restore a backup with "slipway restore FILE DIR --force". To continue without those changes, delete ${join(dataDir, markFile)}`,
  );
}

function damageError(path: string, line: number): StartError {
  const removal =
    line === 1 ? 'the file and lose all its entries' : 'the line and lose the write that it records';
  return new StartError(
    `line ${line} of ${path} is damaged; restore a backup with "slipway restore FILE DIR --force", or remove ${removal}, and delete ${markFile} beside it`,
  );
}

export class KeyedJournal extends MemoryKeyedStore {
  readonly #file: JournalFile<Entry>;
  /** An estimate of the space that compaction would free. */
  #obsoleteBytes = 0;

  constructor(path: string, mark: FileMark) {
    super();
    this.#file = new JournalFile(path, mark);
  }

  /** True if the file lacks acknowledged writes. The next write or repair accepts that loss. */
  get isBehind(): boolean {
    return this.#file.isBehind;
  }

  /** Writes the file again if it is damaged. Rejects if that fails. */
  repair(): Promise<void> {
    return this.betweenWrites(() => this.#file.repair(() => this.#compact()));
  }

  async read(log: Pick<Logger, 'warn'>): Promise<void> {
    await this.#file.read((entry, line) => {
      checkLine(this.#file.path, entry, line);
      if (!('format' in entry)) this.apply(entry);
    });
    checkEnd(this.#file, log);
  }

  /** Brings the rows of an earlier release up to date. It changes only memory, so it works on a full disk. */
  convertRows(convert: (row: KeyedRow) => KeyedRow): void {
    for (const row of this.contents().rows) {
      const entry = convert(row);
      if (entry !== row) this.apply({ entry });
    }
  }

  protected override apply(change: KeyedChange) {
    const previous = super.apply(change);
    if (previous !== undefined) this.#obsoleteBytes += Buffer.byteLength(JSON.stringify({ entry: previous }));
    // Compaction also drops the lines of deletions, and all but the last value of a counter.
    const { entry, counter } = change;
    if (entry !== undefined && !('value' in entry)) this.#obsoleteBytes += JSON.stringify(change).length;
    else if (entry !== undefined && counter !== undefined)
      this.#obsoleteBytes += JSON.stringify({ counter }).length;
    return previous;
  }

  protected override async persist(changes: readonly KeyedChange[]): Promise<void> {
    const file = this.#file;
    try {
      await file.check();
      if (file.needsRewrite || this.#obsoleteBytes > Math.max(file.bytes / 2, minObsoleteBytes))
        await this.#compact();
      await file.append(changes);
    } catch (cause) {
      const why = describeWriteError(dirname(file.path), cause);
      throw new StoreError(`cannot write ${file.path}: ${why}`, { cause });
    }
  }

  /** A disk without room for a second copy can still take appends, so a failure only postpones compaction. */
  async #compact(): Promise<void> {
    this.#obsoleteBytes = 0;
    await this.#file.rewrite(entriesOf(this.contents())).catch((error: unknown) => {
      if (this.#file.needsRewrite) throw error;
    });
  }
}
