// Writes and removes the keys that a node generates itself.

import { basename, dirname, join } from 'node:path';
import type { FileContent, Files } from './files.ts';
import { csrFile, csrKeyFile, seedFile, stagedKeyPath } from './layout.ts';

/** The keys that the node generated. A field is undefined if its file does not exist. */
export interface OwnKeys {
  /** The content of server.seed. */
  readonly seed: string | undefined;
  /** The private key of the certificate signing request, in PEM. */
  readonly csrKeyPem: string | undefined;
  /** The certificate signing request, in PEM. */
  readonly csrPem?: string | undefined;
}

/** Returns the files of the keys. A private key among `delivered` replaces the one that the node generated. */
export function keyFilesOf(
  { seed, csrKeyPem, csrPem }: Partial<OwnKeys>,
  delivered: readonly FileContent[] = [],
): FileContent[] {
  const keys: FileContent[] = [];
  if (seed !== undefined) keys.push({ path: seedFile, content: seed, mode: 0o600 });
  if (csrKeyPem !== undefined && csrPem !== undefined && !delivered.some(({ path }) => path === csrKeyFile)) {
    keys.push(
      { path: csrKeyFile, content: csrKeyPem, mode: 0o600 },
      { path: csrFile, content: csrPem, mode: 0o644 },
    );
  }
  return keys;
}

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
