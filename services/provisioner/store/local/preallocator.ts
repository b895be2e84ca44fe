// Room for what LMDB is about to write, taken in its file before it does. A write for which there is no room must not
// reach LMDB: it would say so in a text for which it has too little memory, which may end the process.

import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Change } from '../log-store.js';
import { type LogRecord, valueLength } from '../record.js';

/** How far LMDB's file is in use. */
export interface Extent {
  /** Pages are counted from 0. */
  readonly lastPage: number;
  readonly pageBytes: number;
}

/** The file grows by a share more than it must, so that it seldom has to: subscribers wait for that. */
const headroom = { share: 0.25, minBytes: 128 * 1024, maxBytes: 4 * 1024 * 1024 } as const;
const zeros = Buffer.alloc(64 * 1024);

export class Preallocator {
  readonly #path: string;
  #file: FileHandle | undefined;
  /** Bytes, at least: LMDB makes it longer and never shorter. */
  #size = 0;

  constructor(folder: string) {
    this.#path = join(folder, 'data.mdb');
  }

  /**
   * Sees to it that a change fits into the file, and that the disk takes anything at all.
   *
   * @throws what the system throws where not
   */
  async reserve(extent: Extent, change: Change): Promise<void> {
    const file = await this.#opened();
    const used = (extent.lastPage + 1) * extent.pageBytes;
    // LMDB may have written more than there was room for: zeros must go behind that.
    this.#size = Math.max(this.#size, used);
    // Growing tries the disk as well.
    if (!this.fits(extent, change)) return await this.#grow(file, requiredBytes(change, extent));
    // Of a page that is not in use. A disk that was mounted read-only, or has failed, says so here.
    await file.write(zeros, 0, 1, used);
  }

  /** Whether the room for a change is taken already. */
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
      // What is left on the disk is not kept from others who may do with it.
      size = size < needed ? before : Math.max(before, needed);
      await file.truncate(size).catch(() => {});
      if (size < needed) throw error;
    }
    this.#size = size;
  }
}

/** How long the file may have to be for a change. */
function requiredBytes(change: Change, extent: Extent): number {
  return (extent.lastPage + 1 + pagesFor(change, extent)) * extent.pageBytes;
}

/** For one write: each costs a turn of the event loop, which is long where a fleet comes, and subscribers wait for it. */
function zerosOf(bytes: number): Buffer[] {
  const length = Math.ceil(bytes / zeros.length);
  return Array.from({ length }, (_, index) => zeros.subarray(0, bytes - index * zeros.length));
}

/** Pages of which something is always written anew: roots, branches, lists of free pages. */
const fixedPages = 16;
/** What the fewest events take that are written at once, and a single one as well: a log does not fail and go on in turns. */
const minPages = 64;

/** The most pages that a change can add to the file, about: those that it touches are written to other places. */
export function pagesFor({ added, removed }: Change, { lastPage, pageBytes }: Extent): number {
  const records = added.length + removed.length;
  // Of a record one in the events and one in a timeline, but never more than there are.
  const touched = Math.min(2 * records, lastPage);
  const values = added.reduce((sum, record) => sum + pagesOf(record, pageBytes), 0);
  return Math.max(minPages, fixedPages + touched + Math.ceil(values + records / 16));
}

/** What a value takes, where pages that were split are as empty as that leaves them; large ones have pages of their own. */
function pagesOf(record: LogRecord, pageBytes: number): number {
  const bytes = valueLength(record) + 32;
  if (bytes > pageBytes / 2) return 1 + Math.ceil(bytes / pageBytes);
  const perPage = Math.floor(pageBytes / bytes);
  return 1 / Math.floor((perPage + 1) / 2);
}
