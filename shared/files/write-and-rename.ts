// Replaces a file so that a crash leaves either the old content or the new one.

import { rename, writeFile } from 'node:fs/promises';

/** Writes and syncs `PATH.new`, then renames it. Does not sync the folder. Calls for one path must not overlap. */
export async function writeAndRename(path: string, content: string, mode = 0o666): Promise<void> {
  const staged = `${path}.new`;
  await writeFile(staged, content, { mode, flush: true });
  await rename(staged, path);
}
