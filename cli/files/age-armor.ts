// Decodes the ASCII armor of an age file as a stream. The decoder of age-encryption needs the whole file in memory.

import { LineSplitter } from '../../shared/files/chunks.ts';
import type { Chunks } from './streams.ts';

const beginLine = '-----BEGIN AGE ENCRYPTED FILE-----';
const endLine = '-----END AGE ENCRYPTED FILE-----';
/** age writes 64 characters. */
const maxLineBytes = 1_024;

export function isArmored(start: Buffer): boolean {
  return start.toString().trimStart().startsWith(beginLine);
}

/**
 * Yields the binary file, for a stream that {@link isArmored}.
 *
 * @throws Error if the armor is incomplete or invalid
 */
export async function* removeArmor(source: Chunks): Chunks {
  let hasBegun = false;
  let hasEnded = false;
  for await (const lines of linesOf(source)) {
    let encoded = '';
    for (const line of lines) {
      if (hasEnded) throw new Error('the armor is followed by other data');
      if (!hasBegun) hasBegun = true;
      else if (line === endLine) hasEnded = true;
      else encoded += line;
    }
    const bytes = Buffer.from(encoded, 'base64');
    // The decoder skips invalid characters.
    if (bytes.toString('base64') !== encoded) throw new Error('the armor is not base64');
    yield bytes;
  }
  if (!hasEnded) throw new Error('the armor has no end line');
}

/** Yields the lines that each chunk completes, without blank ones and surrounding white space. */
async function* linesOf(source: Chunks): AsyncIterable<string[]> {
  const splitter = new LineSplitter();
  const split = (chunk: Buffer) =>
    splitter
      .push(chunk)
      .map((line) => line.toString().trim())
      .filter((line) => line !== '');
  for await (const chunk of source) {
    yield split(chunk);
    if (splitter.restBytes > maxLineBytes) throw new Error('a line of the armor is too long');
  }
  yield split(Buffer.from('\n'));
}
