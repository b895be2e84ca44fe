// Reads the fault file. Accepts only a small regular file, so that a pipe, a device or a huge file cannot
// block the process or exhaust its memory.

import { readTextFileAsync } from '../../../shared/files/text-file.ts';

/** Enough for one line per node of a swarm. */
const maxBytes = 1 << 20;

/** @throws Error if the file is unreadable, too large, or not a regular file */
export function readFaultText(path: string): Promise<string> {
  return readTextFileAsync(path, maxBytes, { regularOnly: true });
}
