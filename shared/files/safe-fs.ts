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
  rmSync,
  type Stats,
  writeFileSync,
} from 'node:fs';
import { basename, dirname } from 'node:path';
import { errorCode, isError, messageOf } from '../errors.ts';
import { copyMetadata, haveAcls, withoutGroupAccess } from './metadata.ts';

export interface Attributes {
  readonly mode?: number | undefined;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
}

export type Warn = (problem: string) => void;

const createFlags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL;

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
      if (isError(error)) error.message = messageOf(error).replaceAll(`${pinned}/`, `${directory}/`);
      throw error;
    }
  });
}

/**
 * Creates a file that must not exist yet, and syncs its content. It is private until it has its owner.
 *
 * @param finish sets the permissions; by default it applies the mode
 */
export function createFile(
  path: string,
  content: string | Buffer,
  { mode = 0o600, uid, gid }: Attributes,
  finish = (descriptor: number): void => fchmodSync(descriptor, mode),
): void {
  withOpenFile(path, createFlags, (descriptor) => {
    writeFileSync(descriptor, content);
    // chown clears the setuid and setgid bits, so it comes before chmod.
    if (uid !== undefined || gid !== undefined) fchownSync(descriptor, uid ?? -1, gid ?? -1);
    finish(descriptor);
    fsyncSync(descriptor);
  });
}

/**
 * Creates the file that will replace the open file `original`. It gets the original's ACL, extended attributes and
 * label, and the original's mode, owner and group unless `wanted` sets them. It never gets the original's setuid,
 * setgid and sticky bits or capabilities.
 *
 * @param earlier attributes that the original had before, which are inherited in place of its current ones
 */
export function createSuccessor(
  path: string,
  content: Buffer,
  wanted: Attributes,
  original: number,
  warn: Warn,
  earlier: Attributes = {},
): void {
  const stats = fstatSync(original);
  const kept = assignableOwner(stats);
  const owner = { uid: wanted.uid ?? earlier.uid ?? kept.uid, gid: wanted.gid ?? earlier.gid ?? kept.gid };
  const inherited = earlier.mode ?? stats.mode & 0o777;
  const mode = wanted.mode ?? (owner.gid === undefined ? withoutGroupAccess(inherited) : inherited);
  if (owner.gid === undefined) warn(`the agent's user is not in group ${stats.gid}`);
  // chmod would enable entries that the ACL's mask disables, and would not give a new group its access.
  const grantsMore = (mode & ~inherited & 0o070) !== 0;
  const grantsNewGroup = ((wanted.mode ?? 0) & 0o070) !== 0 && (wanted.gid ?? stats.gid) !== stats.gid;
  if ((grantsMore || grantsNewGroup) && haveAcls(original)[0]) {
    warn('the configuration gives a group new access, so the ACL and the extended attributes were not kept');
    createFile(path, content, { ...owner, mode });
    return;
  }
  const copy = (from: number, to: number) => {
    const { hasSameAcl, problem } = copyMetadata(from, to);
    if (problem !== undefined) warn(problem);
    // chown clears the capabilities, even if it changes nothing.
    fchownSync(to, -1, -1);
    fchmodSync(to, hasSameAcl ? mode : (wanted.mode ?? withoutGroupAccess(mode)));
    futimesSync(to, new Date(), new Date());
  };
  if (mode === (stats.mode & 0o7777)) {
    createFile(path, content, owner, (descriptor) => copy(original, descriptor));
    return;
  }
  // The new content must not have the old mode even briefly, so the mode is changed on an empty template.
  withOpenFile(path, createFlags, (template) => {
    rmSync(path);
    copy(original, template);
    createFile(path, content, owner, (descriptor) => copy(template, descriptor));
  });
}

/** Returns the file's owner and group, each only if this process may give a file to it. */
export function assignableOwner({ uid, gid }: Stats): Attributes {
  if (process.geteuid?.() === 0) return { uid, gid };
  return process.getgroups?.().includes(gid) ? { gid } : {};
}

/** Opens a file for reading without following a symbolic link. @throws Error if it is not a regular file */
export function withRegularFile<T>(path: string, action: (descriptor: number, stats: Stats) => T): T {
  return withOpenFile(
    path,
    constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
    (descriptor) => {
      const stats = fstatSync(descriptor);
      if (!stats.isFile()) throw new Error(`${path} is not a regular file`);
      return action(descriptor, stats);
    },
  );
}

/**
 * Makes `copy` a duplicate of the regular file `original`. A hard link is preferred, because it needs no space
 * and keeps all metadata.
 */
export function duplicateFile(original: string, copy: string, warn: Warn): void {
  rmSync(copy, { force: true });
  try {
    linkSync(original, copy);
  } catch {
    withRegularFile(original, (source, stats) => {
      const owner = assignableOwner(stats);
      createFile(copy, readFileSync(source), owner, (descriptor) => {
        const { hasSameAcl, problem } = copyMetadata(source, descriptor);
        if (problem !== undefined) warn(problem);
        if (hasSameAcl && owner.gid !== undefined) {
          fchmodSync(descriptor, stats.mode & 0o7777);
        } else {
          fchmodSync(descriptor, withoutGroupAccess(stats.mode & 0o7777));
          futimesSync(descriptor, stats.atime, stats.mtime);
        }
      });
    });
  }
}

/** Sets the given attributes of a directory if they differ, without following a symbolic link in its place. */
export function setDirectoryAttributes(path: string, { mode, uid, gid }: Attributes): void {
  withOpenFile(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW, (descriptor) => {
    const stats = fstatSync(descriptor);
    if ((uid ?? stats.uid) !== stats.uid || (gid ?? stats.gid) !== stats.gid) {
      fchownSync(descriptor, uid ?? -1, gid ?? -1);
    }
    if (mode !== undefined && mode !== (stats.mode & 0o7777)) fchmodSync(descriptor, mode);
  });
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
