// Disk utilities for the event log: a write probe, creation of LMDB's lock file, and human-readable write errors.

import { appendFile, mkdir, open, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../../../../shared/errors.ts';
import { errnoOf } from './errno.ts';

const probeFileName = 'trial';
const lockName = 'lock.mdb';
/** LMDB's lock file needs 8,272 bytes for the default number of readers. */
const lockBytes = 12 * 1024;

/** Write failures by errno. */
const failures = new Map<number | undefined, 'full' | 'quota' | 'read-only' | 'fails'>([
  [28, 'full'],
  [122, 'quota'],
  [30, 'read-only'],
  [5, 'fails'],
]);

/**
 * Writes and removes a temporary file of the given size. This is the only way to detect an exhausted quota or a
 * failing disk in advance.
 *
 * @throws the file system's error
 */
export async function tryToWrite(folder: string, bytes: number): Promise<void> {
  const path = join(folder, probeFileName);
  try {
    const file = await open(path, 'w');
    try {
      await file.writeFile(Buffer.alloc(bytes));
      await file.datasync();
    } finally {
      await file.close();
    }
  } finally {
    await rm(path, { force: true }).catch(() => {});
  }
}

/**
 * Creates the folder and preallocates LMDB's lock file. LMDB would create a sparse file, and the process would crash
 * with SIGBUS on a full disk.
 *
 * @throws the file system's error
 */
export async function makeLockFile(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true });
  await rm(join(folder, probeFileName), { force: true }).catch(() => {});
  const path = join(folder, lockName);
  const size = await stat(path).then(
    (found) => found.size,
    () => 0,
  );
  // Appending is safe if another process creates the file concurrently: a longer file only allows more readers.
  if (size < lockBytes) await appendFile(path, Buffer.alloc(lockBytes - size), { flush: true });
}

/** Returns true if the error means that the disk is full or the quota is exhausted. */
export function isFull(error: unknown): boolean {
  const why = failureOf(error);
  return why === 'full' || why === 'quota';
}

/** Returns a human-readable description of a failed write. */
export function describeWriteError(folder: string, error: unknown): string {
  switch (failureOf(error)) {
    case 'full':
      return `no space is left on the disk of ${folder}`;
    case 'quota':
      return `the quota on the disk of ${folder} is used up`;
    case 'read-only':
      return `the disk of ${folder} is mounted read-only`;
    case 'fails':
      return `the disk of ${folder} reports an I/O error`;
    case undefined:
      return `${folder} cannot be written: ${messageOf(error)}`;
  }
}

function failureOf(error: unknown) {
  return failures.get(errnoOf(error));
}
