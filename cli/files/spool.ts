// A temporary file without a name, which the system removes however the process ends.

import { createHash, randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { readRange } from '../../shared/files/chunks.js';
import type { Chunks } from './streams.js';

/** A range of a spool. */
export interface Spooled {
  readonly size: number;
  readonly sha256: string;
  read(): Chunks;
}

export class Spool {
  readonly #file: FileHandle;
  #size = 0;
  #partStart = 0;
  #hash = createHash('sha256');

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  /** @param prefix the start of the path that the file has while it is still empty */
  static async use<T>(prefix: string, work: (spool: Spool) => Promise<T>): Promise<T> {
    const path = prefix + randomUUID();
    const file = await open(path, 'ax+', 0o600);
    try {
      await unlink(path);
      return await work(new Spool(file));
    } finally {
      await file.close();
    }
  }

  /** The size of the current part. */
  get partBytes(): number {
    return this.#size - this.#partStart;
  }

  /** Adds to the current part. Calls must not overlap. */
  async append(bytes: Buffer): Promise<void> {
    this.#hash.update(bytes);
    this.#size += bytes.length;
    await this.#file.appendFile(bytes);
  }

  /** Returns the current part, and starts the next one. */
  endPart(): Spooled {
    const start = this.#partStart;
    const size = this.partBytes;
    const sha256 = this.#hash.digest('hex');
    this.#partStart = this.#size;
    this.#hash = createHash('sha256');
    return { size, sha256, read: () => readRange(this.#file, start, size) };
  }

  /** Empties the current part. */
  async discardPart(): Promise<void> {
    this.#size = this.#partStart;
    this.#hash = createHash('sha256');
    await this.#file.truncate(this.#size);
  }

  /** Stores a stream as one part. */
  async add(chunks: Chunks): Promise<Spooled> {
    for await (const chunk of chunks) await this.append(chunk);
    return this.endPart();
  }
}
