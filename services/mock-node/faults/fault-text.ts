// Reads the fault file. Accepts only a small regular file, so that a pipe, a device or a huge file cannot
// block the process or exhaust its memory.

import { constants } from 'node:fs';
import { open } from 'node:fs/promises';

/** Enough for one line per node of a swarm. */
const maxBytes = 1 << 20;

/** @throws Error if the file is unreadable, too large, or not a regular file */
export async function readFaultText(path: string): Promise<string> {
  // Without O_NONBLOCK, opening a FIFO that has no writer would block, and would keep the process from
  // exiting.
  const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const stats = await file.stat();
    if (!stats.isFile()) throw new Error('not a regular file');
    if (stats.size > maxBytes)
      throw new Error(`its size of ${stats.size} bytes exceeds the limit of ${maxBytes}`);
    return await file.readFile('utf8');
  } finally {
    await file.close();
  }
}
