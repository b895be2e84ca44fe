// Simulates a power cut in a data_dir, by observing which files and folder entries have been synced.
//
// Each file, and the folder's listing, has the version of its last completed sync and all versions that were seen since.
// After a cut, each name is that of any of the listings, each sector is that of any of the file's versions, and a file
// ends anywhere between its shortest and its longest version. A sector that a version lacks reads as zeros. For example,
// an append that is being synced can be missing, cut short or have holes.
//
// LMDB syncs in native code and commits atomically, so its file stays as it is at the moment of the cut.

import {
  closeSync,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { vi } from 'vitest';
import type { Random } from '../../shared/async/random.ts';
import { errorCode } from '../../shared/errors.ts';
import { between, oneOf } from './seeded-random.ts';

/** The contents of the files, by their paths in data_dir. */
export type DiskImage = ReadonlyMap<string, Buffer>;

interface Inode {
  /** Keeps a replaced file readable, and its inode number from being reused. */
  readonly fd: number;
  /** The first version is durable. */
  readonly versions: Buffer[];
}

const logFile = 'events/data.mdb';

export class VolatileDisk implements Disposable {
  /** Called before and after each sync, with the file's name, or "." for the folder. */
  onSync: (name: string | undefined) => void = () => {};
  readonly #folder: string;
  readonly #random: Random;
  readonly #inodes = new Map<number, Inode>();
  /** The first listing is durable. */
  readonly #listings: Map<string, Inode>[] = [];
  readonly #cleanup = new DisposableStack();

  private constructor(folder: string, random: Random) {
    this.#folder = folder;
    this.#random = random;
    this.#sample();
    for (const { versions } of this.#inodes.values()) keepFrom(versions, versions.at(-1));
  }

  /** Observes the syncs of this process until it is disposed. The files that exist now count as durable. */
  static async observe(folder: string, random: Random): Promise<VolatileDisk> {
    const disk = new VolatileDisk(folder, random);
    await using handle = await open(folder);
    const prototype: FileHandle = Object.getPrototypeOf(handle);
    for (const method of ['sync', 'datasync'] as const) {
      const original = prototype[method];
      const spy = vi.spyOn(prototype, method).mockImplementation(function (this: FileHandle) {
        return disk.#sync(this.fd, () => original.call(this));
      });
      disk.#cleanup.defer(() => spy.mockRestore());
    }
    return disk;
  }

  /** Returns one of the states that a power cut at this moment could leave. */
  cut(): DiskImage {
    this.#sample();
    const image = new Map<string, Buffer>([[logFile, readFileSync(join(this.#folder, logFile))]]);
    for (const name of new Set(this.#listings.flatMap((listing) => [...listing.keys()]))) {
      const inode = this.#survivor(this.#listings).get(name);
      if (inode !== undefined) image.set(name, this.#tear(inode.versions));
    }
    return image;
  }

  [Symbol.dispose](): void {
    this.#cleanup.dispose();
  }

  /** A sync covers only what was written before it began, and only once it has returned. */
  async #sync(fd: number, sync: () => Promise<void>): Promise<void> {
    const listing = this.#sample();
    const { ino } = fstatSync(fd);
    const isFolder = ino === statSync(this.#folder).ino;
    const inode = this.#inodes.get(ino);
    const version = inode?.versions.at(-1);
    const name = isFolder ? '.' : listing.keys().find((each) => listing.get(each) === inode);
    this.onSync(name);
    await sync();
    if (this.#cleanup.disposed) return;
    if (isFolder) keepFrom(this.#listings, listing);
    if (inode !== undefined) keepFrom(inode.versions, version);
    this.onSync(name);
  }

  /** Adds the current listing and the current version of each file, and returns the listing. */
  #sample(): Map<string, Inode> {
    const listing = new Map<string, Inode>();
    for (const name of filesIn(this.#folder)) {
      const inode = this.#open(name);
      if (inode !== undefined) listing.set(name, inode);
    }
    for (const { fd, versions } of listing.values()) {
      const buffer = Buffer.allocUnsafe(fstatSync(fd).size);
      const content = buffer.subarray(0, readSync(fd, buffer, { position: 0 }));
      if (!versions.at(-1)?.equals(content)) versions.push(content);
    }
    this.#listings.push(listing);
    return listing;
  }

  /** Returns undefined if the file has just been renamed or removed. */
  #open(name: string): Inode | undefined {
    let fd: number;
    try {
      fd = openSync(join(this.#folder, name), 'r');
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return undefined;
      throw error;
    }
    const inode = this.#inodes.getOrInsert(fstatSync(fd).ino, { fd, versions: [Buffer.alloc(0)] });
    if (inode.fd === fd) this.#cleanup.defer(() => closeSync(fd));
    else closeSync(fd);
    return inode;
  }

  #tear(versions: readonly Buffer[]): Buffer {
    const lengths = versions.map(({ length }) => length);
    const anyLength = Math.round(between(this.#random, Math.min(...lengths), Math.max(...lengths)));
    const content = Buffer.alloc(this.#random() < 0.3 ? anyLength : this.#survivor(lengths));
    const sectorBytes = oneOf(this.#random, [512, 4_096]);
    for (let start = 0; start < content.length; start += sectorBytes)
      content.set(
        this.#survivor(versions).subarray(start, Math.min(start + sectorBytes, content.length)),
        start,
      );
    return content;
  }

  /** Prefers the durable and the newest version, because their combinations differ the most. */
  #survivor<Version>(versions: readonly Version[]): Version {
    const index = oneOf(this.#random, [0, -1, -1, Math.floor(this.#random() * versions.length)]);
    return versions.at(index) as Version;
  }
}

/** Replaces the files of a closed data_dir. It keeps the log's folder, because a new one would count as a restore. */
export function putBack(folder: string, image: DiskImage): void {
  for (const name of filesIn(folder)) rmSync(join(folder, name));
  for (const [path, content] of image) writeFileSync(join(folder, path), content);
}

function filesIn(folder: string): string[] {
  return readdirSync(folder).filter((name) => name !== dirname(logFile));
}

/** Drops the versions before a durable one, unless an overlapping sync has already done so. */
function keepFrom<Version>(versions: Version[], durable: Version | undefined): void {
  versions.splice(0, versions.indexOf(durable as Version));
}
