// Applies the keys allow_ignored and allow_conflict_markers of the profiles' file entries to a file of a checkout.
//
// Of the entries that name the file or a directory above it, those with the longest path decide, and all of them must have the
// key. For example, `allow_ignored` on app/dist lets another entry deliver app, and still refuses an ignored app/local.env.

import type { FileEntry, ProfilesFile } from '../../services/provisioner/offline/profiles.ts';

export interface FileChecks {
  /** True if the file is below a directory source, and no entry exempts it. */
  readonly refusesIgnored: boolean;
  readonly allowsConflictMarkers: boolean;
}

export interface NamedEntry extends FileEntry {
  /** The absolute path of the entry's source or template. */
  readonly named: string;
}

/** Returns the file entries of all profiles and parts that name a file or a directory. */
export function namedEntriesOf(
  { parts = {}, profiles }: ProfilesFile,
  pathOf: (name: string) => string,
): NamedEntry[] {
  const entries = [...Object.values(parts), ...profiles].flatMap(({ files = [] }) => files);
  return entries.flatMap((entry) => {
    const name = entry.source ?? entry.template;
    return name === undefined ? [] : { ...entry, named: pathOf(name) };
  });
}

/** @param path absolute */
export function fileChecksOf(path: string, entries: readonly NamedEntry[]): FileChecks {
  const covering = entries.filter(({ named }) => path === named || path.startsWith(`${named}/`));
  const isInDirectory = covering.some(({ named }) => named !== path);
  // An entry for a single file needs no allow_ignored, so it does not cancel that of its directory.
  const forIgnored = covering.filter(
    ({ named, allow_ignored }) => named !== path || allow_ignored !== undefined,
  );
  return {
    refusesIgnored: isInDirectory && !closestHave('allow_ignored', forIgnored),
    allowsConflictMarkers: closestHave('allow_conflict_markers', covering),
  };
}

function closestHave(
  key: 'allow_ignored' | 'allow_conflict_markers',
  entries: readonly NamedEntry[],
): boolean {
  const longest = Math.max(...entries.map(({ named }) => named.length));
  return entries.length > 0 && entries.every((entry) => entry.named.length < longest || entry[key] === true);
}
