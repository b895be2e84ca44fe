// Measures the free space for a download, and recognises the errors of a disk.

import { statfsSync } from 'node:fs';
import { errorCode } from '../../../shared/errors.js';
import { mebibytes } from '../../../shared/model/agent-upgrade.js';

const diskErrorCodes = ['ENOSPC', 'EDQUOT', 'EFBIG', 'EROFS', 'EIO'];

/** A file would not fit, so it is not written. */
export class NoSpaceError extends Error {
  override readonly name = 'NoSpaceError';
  readonly code = 'ENOSPC';

  constructor(neededBytes: number, availableBytes: number) {
    super(
      `no space left on the disk: it needs ${mebibytes(neededBytes)} MiB, and ${mebibytes(availableBytes)} MiB are free`,
    );
  }
}

/** Leaves out the space that is reserved for root. Returns Infinity if the file system has no size. */
export function freeBytes(directory: string): number {
  const { blocks, bavail, bsize } = statfsSync(directory);
  return blocks === 0 ? Number.POSITIVE_INFINITY : bavail * bsize;
}

/** Returns true if the disk is full, read-only or broken. */
export function isDiskError(error: unknown): boolean {
  return diskErrorCodes.includes(errorCode(error) ?? '');
}
