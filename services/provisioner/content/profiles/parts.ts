// Merges a profile with the parts that it includes, and remembers where each entry came from.

import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { suggestion } from '../../../../shared/config/nearest.ts';
import { defaultFileNames } from '../../model/certificate-files.ts';
import { ProfileError } from '../../model/profile.ts';
import { hasAction, type KeyPath, type PartSettings, type ProfileSettings } from './schema.ts';

export interface MergedProfile {
  readonly settings: ProfileSettings;
  /** Returns the file and line of a key path within `settings`, or of a row of the text at that path. */
  readonly locate: (path: KeyPath, row?: number) => string;
}

/** A list is merged by path or name, and a map by key. A value is taken whole. */
const shapes = {
  files: 'list',
  directories: 'list',
  certificates: 'list',
  secrets: 'list',
  vars: 'map',
  configuration: 'map',
  action_policies: 'map',
  opa_policies: 'map',
  server_claims: 'map',
  services: 'map',
  discovery: 'value',
  agent_release: 'value',
  certificate: 'value',
  ssh_host_certificate: 'value',
  supplied_certificate: 'value',
  upgrade: 'value',
} as const satisfies Record<keyof PartSettings, string>;

interface Entry {
  /** Two entries with the same ID set the same thing. */
  readonly id: string;
  readonly value: unknown;
  /** Its key path in the file. */
  readonly origin: KeyPath;
}

/**
 * @param at the profile's key path in the file
 * @param locate takes key paths in the file
 * @throws ProfileError if a part is unknown, or if two disagree about an entry that the profile does not set
 */
export function mergeParts(
  profile: ProfileSettings,
  at: KeyPath,
  parts: Readonly<Record<string, PartSettings>>,
  locate: MergedProfile['locate'],
): MergedProfile {
  const fail = (message: string) => new ProfileError(`${locate([...at, 'include'])}: ${message}`);
  const names = [...new Set(profile.include)];
  for (const name of names)
    if (!Object.hasOwn(parts, name))
      throw fail(`include: there is no part ${name}${suggestion(name, Object.keys(parts))}`);
  const merged: Record<string, unknown> = {};
  const origins = new Map<string, KeyPath>();
  const keys = hasAction(profile) ? (['vars'] as const) : (Object.keys(shapes) as (keyof PartSettings)[]);
  for (const key of names.length === 0 ? [] : keys) {
    const own = entriesOf(profile, key, at);
    const overridden = new Set(own.map(({ id }) => id));
    const inherited = new Map<string, Entry>();
    for (const entry of names.flatMap((name) => entriesOf(parts[name] ?? {}, key, ['parts', name]))) {
      if (overridden.has(entry.id)) continue;
      const first = inherited.getOrInsert(entry.id, entry);
      if (isDeepStrictEqual(first.value, entry.value)) continue;
      const subject = entry.id === '' ? key : `${entry.id} in ${key}`;
      const [one, other] = [first, entry].map(({ origin }) => `${origin[1]} (${locate(origin)})`);
      if (first.origin[1] === entry.origin[1]) throw fail(`the part ${other} has ${subject} twice`);
      throw fail(
        `the parts ${one} and ${other} disagree about ${subject}; change one, or set it in the profile ${profile.name}`,
      );
    }
    if (inherited.size === 0) continue;
    const entries = [...inherited.values(), ...own];
    const values = entries.map(({ value }) => value);
    merged[key] = {
      list: values,
      map: Object.fromEntries(entries.map(({ id, value }) => [id, value])),
      value: values[0],
    }[shapes[key]];
    for (const [index, { id, origin }] of entries.entries())
      origins.set({ list: `${key}.${index}`, map: `${key}.${id}`, value: key }[shapes[key]], origin);
  }
  const originOf = (path: KeyPath) =>
    origins.get(path.slice(0, 2).join('.'))?.concat(path.slice(2)) ??
    origins.get(String(path[0]))?.concat(path.slice(1));
  return {
    settings: { ...profile, ...merged },
    locate: (path, row) => locate(originOf(path) ?? [...at, ...path], row),
  };
}

function entriesOf(settings: PartSettings, key: keyof PartSettings, at: KeyPath): Entry[] {
  const value = settings[key];
  if (value === undefined) return [];
  if (shapes[key] === 'value') return [{ id: '', value, origin: [...at, key] }];
  if (Array.isArray(value))
    return value.map((item, index) => ({ id: idOf(item), value: item, origin: [...at, key, index] }));
  return Object.entries(value).map(([id, item]) => ({ id, value: item, origin: [...at, key, id] }));
}

/** Returns the same text for two spellings of one path on a node. */
export function idOfPath(path: string): string {
  return posix.join(path, '.');
}

function idOf(item: NonNullable<PartSettings['secrets' | 'directories' | 'certificates']>[number]): string {
  if (typeof item === 'string') return item;
  if ('path' in item) return idOfPath(item.path);
  const name = item.bundle ?? item.cert_file ?? defaultFileNames.certificate;
  return posix.join(posix.isAbsolute(name) ? '' : (item.directory ?? ''), name);
}
