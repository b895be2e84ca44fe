// Lists the symbolic links and the file behind a name, because git tracks each of them separately.

import { lstatSync, readFileSync, readlinkSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import type { WorkFile } from './work-tree.ts';

/** The limits of Linux. */
const maxLinks = 40;
const maxTargetBytes = 4_096;

/** Returns the links that the file's path passes through, and then the file. It omits those outside the directory. */
export function followLinks(directory: string, file: WorkFile): WorkFile[] {
  const found: WorkFile[] = [];
  const parts = file.path.split('/');
  let path = directory;
  while (parts.length > 0 && found.length < maxLinks) {
    path = join(path, parts.shift() ?? '');
    const stats = ignoreErrors(() => lstatSync(path));
    if (stats?.isSymbolicLink()) {
      const target = readlinkSync(path);
      found.push({ ...file, path, content: Buffer.from(target), kind: 'LINK' });
      parts.unshift(...target.split('/'));
      path = target.startsWith('/') ? '/' : dirname(path);
    } else if (stats?.isFile() && parts.length > 0 && stats.size <= maxTargetBytes) {
      // This can be a link to a directory that git has checked out as text.
      found.push({ path, content: ignoreErrors(() => readFileSync(path)), kind: 'TEXT' });
      break;
    }
  }
  return [...found, { ...file, path: resolve(path, ...parts) }]
    .filter((each) => isWithin(each.path, directory))
    .map((each) => ({ ...each, path: relative(directory, each.path) }));
}
