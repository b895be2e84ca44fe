// Replaces a file atomically and durably, so that a crash leaves either the old content or the new one.

import { mkdir, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorCode } from '../../../../shared/errors.js';
import { writeAndRename } from '../../../../shared/files/write-and-rename.js';

/** Calls for the same path must not overlap. */
export async function replaceFile(path: string, content: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  await writeAndRename(path, content, 0o644);
  await syncFolder(dirname(path));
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
