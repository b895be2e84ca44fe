// The site's profiles and its helper: what a revision gives each node, and which content fails on it.

import { join } from 'node:path';
import type { Bundle } from '../../../../services/provisioner/content/profiles/bundle.ts';

export const profileNames = ['cache', 'db', 'web'] as const;
/** The first revision lacks these. Until a revision has them, `mail*` waits, and the helper serves `legacy*`. */
const laterProfileNames = ['legacy', 'mail'] as const;
const allProfileNames = [...profileNames, ...laterProfileNames];
export type ProfileName = (typeof allProfileNames)[number];

/** Relative to the root of a node's disk. Only the profile `db` has the password, which is a secret. */
export const paths = { service: 'etc/app', config: 'etc/app/config', password: 'etc/app/password' } as const;

/** The text of each profile's file. */
export interface Revision extends Readonly<Partial<Record<ProfileName, string>>> {
  /** The nodes that a profile defers. */
  readonly frozen: readonly string[];
}

export interface Content {
  readonly config: string | undefined;
  readonly password: string | undefined;
}

export const firstRevision: Revision = { cache: 'cache 0', db: 'db 0', web: 'web 0', frozen: [] };

/** The agent would look up a name with a process, which takes real time. */
const invalidOwner = String(2 ** 32 - 1);
const configuration = { 'plugin.choria.server.provision': 'false' };

export function profileOf(identity: string): ProfileName {
  return allProfileNames.find((name) => identity.startsWith(name)) ?? 'web';
}

export function hasProfile(revision: Revision, identity: string): boolean {
  return revision[profileOf(identity)] !== undefined;
}

export function isServedByHelper(revision: Revision, identity: string): boolean {
  return profileOf(identity) === 'legacy' && !hasProfile(revision, identity);
}

export function contentOf(revision: Revision, identity: string, secret: string): Content {
  const profile = profileOf(identity);
  return { config: revision[profile], password: profile === 'db' ? secret : undefined };
}

export function isSame(one: Content, other: Content): boolean {
  return one.config === other.config && one.password === other.password;
}

/** Such a file has an owner that no node has, so the node rejects Configure. */
export function isRejected(config = ''): boolean {
  return config.endsWith('is rejected');
}

/** A text fails everywhere if it has the word "bad", and on one node if it ends with "fails on NAME". */
export function failsOn(identity: string, { config = '', password = '' }: Content): boolean {
  if (isRejected(config)) return true;
  return [config, password].some((text) => text.includes('bad') || text.endsWith(`fails on ${identity}`));
}

/** @param disks has the root of each node's disk under the node's name */
export function bundleOf(revision: Revision, disks: string): Bundle {
  const file = (path: string, content = '') => ({
    path: join(disks, '{{ identity }}', path),
    content,
    owner: isRejected(content) ? invalidOwner : undefined,
  });
  const freezes = revision.frozen.map((identity) => ({
    name: `frozen-${identity}`,
    match: { identity },
    defer: 'under investigation',
  }));
  const profiles = allProfileNames
    .filter((name) => revision[name] !== undefined)
    .map((name) => ({
      name,
      match: { identity: `${name}*` },
      configuration,
      secrets: name === 'db' ? 'password' : undefined,
      files: [
        file(paths.config, revision[name]),
        ...(name === 'db' ? [file(paths.password, '{{ secrets.password }}')] : []),
      ],
    }));
  const content = Buffer.from(JSON.stringify({ profiles: [...freezes, ...profiles] }));
  return { profilesFile: 'profiles.yaml', files: [{ path: 'profiles.yaml', content }] };
}

/** @param text undefined if the helper's backend is down, so that its reply has no files */
export function helperReplyOf(identity: string, text: string | undefined, disks: string): object {
  if (profileOf(identity) !== 'legacy') return { defer: true, msg: 'unknown machine' };
  const path = join(disks, identity, paths.config);
  return { configuration, files: text === undefined ? [] : [{ path, content: text }] };
}
