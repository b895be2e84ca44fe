// Resolves paths on the real file system, including paths that do not exist yet.

import { accessSync, constants, lstatSync, readlinkSync, type Stats, statSync } from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { assertWritableFolder } from '../../../shared/files/writable.ts';

/** The kernel's limit. */
const maxLinks = 40;

/**
 * Resolves the symbolic links in an absolute path. Components that do not exist are kept as they are.
 *
 * @throws Error if the path leads through a dangling link, a link loop, or a link that belongs to
 *   neither root nor the agent's user. Another user could redirect a write with such a link.
 */
export function canonicalPath(path: string, onLink?: (link: string, target: string) => void): string {
  let links = 0;
  const resolveIn = (start: string, text: string): string =>
    text.split('/').reduce(
      (parent, name) => {
        const next = join(parent, name);
        const stats = lstatIfExists(next);
        if (!stats?.isSymbolicLink()) return next;
        if (stats.uid !== 0 && stats.uid !== process.geteuid?.()) {
          throw new Error(
            `${next} is a symbolic link that belongs to user ${stats.uid}, not to root or the agent`,
          );
        }
        if (++links > maxLinks) throw new Error(`${path} leads through too many symbolic links`);
        const target = resolveIn(parent, readlinkSync(next));
        if (lstatIfExists(target) === undefined)
          throw new Error(`${next} is a symbolic link whose target does not exist`);
        onLink?.(next, target);
        return target;
      },
      isAbsolute(text) ? '/' : start,
    );
  return resolveIn('/', path);
}

/** Returns the symbolic links that the agent would follow in the absolute paths. */
export function linksIn(paths: readonly string[]): { path: string; target: string }[] {
  const links = new Map<string, string>();
  for (const path of paths) {
    try {
      canonicalPath(path, (link, target) => links.set(link, target));
    } catch {
      // The agent does not write through this path.
    }
  }
  return [...links].map(([path, target]) => ({ path, target }));
}

/** Returns undefined if the path does not exist, which includes a path below a regular file. */
export function lstatIfExists(path: string): Stats | undefined {
  try {
    return lstatSync(path);
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return undefined;
    throw error;
  }
}

/** Returns the directories on the way to `directory`, including itself, that do not exist. Parents come first. */
export function missingDirectories(directory: string): string[] {
  if (lstatIfExists(directory) !== undefined) return [];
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
    assertWritableFolder(existing);
    return undefined;
  } catch (error) {
    if (errorCode(error) === 'EACCES') return `the agent's user may not write to ${existing}`;
    if (errorCode(error) === 'EROFS') return `${existing} is on a read-only file system`;
    return messageOf(error);
  }
}
