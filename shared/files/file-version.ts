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

/** Returns the combined version of the files. It is empty if one is inaccessible, which reading it then reports. */
export async function versionOf(...paths: string[]): Promise<string> {
  const versions = await Promise.all(paths.map(fileVersion)).catch(() => []);
  return versions.join('; ');
}
