// Inspects, batches and decompresses streams of bytes.

import { pipeline } from 'node:stream';
import { createGunzip, type Gunzip } from 'node:zlib';

export type Chunks = AsyncIterable<Buffer>;

/** Returns a stream's first `length` bytes, or all of a shorter one, and the whole stream. The caller closes the source. */
export async function peek(source: Chunks, length: number): Promise<{ start: Buffer; chunks: Chunks }> {
  const iterator = source[Symbol.asyncIterator]();
  let read = Buffer.alloc(0);
  while (read.length < length) {
    const next = await iterator.next();
    if (next.done) break;
    read = Buffer.concat([read, next.value]);
  }
  async function* replay(): Chunks {
    yield read;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  return { start: read.subarray(0, length), chunks: replay() };
}

export function isGzip(start: Buffer): boolean {
  return start[0] === 0x1f && start[1] === 0x8b;
}

/** Recognises the ustar, GNU and pax formats. */
export function isTar(start: Buffer): boolean {
  return start.toString('latin1', 257, 262) === 'ustar';
}

/** The reader of the result also receives the source's errors. */
export function gunzip(source: Chunks): Gunzip {
  return pipeline(source, createGunzip({ chunkSize: 1 << 20 }), () => {});
}

/** Joins small chunks until they have `minBytes`, for a reader with a high cost for each chunk. */
export async function* batched(source: Chunks, minBytes: number): Chunks {
  let batch: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of source) {
    batch.push(chunk);
    bytes += chunk.length;
    if (bytes < minBytes) continue;
    yield Buffer.concat(batch);
    batch = [];
    bytes = 0;
  }
  if (bytes > 0) yield Buffer.concat(batch);
}

/** Passes a stream on, and reports the bytes that its reader has taken. */
export async function* metered(source: Chunks, report: (bytes: number) => void): Chunks {
  let bytes = 0;
  for await (const chunk of source) {
    yield chunk;
    bytes += chunk.length;
    report(bytes);
  }
}
