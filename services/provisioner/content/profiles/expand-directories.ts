// Replaces each entry of `files` whose source or template is a directory with one entry for each file below it.
//
// This happens before the parts are merged, so all later rules see only files. Within one list, an entry for a single file
// overrides a directory's file, and a later directory overrides an earlier one. For example, `{ path: /etc/app, source: app }`
// and `{ path: /etc/app/run, source: app/run, mode: 0755 }` deliver the whole directory, with one executable file.

import { posix } from 'node:path';
import { ProfileError } from '../../model/profile.ts';
import { maxDirectoryEntries } from './directory-listing.ts';
import type { ProfileFiles } from './files.ts';
import { idOfPath, type MergedProfile } from './parts.ts';
import {
  type FileEntry,
  hasAction,
  type KeyPath,
  type PartSettings,
  type ProfileSettings,
} from './schema.ts';

type Parts = Readonly<Record<string, PartSettings>>;

export interface ExpandedProfile {
  readonly profile: ProfileSettings;
  readonly parts: Parts;
  /** Takes key paths with the indexes of the expanded lists. */
  readonly locate: MergedProfile['locate'];
}

/**
 * Expands the files of a profile, and of the parts that it includes.
 *
 * @param at the profile's key path in the file
 * @throws ProfileError if a directory is empty, too large, or has an entry that cannot be used
 */
export async function expandDirectories(
  written: ExpandedProfile,
  at: KeyPath,
  files: ProfileFiles,
): Promise<ExpandedProfile> {
  if (hasAction(written.profile)) return written;
  const expander = new Expander(files, written.locate);
  const parts = { ...written.parts };
  for (const name of new Set(written.profile.include)) {
    const part = Object.hasOwn(parts, name) ? parts[name] : undefined;
    if (part !== undefined) parts[name] = await expander.expand(part, ['parts', name]);
  }
  const profile = await expander.expand(written.profile, at);
  return { profile, parts, locate: expander.locator() };
}

interface IndexedEntry {
  readonly entry: FileEntry;
  /** The position of the entry that the author wrote. */
  readonly index: number;
}

class Expander {
  readonly #files: ProfileFiles;
  readonly #locate: MergedProfile['locate'];
  /** The written index of each expanded entry, by the key path of its profile or part. */
  readonly #indexes = new Map<string, readonly number[]>();
  #count = 0;

  constructor(files: ProfileFiles, locate: MergedProfile['locate']) {
    this.#files = files;
    this.#locate = locate;
  }

  async expand<Owner extends PartSettings>(owner: Owner, at: KeyPath): Promise<Owner> {
    const singles: IndexedEntry[] = [];
    const listed = new Map<string, IndexedEntry>();
    for (const [index, written] of (owner.files ?? []).entries()) {
      const entries = await this.#entriesBelow(written, [...at, 'files', index]);
      if (entries === undefined) singles.push({ entry: written, index });
      for (const entry of entries ?? []) listed.set(idOfPath(entry.path), { entry, index });
    }
    if (listed.size === 0) return owner;
    for (const { entry } of singles) listed.delete(idOfPath(entry.path));
    const all = [...singles, ...listed.values()].sort((a, b) => a.index - b.index);
    this.#indexes.set(
      at.join('.'),
      all.map(({ index }) => index),
    );
    return { ...owner, files: all.map(({ entry }) => entry) };
  }

  /** The result outlives the load, so it does not refer to the expander. */
  locator(): MergedProfile['locate'] {
    const locate = this.#locate;
    const indexes = this.#indexes;
    return (path, row) => {
      const [group, owner, key, position] = path;
      const index = key === 'files' ? indexes.get(`${group}.${owner}`)?.[Number(position)] : undefined;
      return locate(index === undefined ? path : path.with(3, index), row);
    };
  }

  /** Returns undefined unless the entry names a directory. */
  async #entriesBelow(entry: FileEntry, at: KeyPath): Promise<FileEntry[] | undefined> {
    const kind = entry.template === undefined ? 'source' : 'template';
    const directory = entry[kind];
    if (directory === undefined) return undefined;
    const names = await this.#files.list(directory, kind).catch((cause: unknown) => {
      if (!(cause instanceof ProfileError)) throw cause;
      throw new ProfileError(`${this.#locate([...at, kind])}: ${cause.message}`, { cause });
    });
    if (names === undefined) return undefined;
    this.#count += names.length;
    if (this.#count > maxDirectoryEntries)
      throw new ProfileError(
        `${this.#locate(at)}: the directories of one profile have more than ${maxDirectoryEntries} files, which is the limit`,
      );
    const parent = entry.path.endsWith('/') ? entry.path : `${entry.path}/`;
    return names.map((name) => ({
      ...entry,
      path: parent + escapeLiquid(name),
      [kind]: posix.join(directory, name),
    }));
  }
}

/** A path is a template, but a file's name is plain text. */
function escapeLiquid(name: string): string {
  return /\{[{%]/.test(name) ? name.replaceAll('{', '{{ "{" }}') : name;
}
