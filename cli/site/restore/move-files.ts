// Moves files within the staged copy of a site.

import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { CommandError } from '../../command-error.ts';

/** Maps a file's old path in the site to its new one. */
export type Place = (file: string) => string;

export function listFiles(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(directory, join(parentPath, name)));
}

export function moveFiles(staging: string, files: readonly string[], place: Place): void {
  for (const [file, moved] of files.map((each) => [each, place(each)] as const)) {
    if (moved === file) continue;
    const target = join(staging, moved);
    if (existsSync(target))
      throw new CommandError(`cannot move ${file} to ${moved}: the site has another file there`);
    makeDirectoryLike(dirname(join(staging, file)), dirname(target));
    renameSync(join(staging, file), target);
  }
}

/** Renames a file to NAME.old, if it exists. The copy from an earlier move is renamed in turn. */
export function setAside(staging: string, name: string): void {
  if (!existsSync(join(staging, name))) return;
  setAside(staging, `${name}.old`);
  renameSync(join(staging, name), join(staging, `${name}.old`));
}

/** Creates `to` and its parents with the modes of `from` and its parents, so that a private directory stays private. */
function makeDirectoryLike(from: string, to: string): void {
  if (existsSync(to)) return;
  makeDirectoryLike(dirname(from), dirname(to));
  mkdirSync(to);
  chmodSync(to, statSync(from).mode);
}
