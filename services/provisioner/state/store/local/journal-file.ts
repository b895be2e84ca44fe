// An append-only file that can be rewritten atomically, and that detects changes made by anything else.

import { type Stats, statSync } from 'node:fs';
import { appendFile, type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncFolder, withStagedFile } from '../../../../../shared/files/replace-file.ts';
import { changedInUse, type FileMark, noMark } from './high-water-mark.ts';
import { formatLine, isIntact, LineCounter, parseLine, readLines } from './journal-lines.ts';

/** Lines are serialised in chunks, so that a large write does not block the event loop. */
const chunkLines = 500;

/** Call `read` once before any write. Calls must not overlap. */
export class JournalFile<Entry extends object> extends LineCounter {
  readonly path: string;
  /** If true, `rewrite` must succeed before the next `append`. */
  needsRewrite = true;
  /** The file as this process last saw it. */
  #seen: Stats | undefined;

  constructor(path: string, mark: FileMark = noMark) {
    super(mark);
    this.path = path;
  }

  /** Visits each complete line, with undefined for a damaged one. Lines count from 1. A missing file is empty. */
  async read(visit: (entry: Entry | undefined, line: number) => void): Promise<void> {
    this.#seen = this.#stat();
    for await (const lines of readLines(this.path))
      for (const line of lines) if (this.count(line)) visit(parseLine(line) as Entry | undefined, this.lines);
    this.needsRewrite = this.lines === 0 || this.isBehind;
    // A process that was killed may have written lines without syncing them.
    if (this.mark.wasOpen) await syncFolder(this.path);
    if (!this.isBehind) await this.mark.set(this.position);
  }

  /** Sets `needsRewrite` and reports the damage if something else has changed the file. */
  async check(): Promise<void> {
    if (this.needsRewrite) return;
    const found = this.#stat();
    // The time alone proves nothing, because backup tools and network file systems also change it.
    const isUnchanged =
      found?.size === this.#seen?.size &&
      (found?.mtimeMs === this.#seen?.mtimeMs || (await this.#isIntact()));
    this.#seen = found;
    if (!isUnchanged) this.#changed();
  }

  /** Rewrites a damaged file, or removes a torn write. @param rewrite must call {@link rewrite} */
  async repair(rewrite: () => Promise<void>): Promise<void> {
    await this.check();
    const isUnused = this.position === 0 && !this.isBehind;
    if (this.needsRewrite && !isUnused) await rewrite();
    else if (this.#isTorn) await this.append([]);
  }

  /** Appends and syncs the entries. Call {@link check} first. */
  async append(entries: readonly Entry[]): Promise<void> {
    const file = await open(this.path, 'r+').catch((error: unknown) => {
      this.needsRewrite = true;
      throw error;
    });
    try {
      if (this.#isTorn) await file.truncate(this.bytes);
      this.bytes = await writeLines(file, this.bytes, entries);
      this.lines += entries.length;
    } catch (error) {
      // Otherwise a restart before the next append would read the lines of the failed one.
      await file.truncate(this.bytes).catch(() => {});
      throw error;
    } finally {
      // The lines are durable after the sync, so a failure to close must not report them as unwritten.
      await file.close().catch(() => {});
      this.#seen = this.#stat();
    }
    await this.#written();
  }

  /** Creates or replaces the file. A crash or a failure leaves either the old content or the new one. */
  async rewrite([first, ...rest]: readonly Entry[]): Promise<void> {
    const lines = rest.length + 1;
    const offset = Math.max(this.position, this.mark.reached ?? 0) + 1 - lines;
    await withStagedFile(this.path, { mode: 0o600 }, async (file, commit) => {
      const bytes = await writeLines(file, 0, [{ ...first, offset }, ...rest]);
      await commit();
      this.bytes = bytes;
      this.lines = lines;
      this.offset = offset;
      // Until the folder is synced, a crash can undo the rename, and any later append with it.
      this.needsRewrite = true;
    });
    await syncFolder(dirname(this.path));
    this.needsRewrite = false;
    this.#seen = this.#stat();
    await this.#written();
  }

  #written(): Promise<void> {
    // Something else may have changed the file during the write.
    if (this.#seen?.size !== this.bytes) this.#changed();
    return this.mark.set(this.position);
  }

  #changed(): void {
    this.needsRewrite = true;
    this.mark.report(changedInUse);
  }

  get #isTorn(): boolean {
    return (this.#seen?.size ?? 0) > this.bytes;
  }

  #stat(): Stats | undefined {
    return statSync(this.path, { throwIfNoEntry: false });
  }

  async #isIntact(): Promise<boolean> {
    let intact = 0;
    for await (const lines of readLines(this.path)) intact += lines.filter(isIntact).length;
    return intact === this.lines;
  }
}

/** Adds entries to a journal that is still being built. The caller syncs the file after the last ones. */
export async function extendJournal(path: string, entries: readonly unknown[]): Promise<void> {
  if (entries.length > 0) await appendFile(path, entries.map(formatLine).join(''));
}

/** Writes and syncs the entries at an offset, and returns the offset after them. */
async function writeLines(file: FileHandle, offset: number, entries: readonly unknown[]): Promise<number> {
  let end = offset;
  for (let first = 0; first < entries.length; first += chunkLines) {
    const chunk = Buffer.from(
      entries
        .slice(first, first + chunkLines)
        .map(formatLine)
        .join(''),
    );
    for (let written = 0; written < chunk.length;) {
      written += (await file.write(chunk, written, chunk.length - written, end + written)).bytesWritten;
    }
    end += chunk.length;
  }
  await file.datasync();
  return end;
}
