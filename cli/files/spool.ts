// A temporary file without a name, which the system removes however the process ends. Its content is encrypted with a key
// that is only in memory, because NFS and FUSE give an unlinked file a hidden name, and a disk keeps freed blocks.

import { createCipheriv, createDecipheriv, createHash, randomBytes, randomUUID } from 'node:crypto';
import { appendFileSync, closeSync, ftruncateSync, openSync, readSync, unlinkSync } from 'node:fs';
import type { Chunks } from './streams.ts';

/** A range of a spool. */
export interface Spooled {
  readonly size: number;
  readonly sha256: string;
  read(): Chunks;
}

const algorithm = 'aes-256-ctr';
const chunkBytes = 512 << 10;

/** Its I/O is synchronous, because the thread pool's latency would dominate for many small parts. */
export class Spool {
  readonly #descriptor: number;
  readonly #key = randomBytes(32);
  #isOpen = true;
  #size = 0;
  #partStart = 0;
  /** Includes discarded parts, so that no two share a key stream. */
  #partNumber = 0;
  #hash = createHash('sha256');
  #cipher = createCipheriv(algorithm, this.#key, counterOf(this.#partNumber));

  private constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  /** @param prefix the start of the path that the file has while it is still empty */
  static async use<T>(prefix: string, work: (spool: Spool) => Promise<T>): Promise<T> {
    const path = prefix + randomUUID();
    const spool = new Spool(openSync(path, 'ax+', 0o600));
    try {
      unlinkSync(path);
      return await work(spool);
    } finally {
      spool.#isOpen = false;
      closeSync(spool.#descriptor);
    }
  }

  /** The size of the current part. */
  get partBytes(): number {
    return this.#size - this.#partStart;
  }

  /** Adds to the current part. */
  append(bytes: Buffer): void {
    this.#hash.update(bytes);
    this.#size += bytes.length;
    appendFileSync(this.#descriptor, this.#cipher.update(bytes));
  }

  /** Returns the current part, and starts the next one. */
  endPart(): Spooled {
    const start = this.#partStart;
    const size = this.partBytes;
    const partNumber = this.#partNumber;
    const sha256 = this.#hash.digest('hex');
    this.#startPart();
    return { size, sha256, read: () => this.#read(partNumber, start, size) };
  }

  /** Empties the current part. */
  discardPart(): void {
    this.#size = this.#partStart;
    this.#startPart();
    ftruncateSync(this.#descriptor, this.#size);
  }

  /** Stores a stream as one part. */
  async add(chunks: Chunks | readonly Buffer[]): Promise<Spooled> {
    for await (const chunk of chunks) this.append(chunk);
    return this.endPart();
  }

  #startPart(): void {
    this.#partStart = this.#size;
    this.#partNumber += 1;
    this.#hash = createHash('sha256');
    this.#cipher = createCipheriv(algorithm, this.#key, counterOf(this.#partNumber));
  }

  async *#read(partNumber: number, start: number, size: number): Chunks {
    const decipher = createDecipheriv(algorithm, this.#key, counterOf(partNumber));
    for (let done = 0; done < size;) {
      // A stream can read ahead after its reader has stopped, when the descriptor may belong to another file.
      if (!this.#isOpen) throw new Error('the temporary file is closed');
      const buffer = Buffer.allocUnsafe(Math.min(chunkBytes, size - done));
      const length = readSync(this.#descriptor, buffer, 0, buffer.length, start + done);
      if (length === 0) throw new Error('the temporary file is truncated');
      done += length;
      yield decipher.update(buffer.subarray(0, length));
    }
  }
}

/** Returns a part's first counter block. The cipher counts in the bytes after the part's number. */
function counterOf(partNumber: number): Buffer {
  const block = Buffer.alloc(16);
  block.writeUInt32BE(partNumber);
  return block;
}
