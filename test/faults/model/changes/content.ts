// The site's three profiles: what a revision gives each node, and which content fails its hook.

import { join } from 'node:path';
import type { Bundle } from '../../../../services/provisioner/content/profiles/bundle.js';

export const profileNames = ['cache', 'db', 'web'] as const;
export type ProfileName = (typeof profileNames)[number];

/** Relative to the root of a node's disk. Only the profile `db` has the password, which is a secret. */
export const paths = { service: 'etc/app', config: 'etc/app/config', password: 'etc/app/password' } as const;

/** The text of each profile's file. */
export interface Revision extends Readonly<Record<ProfileName, string>> {
  /** The nodes that a profile defers. */
  readonly frozen: readonly string[];
}

export interface Content {
  readonly config: string | undefined;
  readonly password: string | undefined;
}

export const firstRevision: Revision = { cache: 'cache 0', db: 'db 0', web: 'web 0', frozen: [] };

export function profileOf(identity: string): ProfileName {
  return profileNames.find((name) => identity.startsWith(name)) ?? 'web';
}

export function contentOf(revision: Revision, identity: string, secret: string): Content {
  const profile = profileOf(identity);
  return { config: revision[profile], password: profile === 'db' ? secret : undefined };
}

export function isSame(one: Content, other: Content): boolean {
  return one.config === other.config && one.password === other.password;
}

/** A text fails everywhere if it has the word "bad", and on one node if it ends with "fails on NAME". */
export function failsOn(identity: string, { config = '', password = '' }: Content): boolean {
  return [config, password].some((text) => text.includes('bad') || text.endsWith(`fails on ${identity}`));
}

/** @param disks has the root of each node's disk under the node's name */
export function bundleOf(revision: Revision, disks: string): Bundle {
  const file = (path: string, content: string) => ({ path: join(disks, '{{ identity }}', path), content });
  const freezes = revision.frozen.map((identity) => ({
    name: `frozen-${identity}`,
    match: { identity },
    defer: 'under investigation',
  }));
  const profiles = profileNames.map((name) => ({
    name,
    match: { identity: `${name}*` },
    configuration: { 'plugin.choria.server.provision': 'false' },
    secrets: name === 'db' ? 'password' : undefined,
    files: [
      file(paths.config, revision[name]),
      ...(name === 'db' ? [file(paths.password, '{{ secrets.password }}')] : []),
    ],
  }));
  const content = Buffer.from(JSON.stringify({ profiles: [...freezes, ...profiles] }));
  return { profilesFile: 'profiles.yaml', files: [{ path: 'profiles.yaml', content }] };
}
