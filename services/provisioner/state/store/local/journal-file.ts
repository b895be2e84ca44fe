// An append-only file that can be rewritten atomically. Each line is a CRC-32 in hex, a space and a JSON entry.

import { createReadStream } from 'node:fs';
import { appendFile, type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { errorCode } from '../../../../../shared/errors.ts';
import { LineSplitter } from '../../../../../shared/files/chunks.ts';
import { syncFolder, withStagedFile } from '../../../../../shared/files/replace-file.ts';

const checksumLength = 8;
/** Lines are serialised in chunks, so that a large write does not block the event loop. */
const chunkLines = 500;

/** Call `read` once before any write. Calls must not overlap. */
export class JournalFile<Entry> {
  readonly path: string;
  /** The length of the complete lines. A crash or a failed write can leave a partial line after them. */
  bytes = 0;
  lines = 0;
  /** If true, `rewrite` must succeed before the next `append`. */
  needsRewrite = true;

  constructor(path: string) {
    this.path = path;
  }

  /** Visits each complete line, with undefined for a damaged one. Lines count from 1. A missing file is empty. */
  async read(visit: (entry: Entry | undefined, line: number) => void): Promise<void> {
    for await (const lines of readLines(this.path)) {
      for (const line of lines) {
        this.lines += 1;
        this.bytes += line.length + 1;
        visit(parseLine(line) as Entry | undefined, this.lines);
      }
    }
    this.needsRewrite = this.lines === 0;
  }

  /** Appends and syncs the entries. */
  async append(entries: readonly Entry[]): Promise<void> {
    const file = await open(this.path, 'r+').catch((error: unknown) => {
      this.needsRewrite = true;
      throw error;
    });
    try {
      await file.truncate(this.bytes);
      this.bytes = await writeLines(file, this.bytes, entries);
      this.lines += entries.length;
    } catch (error) {
      // Otherwise a restart before the next append would read the lines of the failed one.
      await file.truncate(this.bytes).catch(() => {});
      throw error;
    } finally {
      // The lines are durable after the sync, so a failure to close must not report them as unwritten.
      await file.close().catch(() => {});
    }
  }

  /** Creates or replaces the file. A crash or a failure leaves either the old content or the new one. */
  async rewrite(entries: readonly Entry[]): Promise<void> {
    await withStagedFile(this.path, { mode: 0o600 }, async (file, commit) => {
      const bytes = await writeLines(file, 0, entries);
      await commit();
      this.bytes = bytes;
      this.lines = entries.length;
      // Until the folder is synced, a crash can undo the rename, and any later append with it.
      this.needsRewrite = true;
    });
    await syncFolder(dirname(this.path));
    this.needsRewrite = false;
  }
}

/** Adds entries to a journal that is still being built. The caller syncs the file after the last ones. */
export async function extendJournal(path: string, entries: readonly unknown[]): Promise<void> {
  if (entries.length > 0) await appendFile(path, entries.map(formatLine).join(''));
}

/** Yields the complete lines, in batches. */
export async function* readLines(path: string): AsyncGenerator<Buffer[]> {
  const splitter = new LineSplitter();
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: 1 << 20 })) yield splitter.push(chunk);
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
  }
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

function formatLine(entry: unknown): string {
  const json = JSON.stringify(entry);
  return `${checksumOf(json)} ${json}\n`;
}

/** Returns undefined if the line is damaged. */
export function parseLine(line: Buffer): unknown {
  return isIntact(line) ? JSON.parse(line.toString('utf8', checksumLength + 1)) : undefined;
}

/** Returns true if the line matches its checksum. */
export function isIntact(line: Buffer): boolean {
  const json = line.subarray(checksumLength + 1);
  return json.length > 0 && line.toString('latin1', 0, checksumLength) === checksumOf(json);
}

function checksumOf(json: string | Buffer): string {
  return crc32(json).toString(16).padStart(checksumLength, '0');
}
