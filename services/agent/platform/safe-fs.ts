// Provides durable file operations that cannot be redirected by a symbolic link. The agent runs as root, and
// other users may own directories under allowed_paths.

import {
  closeSync,
  constants,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  futimesSync,
  linkSync,
  openSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname } from 'node:path';
import { errorCode, messageOf } from '../../../shared/errors.js';

export interface Attributes {
  readonly mode: number;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
}

/**
 * Opens the parent directory of `path` and calls `action` with an equivalent path that goes through the open
 * descriptor. Replacing a parent with a link then has no effect on the action.
 *
 * @param path absolute, without symbolic links
 * @throws Error if a parent has become a symbolic link; errors from `action`
 */
export function withPinnedParent<T>(path: string, action: (pinned: string) => T): T {
  const directory = dirname(path);
  return withOpenFile(directory, constants.O_RDONLY | constants.O_DIRECTORY, (descriptor) => {
    const pinned = `/proc/self/fd/${descriptor}`;
    if (readlinkSync(pinned) !== directory)
      throw new Error(`${directory} has been replaced by a symbolic link`);
    try {
      return action(`${pinned}/${basename(path)}`);
    } catch (error) {
      if (error instanceof Error) error.message = messageOf(error).replaceAll(`${pinned}/`, `${directory}/`);
      throw error;
    }
  });
}

/** Creates a file that must not exist yet, and syncs its content. It is private until it has its owner. */
export function createFile(
  path: string,
  content: string | Buffer,
  attributes: Attributes,
  modified?: Date,
): void {
  const { mode, uid, gid } = attributes;
  withOpenFile(path, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL, (descriptor) => {
    writeFileSync(descriptor, content);
    // chown clears the setuid and setgid bits, so it comes before chmod.
    if (uid !== undefined || gid !== undefined) fchownSync(descriptor, uid ?? -1, gid ?? -1);
    fchmodSync(descriptor, mode);
    if (modified !== undefined) futimesSync(descriptor, modified, modified);
    fsyncSync(descriptor);
  });
}

/** Replaces a private file of the agent atomically and durably. */
export function replaceFile(path: string, content: string): void {
  rmSync(`${path}.new`, { force: true });
  createFile(`${path}.new`, content, { mode: 0o600 });
  renameSync(`${path}.new`, path);
  syncDirectory(dirname(path));
}

/**
 * Makes `copy` a duplicate of the regular file `original`. A hard link is preferred, because it needs no space
 * and keeps ACLs and extended attributes.
 */
export function duplicateFile(original: string, copy: string): void {
  rmSync(copy, { force: true });
  try {
    linkSync(original, copy);
  } catch {
    withOpenFile(original, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK, (descriptor) => {
      const stats = fstatSync(descriptor);
      if (!stats.isFile()) throw new Error(`${original} is not a regular file`);
      const owner = process.geteuid?.() === 0 ? { uid: stats.uid, gid: stats.gid } : {};
      createFile(copy, readFileSync(descriptor), { mode: stats.mode & 0o7777, ...owner }, stats.mtime);
    });
  }
}

/** Sets the mode of a directory, without following a symbolic link in its place. */
export function setDirectoryMode(path: string, mode: number): void {
  const flags = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;
  // A setgid bit that was inherited from the parent is kept.
  withOpenFile(path, flags, (descriptor) =>
    fchmodSync(descriptor, mode | (fstatSync(descriptor).mode & 0o2000)),
  );
}

/** Makes the names in a directory durable. */
export function syncDirectory(path: string): void {
  try {
    withOpenFile(path, constants.O_RDONLY | constants.O_DIRECTORY, fsyncSync);
  } catch (error) {
    // Some network and FUSE file systems cannot sync a directory.
    if (errorCode(error) !== 'EINVAL' && errorCode(error) !== 'ENOTSUP') throw error;
  }
}

function withOpenFile<T>(path: string, flags: number, action: (descriptor: number) => T): T {
  const descriptor = openSync(path, flags, 0o600);
  try {
    return action(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
