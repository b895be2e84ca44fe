// An admin who has only an access file and a git checkout adds real agents, and lists and revokes their tokens.

import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { connect } from '../../../client/index.ts';
import { slipway } from '../../support/fakes/fake-terminal.ts';
import { Site, timeoutMs } from './site.ts';

const patiently = { timeout: timeoutMs, interval: 500 };

test('an admin creates user data, lists its token and revokes it with only a context', {
  timeout: 300_000,
}, async () => {
  const site = await Site.start({ SLIPWAY_NODE_DISCOVERY: 'site.example.net' });
  const personWith = async (name: string, ...flags: string[]) => {
    const env = { HOME: site.newDirectory(name) };
    const file = join(env.HOME, 'access.json');
    await slipway([
      'operator',
      'add',
      name,
      ...flags,
      '--site',
      site.directory,
      '--provisioner',
      site.api,
      '--output',
      file,
    ]);
    await slipway(['context', 'import', file], { env });
    return { env, run: (...args: string[]) => slipway(args, { env }) };
  };
  const admin = await personWith('ann', '--admin');
  const operator = await personWith('otto');
  const checkout = site.newDirectory('checkout');
  copyFileSync(join(site.directory, 'provisioner.yaml'), join(checkout, 'provisioner.yaml'));
  const before = process.cwd();
  onTestFinished(() => process.chdir(before));
  process.chdir(checkout);
  const listed = async () => JSON.parse((await admin.run('token', 'list', '--json')).out).tokens;

  for (const command of [['user-data'], ['token', 'list'], ['token', 'revoke', 'a'.repeat(64)]])
    expect(await operator.run(...command)).toMatchObject({ code: 5, out: '' });
  expect((await operator.run('user-data')).err).toContain('site.seed is not readable');
  expect((await admin.run('user-data', '--output', 'missing/user-data.yaml')).code).toBe(1);
  expect((await admin.run('user-data', '--agent-config', 'missing.yaml')).code).toBe(2);
  expect(await listed()).toEqual([]);

  expect(await admin.run('user-data', '--uses', '3', '--output', 'user-data.yaml')).toMatchObject({
    code: 0,
  });
  const [token, settings] = parse(readFileSync('user-data.yaml', 'utf8')).write_files;
  expect(parse(settings.content)).toMatchObject({ discovery: 'site.example.net:7410' });
  const env = { SLIPWAY_JWT_FILE: join(site.root, 'limited.jwt') };
  writeFileSync(env.SLIPWAY_JWT_FILE, token.content, { mode: 0o600 });
  site.namedAgent('web-1', env);
  await site.confirmed();
  const [summary] = await listed();
  expect(summary).toMatchObject({ issuedBy: 'ann', uses: 3, usesSpent: 1 });

  // On a busy machine, discovery may confirm too late for the first attempt.
  const revoke = async (word: string) => (await admin.run('token', 'revoke', word)).code;
  await expect.poll(() => revoke(summary.fingerprint.slice(0, 12)), patiently).toBe(0);
  await expect.poll(() => revoke('user-data.yaml'), patiently).toBe(0);
  expect(await revoke('0'.repeat(12))).toBe(3);
  await site.namedAgent('web-2', env).logged(/the token is on the revocation list/);
  await site.discovery.logged(/TOKEN_REVOKED/);

  // The site's own token was signed by init, and is in no list.
  await expect.poll(() => revoke(join(site.directory, 'provisioning.jwt')), patiently).toBe(0);
  await site.namedAgent('web-3').logged(/the token is on the revocation list/);
  expect(await listed()).toMatchObject([{ revokedBy: 'ann', uses: 3 }, { revokedBy: 'ann' }]);

  const client = connect({ env: admin.env });
  onTestFinished(() => client.close());
  const issued = await client.issueToken({
    uses: 2,
    validityMs: Number.POSITIVE_INFINITY,
    ephemeralMs: 60_000,
  });
  const fingerprint = issued.summary?.fingerprint ?? '';
  expect((await client.revokeTokens([fingerprint])).enforcedBy).toContain('the provisioner');
  const { value } = await client.tokens(fingerprint).next();
  expect(value).toMatchObject({ uses: 2, ephemeral: 60_000, revokedAt: expect.any(Date) });
  expect(value).not.toHaveProperty('expiresAt');
  await expect(client.issueToken({ uses: 0.5 })).rejects.toThrow('uses');
});
