// Preallocates space in LMDB's data file before each write. A write must never reach LMDB on a full disk, because
// LMDB formats that error into too small a buffer and can crash the process.

import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Change } from '../log-store.ts';
import { type LogRecord, valueLength } from '../record.ts';

/** The used part of LMDB's data file. */
export interface Extent {
  /** Zero-based. */
  readonly lastPage: number;
  readonly pageBytes: number;
}

/** Extra space added when the file grows. It makes growth rare, which matters because growth delays subscribers. */
const headroom = { share: 0.25, minBytes: 128 * 1024, maxBytes: 4 * 1024 * 1024 } as const;
const zeros = Buffer.alloc(64 * 1024);

export class Preallocator {
  readonly #path: string;
  #file: FileHandle | undefined;
  /** A lower bound on the file size in bytes. LMDB may extend the file but never shrinks it. */
  #size = 0;

  constructor(folder: string) {
    this.#path = join(folder, 'data.mdb');
  }

  /**
   * Ensures that the change fits in the file and that the disk is writable.
   *
   * @throws the file system's error otherwise
   */
  async reserve(extent: Extent, change: Change): Promise<void> {
    const file = await this.#opened();
    const used = (extent.lastPage + 1) * extent.pageBytes;
    // LMDB may have written beyond the preallocated space. Never overwrite that data with zeros.
    this.#size = Math.max(this.#size, used);
    // Growing the file also probes the disk.
    if (!this.fits(extent, change)) return await this.#grow(file, requiredBytes(change, extent));
    // Write one byte to an unused page to detect a read-only or failed disk.
    await file.write(zeros, 0, 1, used);
  }

  /** Returns true if the preallocated space is enough for the change. */
  fits(extent: Extent, change: Change): boolean {
    return requiredBytes(change, extent) <= this.#size;
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }

  async #opened(): Promise<FileHandle> {
    if (this.#file !== undefined) return this.#file;
    const file = await open(this.#path, 'r+');
    this.#file = file;
    this.#size = (await file.stat()).size;
    return file;
  }

  async #grow(file: FileHandle, needed: number): Promise<void> {
    const before = this.#size;
    const target = needed + Math.min(Math.max(headroom.minBytes, needed * headroom.share), headroom.maxBytes);
    let size = before;
    try {
      while (size < target) {
        const { bytesWritten } = await file.writev(zerosOf(target - size), size);
        size += bytesWritten;
      }
    } catch (error) {
      // Give back the space that this change cannot use or does not need.
      size = size < needed ? before : Math.max(before, needed);
      await file.truncate(size).catch(() => {});
      if (size < needed) throw error;
    }
    this.#size = size;
  }
}

/** Returns the file size in bytes that the change may need. */
function requiredBytes(change: Change, extent: Extent): number {
  return (extent.lastPage + 1 + pagesFor(change, extent)) * extent.pageBytes;
}

/**
 * Returns buffers for a single writev. Each extra write would cost an event-loop iteration, which is slow under load.
 */
function zerosOf(bytes: number): Buffer[] {
  const length = Math.ceil(bytes / zeros.length);
  return Array.from({ length }, (_, index) => zeros.subarray(0, bytes - index * zeros.length));
}

/** Pages that every commit rewrites: roots, branches and free lists. */
const fixedPages = 16;
/** Enough for the smallest batch. Single events need as much, so a nearly full disk does not flap between states. */
const minPages = 64;

/** Estimates the most pages that a change can add to the file. LMDB copies every page that it modifies. */
export function pagesFor({ added, removed }: Change, { lastPage, pageBytes }: Extent): number {
  const records = added.length + removed.length;
  // Each record touches one event page and one index page, up to the number of pages that exist.
  const touched = Math.min(2 * records, lastPage);
  const values = added.reduce((sum, record) => sum + pagesOf(record, pageBytes), 0);
  return Math.max(minPages, fixedPages + touched + Math.ceil(values + records / 16));
}

/** Estimates the pages for one value, assuming half-full pages after splits. Large values use overflow pages. */
function pagesOf(record: LogRecord, pageBytes: number): number {
  const bytes = valueLength(record) + 32;
  if (bytes > pageBytes / 2) return 1 + Math.ceil(bytes / pageBytes);
  const perPage = Math.floor(pageBytes / bytes);
  return 1 / Math.floor((perPage + 1) / 2);
}
