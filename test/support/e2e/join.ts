// Boots the machines of a KeySite with join tokens and JWTs.

import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'vitest';
import { parse, stringify } from 'yaml';
import { JwtEndpoint, type Mint } from '../issuers/jwt-endpoint.ts';
import { Machine } from './node-keys/machine.ts';
import { eventually } from './node-keys/program.ts';
import type { KeySite, Settings } from './node-keys/site.ts';

/** Returns the arguments of `slipway user-data` for a rule. */
export function userDataFor(site: KeySite, rule: string): string[] {
  writeFileSync(site.path('joining.yaml'), 'join_command: get-jwt\n');
  return ['user-data', '--join', rule, '--agent-config', site.path('joining.yaml')];
}

/** Returns the path of a file with the token from new user data. */
export async function joinToken(site: KeySite, rule: string, ...flags: string[]): Promise<string> {
  const { code, out, err } = await site.cli(...userDataFor(site, rule), '--site', site.directory, ...flags);
  expect(code, err).toBe(0);
  const file = site.path(`${randomUUID()}.jwt`);
  writeFileSync(file, parse(out).write_files[0].content);
  return file;
}

/** Writes a profile for each match, which delivers a certificate and a file with a secret and the given text. */
export function writeSecretProfiles(
  site: KeySite,
  all: readonly (readonly [match: Settings, text: string])[],
): void {
  mkdirSync(site.path('role-secrets'), { recursive: true });
  writeFileSync(site.path('role-secrets/password'), 'hunter2', { mode: 0o600 });
  const profiles = all.map(([match, text], index) => ({
    name: `role-${index}`,
    match,
    secrets: ['password'],
    certificate: { directory: 'tls' },
    files: [{ path: 'secret.txt', content: `{{ secrets.password }} ${text}` }],
  }));
  writeFileSync(site.path('profiles.yaml'), stringify({ secrets_dir: 'role-secrets', profiles }));
}

export function secretOf(machine: Machine): string | undefined {
  const file = machine.path('node/secret.txt');
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}

export async function bootWithJwt(site: KeySite, identity: string, mint: Mint, settings: Settings) {
  const endpoint = await JwtEndpoint.start(mint);
  const machine = await Machine.prepare(site, identity, { join_command: endpoint.command, ...settings });
  return Object.assign(await machine.start(), { endpoint });
}

/** Waits until `slipway why --verbose` shows the text, and returns its output on one line. */
export function whyShows(site: KeySite, identity: string, text: string): Promise<string> {
  return eventually(`"${text}" for ${identity}`, async () => {
    const { out, err } = await site.cli('why', identity, '--verbose');
    const output = (out + err).replaceAll(/\s+/g, ' ');
    return output.includes(text) && output;
  });
}
