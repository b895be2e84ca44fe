// Creates data_dir and checks that it is writable, so that a problem appears at startup and not during an urgent
// pause.

import { access, mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { messageOf } from '../../../../shared/errors.js';
import { assertWritableFolder } from '../../../../shared/files/writable.js';
import { StartError } from '../../../../shared/process/start-error.js';

/** @throws StartError if the folder cannot be created or is not writable */
export async function prepareDataDir(folder: string): Promise<void> {
  try {
    await makeFolder(folder);
    assertWritableFolder(folder);
  } catch (cause) {
    throw new StartError(`data_dir ${describe(folder, cause)}`, { cause });
  }
}

/** Returns why {@link prepareDataDir} would fail, without creating the folder. */
export function findDataDirProblem(folder: string): string | undefined {
  try {
    assertWritableFolder(folder);
    return undefined;
  } catch (error) {
    return describe(folder, error);
  }
}

function describe(folder: string, error: unknown): string {
  return `${folder} cannot be written to: ${messageOf(error)}; create it with write permission, or set another data_dir`;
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
