// Replaces a file atomically, so that a reader or a crash sees either the old content or the new one.

import { renameSync, rmSync } from 'node:fs';
import { type FileHandle, mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorCode } from '../errors.ts';
import { createFile, syncDirectory } from './safe-fs.ts';

interface StagingOptions {
  /** The umask applies. */
  readonly mode: number;
  /** The staged file is `PATH.SUFFIX`. With the default, `new`, calls for one path must not overlap. */
  readonly suffix?: string;
}

interface ReplaceOptions extends StagingOptions {
  /** Set it to false to save a sync, if a power cut may bring the old content back. */
  readonly isDurable?: boolean;
  readonly createsFolder?: boolean;
}

/**
 * Creates an empty file beside `path` for `write` to fill. `commit` syncs that file and renames it to `path`, but does not
 * sync the folder. A file that was not committed is removed.
 */
export async function withStagedFile(
  path: string,
  { mode, suffix = 'new' }: StagingOptions,
  write: (file: FileHandle, commit: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const staged = `${path}.${suffix}`;
  const file = await createStaged(staged, mode);
  let isCommitted = false;
  try {
    await write(file, async () => {
      await file.sync();
      await rename(staged, path);
      isCommitted = true;
    });
  } finally {
    // A cleanup error must not hide the result of the write.
    await file.close().catch(() => {});
    if (!isCommitted) await rm(staged, { force: true }).catch(() => {});
  }
}

/** Creates or replaces a file, and syncs it and its folder. */
export async function replaceFile(path: string, content: string, options: ReplaceOptions): Promise<void> {
  if (options.createsFolder) await mkdir(dirname(path), { recursive: true });
  await withStagedFile(path, options, async (file, commit) => {
    await file.writeFile(content);
    await commit();
  });
  if (options.isDurable !== false) await syncFolder(dirname(path));
}

/** The blocking form of {@link replaceFile}, for the agent's state. It is durable, and sets mode 0600. */
export function replaceFileSync(path: string, content: string): void {
  const staged = `${path}.new`;
  rmSync(staged, { force: true });
  createFile(staged, content, { mode: 0o600 });
  renameSync(staged, path);
  syncDirectory(dirname(path));
}

/** Makes renames and removals in a folder durable. A missing folder is ignored. */
export async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, 'r').catch((error: unknown) => {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  });
  try {
    await folder?.sync();
  } finally {
    await folder?.close();
  }
}

/** Never reuses a file that a crash has left, because it may have another mode or be a link. */
async function createStaged(path: string, mode: number): Promise<FileHandle> {
  try {
    return await open(path, 'wx', mode);
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
    await rm(path);
    return open(path, 'wx', mode);
  }
}
