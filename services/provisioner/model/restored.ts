// Defines "restored". The event log gets a new ID exactly when the store may have gone back in time: after
// `slipway restore`, a failover, a restored dump or a copied data_dir. An import and an upgrade keep the ID.

import type { NodeRecord } from './node-record.ts';

/** Differs from the ID of every log. */
export const noLogId = '';

/**
 * Returns true if the store was restored after a value was written, so that the value may lack later changes.
 *
 * @param writtenUnder the log's ID at that time, or undefined if none was stored
 */
export function isRestoredSince(writtenUnder: string | undefined, logId: string): boolean {
  return writtenUnder !== undefined && writtenUnder !== logId;
}

/** Returns the short form of a log's ID, with which an installation's `reportKey` starts. */
export function logMarkOf(logId: string): string {
  return logId.slice(-8);
}

/** Returns true if the record's installation was reported under another log, so that the node may have changed since. */
export function isNotSeenSinceRestore({ installation }: NodeRecord, logId: string): boolean {
  const key = installation?.reportKey;
  return key !== undefined && !key.startsWith(logMarkOf(logId));
}
