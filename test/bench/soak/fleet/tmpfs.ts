// Finds an in-memory file system, so that the nodes' simulated disks cause no disk I/O.

import { accessSync, constants } from 'node:fs';

const sharedMemory = '/dev/shm';

/** Returns a writable tmpfs directory, or undefined if the system has none. */
export function tmpfsDirectory(): string | undefined {
  try {
    accessSync(sharedMemory, constants.W_OK);
    return sharedMemory;
  } catch {
    return undefined;
  }
}
