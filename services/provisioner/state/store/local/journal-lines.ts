// The lines of a journal. Each is a CRC-32 in hex, a space and a JSON entry.
//
// A journal's *position* is its number of lines, plus the `offset` in its first line. A rewrite chooses the offset so
// that the position only ever grows.

import { createReadStream } from 'node:fs';
import { crc32 } from 'node:zlib';
import { errorCode } from '../../../../../shared/errors.ts';
import { LineSplitter } from '../../../../../shared/files/chunks.ts';
import type { FileMark } from './high-water-mark.ts';

const checksumLength = 8;

/** Counts a journal's lines while it is read, and compares its position with its mark. */
export class LineCounter {
  /** The number and the length of the counted lines. A crash or a failed write can leave a torn write after them. */
  lines = 0;
  bytes = 0;
  protected offset = 0;
  protected readonly mark: FileMark;
  #isTorn = false;

  constructor(mark: FileMark) {
    this.mark = mark;
  }

  get position(): number {
    return this.offset + this.lines;
  }

  /** True if the lines that were counted lack acknowledged writes. */
  get isBehind(): boolean {
    return this.position < (this.mark.reached ?? 0);
  }

  /** Counts the next complete line. Returns false instead if a power cut has torn it, or an earlier line. */
  count(line: Buffer): boolean {
    const { wasOpen, reached = Number.POSITIVE_INFINITY } = this.mark;
    const mayBeTorn = wasOpen && this.lines > 0 && this.position >= reached;
    this.#isTorn ||= mayBeTorn && !isIntact(line);
    if (this.#isTorn) return false;
    if (this.lines === 0) this.offset = (parseLine(line) as { offset?: number } | undefined)?.offset ?? 0;
    this.lines += 1;
    this.bytes += line.length + 1;
    return true;
  }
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

export function formatLine(entry: unknown): string {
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
