// Reads large files in chunks, and splits chunks into lines.

import type { FileHandle } from 'node:fs/promises';

const chunkBytes = 512 << 10;
const lineFeed = 0x0a;

/** Yields up to `length` bytes from an offset. Unlike a read stream, it never closes the file. */
export async function* readRange(file: FileHandle, offset: number, length: number): AsyncGenerator<Buffer> {
  for (let done = 0; done < length;) {
    const buffer = Buffer.allocUnsafe(Math.min(chunkBytes, length - done));
    const { bytesRead } = await file.read(buffer, 0, buffer.length, offset + done);
    if (bytesRead === 0) return;
    done += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

export class LineSplitter {
  /** The length of the incomplete last line. */
  restBytes = 0;
  #rest: Buffer[] = [];

  /** Returns the lines that the chunk completes, without their line feeds. */
  push(chunk: Buffer): Buffer[] {
    const lines: Buffer[] = [];
    let start = 0;
    for (let end = chunk.indexOf(lineFeed); end >= 0; end = chunk.indexOf(lineFeed, start)) {
      const part = chunk.subarray(start, end);
      lines.push(start === 0 ? Buffer.concat([...this.#rest.splice(0), part]) : part);
      this.restBytes = 0;
      start = end + 1;
    }
    this.#rest.push(chunk.subarray(start));
    this.restBytes += chunk.length - start;
    return lines;
  }
}
