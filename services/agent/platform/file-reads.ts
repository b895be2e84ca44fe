// Finds out from a file's access time whether anything has read it since it was installed.

import { readSync } from 'node:fs';
import { withRegularFile } from '../../../shared/files/safe-fs.js';

/**
 * Returns undefined if that is unknown: the file is gone or empty, or its file system records no access times. The call
 * itself counts as a read.
 *
 * The rename that installs a file sets its change time. Even with `relatime`, the first read after that sets the access time.
 */
export function hasBeenRead(path: string): boolean | undefined {
  const isAccessed = () => withRegularFile(path, (_, { atimeMs, ctimeMs }) => atimeMs > ctimeMs);
  try {
    if (isAccessed()) return true;
    withRegularFile(path, (descriptor) => readSync(descriptor, Buffer.alloc(1)));
    return isAccessed() ? false : undefined;
  } catch {
    return undefined;
  }
}
