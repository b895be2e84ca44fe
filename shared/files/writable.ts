// Tests whether a file or folder can be written, and leaves nothing behind. Permission bits are not enough,
// because root passes them on file systems such as /proc.

import {
  accessSync,
  closeSync,
  constants,
  lstatSync,
  mkdtempSync,
  openSync,
  rmdirSync,
  rmSync,
  statfsSync,
  statSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { errorCode } from '../errors.ts';

/** A full disk is temporary, and the services start on one. */
const diskFullCodes: readonly (string | undefined)[] = ['ENOSPC', 'EDQUOT'];

/** @throws a file system error if the folder is not writable or, if it is missing, cannot be created */
export function assertWritableFolder(folder: string): void {
  let existing = folder;
  while (lstatSync(existing, { throwIfNoEntry: false }) === undefined) existing = dirname(existing);
  accessSync(existing, constants.W_OK | constants.X_OK);
  // A kill during the probe would leave its folder behind, so skip it for a folder on a real disk.
  if (statSync(existing).isDirectory() && statfsSync(existing).blocks > 0) return;
  try {
    rmdirSync(mkdtempSync(join(existing, '.slipway-check-')));
  } catch (error) {
    if (!diskFullCodes.includes(errorCode(error))) throw error;
  }
}

/** @throws a file system error if the file cannot be opened for appending */
export function assertAppendable(path: string): void {
  const isNew = lstatSync(path, { throwIfNoEntry: false }) === undefined;
  const { O_WRONLY, O_APPEND, O_CREAT, O_EXCL, O_NONBLOCK } = constants;
  try {
    closeSync(openSync(path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | (isNew ? O_EXCL : 0)));
    if (isNew) rmSync(path);
  } catch (error) {
    const isPipeWithoutReader = errorCode(error) === 'ENXIO' && statSync(path).isFIFO();
    if (!isPipeWithoutReader && errorCode(error) !== 'EEXIST') throw error;
  }
}
