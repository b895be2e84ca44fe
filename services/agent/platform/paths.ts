// Resolves and compares paths on the real file system, including paths that do not exist yet.

import { accessSync, constants, lstatSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { errorCode, messageOf } from '../../../shared/errors.js';

/** Returns true if `path` is `directory` or is below it. Both must be absolute and normalised. */
export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(directory === '/' ? '/' : `${directory}/`);
}

/**
 * Resolves the symbolic links in an absolute path. Components that do not exist are kept as they are.
 *
 * @throws Error if the path leads through a dangling link, a link loop or a regular file
 */
export function canonicalPath(path: string): string {
  try {
    return realpathSync.native(path);
  } catch (error) {
    if (errorCode(error) === 'ENOTDIR') throw new Error(`a parent of ${path} is not a directory`);
    if (errorCode(error) !== 'ENOENT') throw error;
  }
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) {
    throw new Error(`${path} is a symbolic link whose target does not exist`);
  }
  return join(canonicalPath(dirname(path)), basename(path));
}

/** Returns the directories on the way to `directory`, including itself, that do not exist. Parents come first. */
export function missingDirectories(directory: string): string[] {
  if (lstatSync(directory, { throwIfNoEntry: false }) !== undefined) return [];
  return [...missingDirectories(dirname(directory)), directory];
}

/** Returns `directory` if it exists, and otherwise its nearest ancestor that does. */
export function nearestExisting(directory: string): string {
  const [firstMissing] = missingDirectories(directory);
  return firstMissing === undefined ? directory : dirname(firstMissing);
}

/** Returns why this process cannot create files in the directory, or undefined if it can. */
export function findDirectoryProblem(directory: string): string | undefined {
  let existing = directory;
  try {
    existing = nearestExisting(canonicalPath(directory));
    if (!statSync(existing).isDirectory()) return `${existing} is not a directory`;
    accessSync(existing, constants.R_OK | constants.W_OK | constants.X_OK);
    return undefined;
  } catch (error) {
    if (errorCode(error) === 'EACCES') return `the agent's user may not write to ${existing}`;
    if (errorCode(error) === 'EROFS') return `${existing} is on a read-only file system`;
    return messageOf(error);
  }
}
