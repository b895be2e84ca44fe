// Writes files atomically and guards against overwriting them by accident.

import { randomUUID } from 'node:crypto';
import { lstat, open, rename, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { CommandError, UsageError } from '../command-error.js';

export interface NewFile {
  readonly path: string;
  readonly text: string;
  /** Selects mode 0600 instead of 0644. */
  readonly isPrivate: boolean;
}

/**
 * Writes a temporary file, syncs it and renames it, so that readers never see a partial file.
 *
 * @param force allows replacing an existing file
 * @throws CommandError if the file exists and `force` is false, or if the write fails
 */
export async function writeAtomically(file: NewFile, force: boolean): Promise<void> {
  const temporary = `${file.path}.${randomUUID()}`;
  let claimed = false;
  try {
    if (!force) await claim(file.path);
    claimed = !force;
    await writeSynced(temporary, file);
    await rename(temporary, file.path);
  } catch (error) {
    if (error instanceof CommandError) throw error;
    // The empty placeholder would block the next attempt and could be mistaken for a key.
    if (claimed) await rm(file.path, { force: true });
    throw new CommandError(`cannot write ${file.path}: ${error instanceof Error ? error.message : error}`, {
      cause: error,
    });
  } finally {
    // A cleanup error must not hide the result of the write.
    await rm(temporary, { force: true }).catch(() => {});
  }
}

/** Creates an empty placeholder exclusively, so that the rename cannot replace another process's file. */
async function claim(path: string): Promise<void> {
  try {
    await (await open(path, 'wx', 0o600)).close();
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
    throw new CommandError(`${path} already exists; use --force to replace it`);
  }
}

/**
 * Keeps a mistyped command from overwriting one of its inputs, such as a key, even with `--force`.
 *
 * @throws UsageError if two of the paths resolve to the same file
 */
export function assertDistinctPaths(paths: readonly (string | undefined)[]): void {
  const seen = new Set<string>();
  for (const path of paths) {
    if (path === undefined || path === '-') continue;
    const full = resolve(path);
    if (seen.has(full)) throw new UsageError(`${path} is named twice: use a different path for each file`);
    seen.add(full);
  }
}

/**
 * Lets a command that writes several files fail before it writes the first.
 *
 * @throws CommandError naming the files that exist
 */
export async function assertNoneExist(paths: readonly string[]): Promise<void> {
  const existing: string[] = [];
  for (const path of paths) if (await exists(path)) existing.push(path);
  if (existing.length === 0) return;
  throw new CommandError(
    `${existing.join(' and ')} already ${existing.length === 1 ? 'exists' : 'exist'}; nothing was changed (use --force to overwrite)`,
  );
}

/** Also true for directories and dangling symlinks. */
async function exists(path: string): Promise<boolean> {
  try {
    await lstat(path);
    return true;
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return false;
    throw error;
  }
}

async function writeSynced(path: string, { text, isPrivate }: NewFile): Promise<void> {
  const mode = isPrivate ? 0o600 : 0o644;
  const handle = await open(path, 'wx', mode);
  try {
    // Sets the mode explicitly, because the umask may have removed the read bits of a public file.
    await handle.chmod(mode);
    await handle.writeFile(text);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined;
}
