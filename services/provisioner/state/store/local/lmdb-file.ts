// Opens the event log's LMDB environment, detects other processes that use it, and stores the log's origin.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { Database, RootDatabase } from 'lmdb';
import { parseCheckedJson, toCheckedJson } from './checked-json.ts';
import { loadLmdb } from './lmdb-library.ts';
import type { LogOrigin } from './origin.ts';
import type { Extent } from './preallocator.ts';

/** The identity is empty for gaps. */
export type TimelineKey = [identity: string, number: number];

export interface Tables {
  readonly root: RootDatabase<Buffer, string>;
  /** The records of ../record.ts, by their first sequence number. */
  readonly events: Database<Buffer, number>;
  /** Indexes `events` by identity. */
  readonly timelines: Database<Buffer, TimelineKey>;
}

/** The initial map size. It reserves address space, not memory, and grows if needed. */
const mapBytes = 4 * 1024 ** 3;

/** LMDB's files in the log's folder. */
const fileNames = ['data.mdb', 'lock.mdb'];

/** An open LMDB environment whose contents have not been validated. */
export class LmdbFile {
  readonly folder: string;
  readonly root: RootDatabase<Buffer, string>;
  /** The inode of each open file, by its path. */
  readonly #inodes: ReadonlyMap<string, bigint | undefined>;

  /** @throws LmdbLoadError, or LMDB's error if the file is not an LMDB file */
  constructor(folder: string) {
    const { open } = loadLmdb();
    this.folder = folder;
    // Sync before a commit resolves, and make each explicit batch one transaction.
    const safety = { overlappingSync: false, eventTurnBatching: false } as const;
    this.root = open({ path: folder, noSubdir: false, encoding: 'binary', mapSize: mapBytes, ...safety });
    const paths = fileNames.map((name) => join(folder, name));
    this.#inodes = new Map(paths.map((path) => [path, inodeOf(path)]));
  }

  /** Returns the path of a file that has been deleted or replaced since it was opened. Writes to it still succeed. */
  findUnlinked(): string | undefined {
    return this.#inodes.keys().find((path) => inodeOf(path) !== this.#inodes.get(path));
  }

  /** Opens the event table and its per-node index, creating them if needed. */
  tables(): Tables {
    const events = this.root.openDB<Buffer, number>({ name: 'events', encoding: 'binary' });
    const timelines = this.root.openDB<Buffer, TimelineKey>({ name: 'timelines', encoding: 'binary' });
    return { root: this.root, events, timelines };
  }

  /** The used part of the file, and the number of its last transaction. */
  get extent(): Extent & { readonly transaction: number } {
    const { pageSize, lastPageNumber, lastTxnId } = this.root.getStats() as {
      readonly pageSize: number;
      readonly lastPageNumber: number;
      readonly lastTxnId: number;
    };
    return { lastPage: lastPageNumber, pageBytes: pageSize, transaction: lastTxnId };
  }

  /** True if nothing has been written to the file. */
  get isEmpty(): boolean {
    return this.root.getKeysCount() === 0;
  }

  /**
   * Returns true if another live process has the file open. Registers this process as a reader first, so that of two
   * concurrent callers at least one detects the other.
   *
   * This uses LMDB's reader table, whose locks the operating system releases when a process dies.
   */
  isOpenElsewhere(): boolean {
    this.root.get('origin');
    return readersOf(this.root) > 1;
  }

  /** Returns undefined if the origin is missing or damaged. */
  readOrigin(): LogOrigin | undefined {
    const value = this.root.get('origin');
    if (value === undefined) return undefined;
    return parseCheckedJson(value.toString()) as LogOrigin | undefined;
  }

  async writeOrigin(origin: LogOrigin): Promise<void> {
    await committed(this.root.batch(() => this.root.put('origin', Buffer.from(toCheckedJson(origin)))));
  }

  async close(): Promise<void> {
    await this.root.close();
  }
}

/**
 * Resolves when LMDB has committed a batch.
 *
 * @throws the underlying error, which LMDB delivers through the `commitError` promise
 */
export async function committed(batch: Promise<boolean>): Promise<void> {
  try {
    await batch;
  } catch (error) {
    if (error instanceof Error && 'commitError' in error) await error.commitError;
    throw error;
  }
}

function inodeOf(path: string): bigint | undefined {
  return statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;
}

/** Counts the file's readers in all live processes, including this one. */
function readersOf(root: RootDatabase<Buffer, string>): number {
  root.readerCheck();
  return root
    .readerList()
    .split('\n')
    .filter((line) => /^\s*\d/.test(line)).length;
}
