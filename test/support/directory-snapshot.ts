// Records the content of a directory tree, so that tests can compare it before and after an operation.

import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';

/** Maps each relative path to its mode, owner and content. Symbolic links are not followed. */
export function snapshot(directory: string, prefix = ''): Record<string, string> {
  if (!existsSync(directory)) return {};
  const entries: Record<string, string> = {};
  for (const name of readdirSync(directory)) {
    const path = join(directory, name);
    const stats = lstatSync(path);
    const content = stats.isSymbolicLink()
      ? readlinkSync(path)
      : stats.isFile()
        ? readFileSync(path, 'latin1')
        : '';
    entries[prefix + name] = `${stats.mode.toString(8)} ${stats.uid}:${stats.gid} ${content}`;
    if (stats.isDirectory()) Object.assign(entries, snapshot(path, `${prefix}${name}/`));
  }
  return entries;
}
