// The file system operations that the node store uses. They are fine-grained so that tests can simulate a
// crash at each step.

import fs from 'node:fs';
import { isMissing } from './missing.ts';

/** A file that has not been written yet. */
export interface FileContent {
  /** Absolute, or relative to the node's directory. */
  readonly path: string;
  readonly content: string | Buffer;
  /** An undefined mode, owner or group is decided at installation, from the existing file if there is one. */
  readonly mode: number | undefined;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
  /** True if a helper's file keeps an existing mode with which others cannot read it. */
  readonly staysPrivate?: boolean | undefined;
}

/** A directory that a configuration declares. */
export type DirectoryPlan = Omit<FileContent, 'content' | 'staysPrivate'>;

export interface Files {
  /** Returns the content, or undefined if the file does not exist. */
  read(path: string): Promise<Buffer | undefined>;
  /** Returns the names in a folder, unordered. Returns an empty list if the folder does not exist. */
  list(path: string): Promise<string[]>;
  /** Returns the permission bits of a file or folder, or undefined if it does not exist. */
  mode(path: string): Promise<number | undefined>;
  /** Creates a folder and any missing parents. */
  makeDirectory(path: string): Promise<void>;
  /** Creates or overwrites a file. Syncs its content, but not its directory entry. */
  write(path: string, content: string | Buffer, mode: number): Promise<void>;
  /** Renames a file atomically, replacing any existing target. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file, or a folder recursively. Does nothing if the path does not exist. */
  remove(path: string): Promise<void>;
  /** Syncs a folder's directory entries. */
  sync(directory: string): Promise<void>;
}

/** The real file system. */
export const diskFiles: Files = {
  read: (path) =>
    new Promise((resolve, reject) => {
      fs.readFile(path, (error, content) => {
        if (error === null) resolve(content);
        else if (isMissing(error)) resolve(undefined);
        else reject(error);
      });
    }),

  list: (path) =>
    new Promise((resolve, reject) => {
      fs.readdir(path, (error, names) => {
        if (error === null) resolve(names);
        else if (isMissing(error)) resolve([]);
        else reject(error);
      });
    }),

  mode: (path) =>
    new Promise((resolve, reject) => {
      fs.stat(path, (error, stats) => {
        if (error === null) resolve(stats.mode & 0o7777);
        else if (isMissing(error)) resolve(undefined);
        else reject(error);
      });
    }),

  makeDirectory: async (path) => {
    await fromCallback((callback) => fs.mkdir(path, { recursive: true, mode: 0o700 }, callback));
  },

  write: async (path, content, mode) => {
    const descriptor = await open(path, 'w', mode);
    try {
      // The umask may have cleared group and other permissions.
      if ((mode & 0o077) !== 0) await fromCallback((callback) => fs.fchmod(descriptor, mode, callback));
      await fromCallback((callback) => fs.writeFile(descriptor, content, callback));
      await fromCallback((callback) => fs.fsync(descriptor, callback));
    } finally {
      await fromCallback((callback) => fs.close(descriptor, callback));
    }
  },

  rename: (from, to) => fromCallback((callback) => fs.rename(from, to, callback)),

  // The path is usually an empty folder, and rmdir needs far fewer system calls than a recursive removal.
  remove: (path) =>
    fromCallback((callback) => fs.rmdir(path, callback)).catch(() =>
      fromCallback((callback) => fs.rm(path, { recursive: true, force: true }, callback)),
    ),

  sync: async (directory) => {
    const descriptor = await open(directory, 'r');
    try {
      await fromCallback((callback) => fs.fsync(descriptor, callback));
    } finally {
      await fromCallback((callback) => fs.close(descriptor, callback));
    }
  },
};

/**
 * Coalesces concurrent syncs of one folder: all callers that arrive during a sync share the next one.
 *
 * @param shared the folder whose syncs are coalesced
 */
export function coalesceSyncs(files: Files, shared: string): Files {
  let running: Promise<void> | undefined;
  let next: Promise<void> | undefined;
  const start = () => {
    next = undefined;
    running = files.sync(shared).finally(() => {
      running = undefined;
    });
    return running;
  };
  const syncShared = () => {
    if (running === undefined) return start();
    // The running sync may have started before this caller's change.
    next ??= running.then(start, start);
    return next;
  };
  return { ...files, sync: (directory) => (directory === shared ? syncShared() : files.sync(directory)) };
}

// Uses descriptors and callbacks instead of fs/promises, because a swarm writes tens of thousands of files
// and each FileHandle has a finalizer.
function open(path: string, flags: string, mode?: number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.open(path, flags, mode, (error, descriptor) => (error === null ? resolve(descriptor) : reject(error)));
  });
}

function fromCallback(
  start: (callback: (error: NodeJS.ErrnoException | null) => void) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    start((error) => (error === null || error === undefined ? resolve() : reject(error)));
  });
}
