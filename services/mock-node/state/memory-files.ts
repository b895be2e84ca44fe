// File operations where the file system is in memory. Nothing waits there, so each is done on the spot: to hand it to
// another thread costs more than the operation.

import fs from 'node:fs';
import type { Files } from './files.js';
import { isMissing } from './missing.js';

/** TMPFS_MAGIC of statfs(2). */
const tmpfs = 0x01021994;

/** @throws errors of the file system */
export function isInMemory(directory: string): boolean {
  return fs.statfsSync(directory).type === tmpfs;
}

export const memoryFiles: Files = {
  read: async (path) => (modeOf(path) === undefined ? undefined : fs.readFileSync(path)),
  list: async (path) => (modeOf(path) === undefined ? [] : fs.readdirSync(path)),
  mode: async (path) => modeOf(path),
  makeDirectory: async (path) => void fs.mkdirSync(path, { recursive: true, mode: 0o700 }),
  write: async (path, content, mode) => {
    fs.writeFileSync(path, content, { mode });
    // The process's umask may have taken away what others are to have.
    if ((mode & 0o077) !== 0) fs.chmodSync(path, mode);
  },
  rename: async (from, to) => fs.renameSync(from, to),
  remove: async (path) => {
    if (modeOf(path) !== undefined) fs.rmSync(path, { recursive: true });
  },
  sync: async () => {},
};

function modeOf(path: string): number | undefined {
  try {
    const stats = fs.statSync(path, { throwIfNoEntry: false });
    return stats && stats.mode & 0o7777;
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}
