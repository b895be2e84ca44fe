// Validates an event log's origin (format, ID and site), and distinguishes a damaged log from an access error.

import type { Damage } from '../damage.ts';
import { RecordError } from '../record.ts';

export interface LogOrigin {
  readonly format: number;
  readonly logId: string;
  readonly site: string;
  /** Set if the log has this ID because the store was damaged. */
  readonly damage?: Damage | undefined;
}

/** The version of the storage format. */
export const format = 1;

/** The existing log is corrupt. */
export class UnusableError extends Error {
  override readonly name = 'UnusableError';
}

/** The existing log is intact, but belongs to another site or version. The message includes the remedy. */
export class ForeignLogError extends Error {
  override readonly name = 'ForeignLogError';
}

/**
 * Checks the format and the site, and returns the log's ID.
 *
 * @throws UnusableError, ForeignLogError
 */
export function validateOrigin(origin: LogOrigin | undefined, site: string): string {
  if (typeof origin?.logId !== 'string') throw new UnusableError('it is not an event log');
  if (origin.format !== format) {
    throw new ForeignLogError(
      `it is in format ${origin.format}, but this version supports only format ${format}; upgrade Slipway`,
    );
  }
  if (origin.site !== site) {
    throw new ForeignLogError(
      `it belongs to site ${origin.site}, not ${site}; set site back to ${origin.site}`,
    );
  }
  return origin.logId;
}

const damageCodes: readonly unknown[] = [
  -30797, // MDB_PAGE_NOTFOUND
  -30796, // MDB_CORRUPTED
  -30793, // MDB_INVALID
  -30784, // MDB_INCOMPATIBLE
  // A file is in place of the folder, as Node.js and LMDB report it.
  'ENOTDIR',
  20,
];

/** Returns true only if the error proves that the log is corrupt. */
export function isDamage(error: unknown): boolean {
  if (error instanceof UnusableError || error instanceof RecordError) return true;
  return error instanceof Error && 'code' in error && damageCodes.includes(error.code);
}
