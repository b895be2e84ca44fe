// Dates the content of a store that a backup has read without its provisioner.
//
// Such a store can be much older than its backup. For example, an operator puts Monday's copy of data_dir in place on
// Friday, and backs it up. After the restore, the operator must repeat the revocations since Monday. The manifest
// therefore has the time of the store's last entry. Files cannot date a store, because copying changes their times.

import type { Manifest } from './archive.ts';

export type OfflineRead = NonNullable<Manifest['offlineRead']>;

/**
 * @param lastEntryAt Unix milliseconds; undefined if the store has neither events nor node records
 * @param created the backup's time, which is the upper bound, because a live database can gain entries during the read
 */
export function offlineReadOf(lastEntryAt: number | undefined, created: Date): OfflineRead {
  if (lastEntryAt === undefined) return {};
  return { lastEntryAt: new Date(Math.min(lastEntryAt, created.getTime())).toISOString() };
}

/** Returns a line for a command's output, or none if the store is as new as its backup. */
export function offlineReadLines(read: OfflineRead | undefined): string[] {
  if (read === undefined) return [];
  const date = read.lastEntryAt === undefined ? 'has no date' : `is from ${read.lastEntryAt}`;
  return [`The store was read offline, and its content ${date}.`];
}

/** Returns the words that complete "The store lacks your changes since". */
export function storeTimeOf({ created, offlineRead }: Manifest): string {
  if (offlineRead === undefined) return created;
  return offlineRead.lastEntryAt ?? 'a provisioner last used it';
}
