// Checks and writes the file for `slipway user-data --output`.

import { accessSync, chmodSync, constants, existsSync, lstatSync, realpathSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { ignoreErrors, messageOf } from '../../../shared/errors.js';
import { readOrEmpty } from '../../../shared/files/text-file.js';
import { isWithin } from '../../../shared/model/file-rules.js';
import { CommandError, UsageError } from '../../command-error.js';
import { writeAtomically } from '../../files/write.js';
import { userDataNotice } from '../../options/token.js';

/** @throws UsageError if the file belongs to the site; CommandError if it cannot be written */
export function checkOutput(path: string, site: string | undefined): void {
  const isInSite = site !== undefined && isWithin(resolve(path), resolve(site));
  if (isInSite && existsSync(path) && !readOrEmpty(path).includes(userDataNotice))
    throw new UsageError(`--output ${path} would replace one of the site's files; choose another name`);
  try {
    const existing = statSync(path, { throwIfNoEntry: false });
    if (existing?.isFile() === false) throw new Error('it is not a regular file');
    // The new content is staged beside the file that a link leads to.
    accessSync(dirname(existing === undefined ? path : realpathSync(path)), constants.W_OK);
  } catch (cause) {
    throw new CommandError(`cannot write ${path}: ${messageOf(cause)}`, { cause });
  }
}

/** A replaced file would keep its group's access, so its mode changes before it receives the token. */
export async function writePrivately(path: string, text: string): Promise<void> {
  ignoreErrors(() => lstatSync(path).isFile() && chmodSync(path, 0o600));
  await writeAtomically({ path, text, isPrivate: true }, true);
  // The path may be a symbolic link, which is only now known to be safe to follow.
  chmodSync(path, 0o600);
}
