// Measures the heap memory that a value retains.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
const collect: () => void = runInNewContext('gc');

/** The median of several runs filters out unrelated allocations. */
const runs = 3;

/** Returns the heap bytes retained by the result of `make`. An extra first call warms up the compiler. */
export function heapBytesOf(make: () => unknown): number {
  make();
  const [, median = 0] = Array.from({ length: runs }, () => bytesOf(make)).sort((one, other) => one - other);
  return median;
}

function bytesOf(make: () => unknown): number {
  const before = heapBytes();
  const made = make();
  const bytes = heapBytes() - before;
  return made === undefined ? 0 : bytes;
}

function heapBytes(): number {
  collect();
  collect();
  return process.memoryUsage().heapUsed;
}
