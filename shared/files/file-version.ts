// Detects changes to a file from its metadata, without reading it.

import { stat } from 'node:fs/promises';

/**
 * Returns a string that changes whenever the file is written or replaced.
 *
 * @throws a file system error if the file does not exist
 */
export async function fileVersion(path: string): Promise<string> {
  const { dev, ino, size, mtimeNs, ctimeNs } = await stat(path, { bigint: true });
  return [dev, ino, size, mtimeNs, ctimeNs].join(' ');
}
