// Creates data_dir and checks that it is writable, so that a problem appears at startup and not during an urgent
// pause.

import { closeSync, existsSync, openSync } from 'node:fs';
import { access, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../../../shared/errors.ts';
import { processUser } from '../../../../../shared/files/process-user.ts';
import { assertWritableFolder } from '../../../../../shared/files/writable.ts';
import { StartError } from '../../../../../shared/process/start-error.ts';
import { LmdbLoadError, loadLmdb } from './lmdb-library.ts';

/** @throws StartError if the folder cannot be created or is not writable */
export async function prepareDataDir(folder: string): Promise<void> {
  try {
    await makeFolder(folder);
    assertWritableFolder(folder);
  } catch (cause) {
    throw new StartError(`data_dir ${describe(folder, cause)}`, { cause });
  }
}

/** The embedded stores cannot start without these files. An earlier start as root leaves them inaccessible. */
const embeddedFiles = ['events/data.mdb', 'events/lock.mdb', 'nodes.journal', 'keyed.journal'];

/** Returns why a start would fail to write to the folder or the embedded stores, without creating anything. */
export function findDataDirProblem(
  folder: string,
  { isEmbedded }: { readonly isEmbedded: boolean },
): string | undefined {
  try {
    if (isEmbedded) loadLmdb();
    assertWritableFolder(folder);
    const files = isEmbedded ? embeddedFiles.map((name) => join(folder, name)) : [];
    for (const file of files.filter(existsSync)) closeSync(openSync(file, 'r+'));
    return undefined;
  } catch (error) {
    return error instanceof LmdbLoadError ? error.message : describe(folder, error);
  }
}

function describe(folder: string, error: unknown): string {
  return `${folder} cannot be written to: ${messageOf(error)}; make it a directory that ${processUser()} can write to, including its files`;
}

/** Avoids recursive mkdir, which loops forever under a folder that returns ENOENT, such as /proc. */
async function makeFolder(folder: string): Promise<void> {
  try {
    await mkdir(folder);
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : undefined;
    if (code === 'EEXIST') return;
    const parent = dirname(folder);
    if (code !== 'ENOENT' || parent === folder || (await exists(parent))) throw error;
    await makeFolder(parent);
    await mkdir(folder);
  }
}

function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
