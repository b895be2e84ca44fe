// Measures the free space for a download, and recognises the errors of a disk.

import { statfsSync } from 'node:fs';
import { errorCode } from '../../../shared/errors.ts';
import { mebibytes } from '../../../shared/model/agent-upgrade.ts';

const diskErrorCodes = ['ENOSPC', 'EDQUOT', 'EFBIG', 'EROFS', 'EIO'];
/**
 * The percentage of the disk that the archive of `agent_release` must leave free.
 * @limit agent The activation fails.
 */
const reservedPercent = 4;
/**
 * The most disk space that the archive of `agent_release` must leave free, however large the disk is.
 * @limit agent The activation fails.
 */
const maxReservedBytes = 32 * 2 ** 20;

/** A file would not fit, so it is not written. */
export class NoSpaceError extends Error {
  override readonly name = 'NoSpaceError';
  readonly code = 'ENOSPC';

  constructor(neededBytes: number, availableBytes: number) {
    super(
      `no space left on the disk: it needs ${mebibytes(neededBytes)} MiB, and ${mebibytes(availableBytes)} MiB are available`,
    );
  }
}

/** Leaves out root's space, and a reserve for renewals and workloads. Returns Infinity if the file system has no size. */
export function freeBytes(directory: string): number {
  const { blocks, bavail, bsize } = statfsSync(directory);
  if (blocks === 0) return Number.POSITIVE_INFINITY;
  const reserve = Math.min((blocks * bsize * reservedPercent) / 100, maxReservedBytes);
  return Math.max(bavail * bsize - reserve, 0);
}

/** Returns true if the disk is full, read-only or broken. */
export function isDiskError(error: unknown): boolean {
  return diskErrorCodes.includes(errorCode(error) ?? '');
}
