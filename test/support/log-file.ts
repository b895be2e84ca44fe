// Measures the used part of an event log file, which is preallocated.

import { readFileSync } from 'node:fs';

const pageBytes = 4096;

/** Returns the file's length without its trailing zero pages. */
export function usedBytes(path: string): number {
  const bytes = readFileSync(path);
  let end = bytes.length;
  while (end > 0 && bytes.subarray(end - pageBytes, end).every((byte) => byte === 0)) end -= pageBytes;
  return end;
}
