// Decides which entries of a directory source count, and lists a directory on disk.

import { readdir, readlink, realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isWithin } from '../../../../shared/model/file-rules.ts';

/**
 * The files and subdirectories in one directory source, and separately the files in all directory sources of one
 * profile, before overrides.
 * @limit profiles The profiles are rejected.
 */
export const maxDirectoryEntries = 10_000;

/** Both paths are absolute. */
export interface ListingScope {
  /** The directory that the profile names. */
  readonly root: string;
  /** The directory of the profiles file. */
  readonly home: string;
}

/**
 * Returns the names in a directory, or undefined if the path is not one. It is called for `root`, and for each entry below it.
 * It rejects if the entry must not be used.
 */
export type DirectoryLister = (path: string, scope: ListingScope) => Promise<readonly string[] | undefined>;

/** A stored revision becomes invalid if it has a file that no profile uses, so a new pattern can break one. */
const strayNames = [
  // Version control
  /^\.(?:git|gitattributes|gitignore|gitkeep|gitmodules|keep|hg|svn)$/,
  // Backups and temporary files
  /(?:~|\.(?:bak|old|orig|rej|save(?:\.\d+)?|sw[nop]|tmp))$/,
  // Package managers
  /\.(?:(?:dpkg|ucf)-[a-z]+|rpm(?:new|orig|save))$/,
  // Editors
  /^(?:\..*\.(?:sw[a-p]|kate-swp)|#.*#|\.#.*|.*___jb_\w+___|\.idea|\.vscode)$/s,
  // Operating systems
  /^(?:\.DS_Store|\._.*|Icon\r|Thumbs\.db|[Dd]esktop\.ini|.*:Zone\.Identifier|\.nfs[0-9a-f]+|lost\+found)$/s,
  // A Kubernetes volume keeps its versions in directories such as ..data.
  /^\.\./,
];

/** Returns true for a name that a tool leaves in a directory. Other hidden names, such as .htaccess, are content. */
export function isStrayName(name: string): boolean {
  return strayNames.some((pattern) => pattern.test(name));
}

/**
 * The {@link DirectoryLister} for the file system. A link counts as its target, which must be below `root` or `home`.
 * It opens only directories, and leaves it to the reader to refuse a missing or special file.
 */
export async function listOnDisk(path: string, { root, home }: ListingScope): Promise<string[] | undefined> {
  const stats = await stat(path).catch(() => undefined);
  if (stats === undefined) {
    const target = path === root ? undefined : await readlink(path).catch(() => undefined);
    if (target === undefined) return undefined;
    throw new Error(
      `it is a link to ${target}, which cannot be read; delete the link, or replace it with a copy`,
    );
  }
  if (path === root && !stats.isDirectory()) return undefined;
  const real = await realpath(path);
  const realHome = await realpath(home);
  if (!isWithin(real, realHome) && !isWithin(real, await realpath(root)))
    throw new Error(
      `it leads to ${real}, which is outside the directory of the profiles file; delete such links, or replace them with copies, as "cp -rL" does`,
    );
  if (!stats.isDirectory()) return undefined;
  // A site's keys can be beside its profiles.
  if (isWithin(realHome, real))
    throw new Error('it contains the profiles file; move the files for the nodes into a subdirectory');
  for (let parent = dirname(path); isWithin(parent, root); parent = dirname(parent))
    if (isWithin(await realpath(parent), real))
      throw new Error('it is a link to a directory that contains it');
  return await readdir(path);
}
