// Checks the size of a backup against the limits of the archive format.

import { CommandError } from '../../command-error.ts';

export interface BackupSize {
  readonly files: number;
  readonly directories: number;
  readonly siteBytes: number;
  readonly storeBytes: number;
}

interface Limit {
  readonly measure: keyof BackupSize;
  readonly max: number;
  /** `max` with its unit. */
  readonly text: string;
  readonly subject: string;
  readonly advice: string;
}

const ofSite = {
  subject: "the site's directory",
  advice: 'move large directories, such as secrets_dir, out of the site and back them up separately',
};
const ofStore = {
  subject: 'the store',
  advice: 'lower events.max_count, or run "slipway identity forget" for unused names',
};

// Five full directories of node secrets, and 20,000 other files.
/** The files in a backup. @limit commands `backup` and `restore` fail and change nothing. */
const maxFiles = 520_000;
/** The directories in a backup. @limit commands `backup` and `restore` fail and change nothing. */
const maxDirectories = 20_000;
/** The total size of the site's files in a backup. @limit commands `backup` and `restore` fail and change nothing. */
const maxSiteBytes = 2 * 2 ** 30;
/** The store in a backup. @limit commands `backup` and `restore` fail and change nothing. */
const maxStoreBytes = 16 * 2 ** 30;
/**
 * The percentage of a limit on its files, directories or store that a backup reaches.
 * @limit commands `backup` warns.
 */
const warningPercent = 80;

const limits: readonly Limit[] = [
  { ...ofSite, measure: 'files', max: maxFiles, text: `${maxFiles} files` },
  { ...ofSite, measure: 'directories', max: maxDirectories, text: `${maxDirectories} directories` },
  { ...ofSite, measure: 'siteBytes', max: maxSiteBytes, text: `${maxSiteBytes / 2 ** 30} GiB` },
  { ...ofStore, measure: 'storeBytes', max: maxStoreBytes, text: `${maxStoreBytes / 2 ** 30} GiB` },
];

/** @throws CommandError if a backup cannot be this large */
export function assertWithinLimits(size: Partial<BackupSize>): void {
  for (const { measure, max, text, subject, advice } of limits) {
    if ((size[measure] ?? 0) > max)
      throw new CommandError(`${subject} exceeds the limit of ${text}; ${advice}`);
  }
}

/** Returns a warning for each limit that a later backup may exceed. */
export function limitWarnings(size: BackupSize): string[] {
  return limits.flatMap(({ measure, max, text, subject, advice }) => {
    const percent = Math.floor((100 * size[measure]) / max);
    if (percent < warningPercent) return [];
    return `${subject} has reached ${percent}% of the limit of ${text}. Backups fail above the limit, so ${advice}`;
  });
}
