// Writes a profile set to a temporary folder, and loads and evaluates it.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ProfileFiles } from '../../services/provisioner/content/profiles/files.ts';
import { type LoadedProfiles, loadProfiles } from '../../services/provisioner/content/profiles/load.ts';
import {
  evaluateProfiles,
  type ProfileSet,
} from '../../services/provisioner/content/profiles/profile-set.ts';
import type { SiteFeatures } from '../../services/provisioner/content/profiles/warnings.ts';
import type { Identity } from '../../shared/model/identity.ts';
import { temporaryDirectory } from './temporary-directory.ts';

type Files = Readonly<Record<string, string | Buffer>>;

/** Returns the path of profiles.yaml. */
export function writeProfiles(
  yaml: string | Buffer,
  others: Files = {},
  folder = temporaryDirectory(),
): string {
  for (const [name, content] of Object.entries({ ...others, 'profiles.yaml': yaml })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  return join(folder, 'profiles.yaml');
}

export function loaded(
  yaml: string | Buffer,
  others: Files = {},
  features?: SiteFeatures,
): Promise<LoadedProfiles> {
  return loadProfiles(new ProfileFiles(writeProfiles(yaml, others)), features);
}

/** Returns a file with one profile that matches every node. Its keys start on line 4. */
export function oneProfile(...lines: readonly string[]): string {
  return `profiles:\n  - name: p\n    match: { identity: "*" }\n${lines.map((line) => `    ${line}\n`).join('')}`;
}

export interface TestNode {
  readonly identity?: string;
  /** A string is taken as JSON. */
  readonly facts?: object | string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly extensions?: object;
}

export function replyFor(
  set: ProfileSet,
  { identity = 'n1', facts = {}, labels = {}, extensions }: TestNode = {},
) {
  const factsJson = typeof facts === 'string' ? facts : JSON.stringify(facts);
  const claimsJson = extensions && JSON.stringify({ extensions });
  return evaluateProfiles(set, {
    identity: identity as Identity,
    inventory: { factsJson },
    labels,
    claimsJson,
  })?.reply;
}
