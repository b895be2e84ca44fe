// Writes and removes the keys that a node generates itself.

import { basename, dirname, join } from 'node:path';
import type { FileContent, Files } from './files.js';
import { stagedKeyPath } from './layout.js';

/** Writes each key atomically, in order. The keys are durable when the promise resolves. */
export async function writeKeys(
  files: Files,
  directory: string,
  keys: readonly FileContent[],
): Promise<void> {
  const folders = new Set([directory]);
  for (const { path, content, mode = 0o600 } of keys) {
    const target = join(directory, path);
    if (!folders.has(dirname(target))) await files.makeDirectory(dirname(target));
    folders.add(dirname(target));
    const staged = stagedKeyPath(directory, path);
    await files.write(staged, content, mode);
    await files.rename(staged, target);
  }
  for (const folder of folders) await files.sync(folder);
}

/** Removes those of the files that exist, in order. The removal is durable when the promise resolves. */
export async function removeKeys(files: Files, directory: string, paths: readonly string[]): Promise<void> {
  const targets = paths.map((path) => join(directory, path));
  for (const folder of new Set(targets.map((target) => dirname(target)))) {
    const names = await files.list(folder);
    const present = targets.filter(
      (target) => dirname(target) === folder && names.includes(basename(target)),
    );
    for (const target of present) await files.remove(target);
    if (present.length > 0) await files.sync(folder);
  }
}
