// Validates an event log's origin (format, ID and site), and distinguishes a damaged log from an access error.

import { errnoOf } from './errno.js';

export interface LogOrigin {
  readonly format: number;
  readonly logId: string;
  readonly site: string;
}

/** The version of the storage format. */
export const format = 1;

/** The existing log is damaged, or belongs to another site or format. */
export class UnusableError extends Error {
  override readonly name = 'UnusableError';
}

/**
 * Checks the format and the site, and returns the log's ID.
 *
 * @throws UnusableError
 */
export function validateOrigin(origin: LogOrigin | undefined, site: string): string {
  if (typeof origin?.logId !== 'string') throw new UnusableError('it is not an event log');
  if (origin.format !== format) {
    throw new UnusableError(
      `it is in format ${origin.format}, but this version supports only format ${format}`,
    );
  }
  if (origin.site !== site) throw new UnusableError(`it belongs to site ${origin.site}, not ${site}`);
  return origin.logId;
}

/** LMDB errors that report a resource limit, not damage. */
const lmdbLimitCodes: readonly unknown[] = [-30792, -30791, -30790, -30789];
/** ENOTDIR as Node.js and LMDB report it. */
const notAFolder: readonly unknown[] = ['ENOTDIR', 20];

/** Returns true if the error means that the log is unusable, and false if it only could not be accessed. */
export function isDamage(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  if (notAFolder.includes(code)) return true;
  const isSystemError = errnoOf(error) !== undefined || /^E[A-Z0-9]+$/.test(String(code));
  return !isSystemError && !lmdbLimitCodes.includes(code);
}
