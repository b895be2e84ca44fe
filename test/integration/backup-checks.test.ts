import { X509Certificate } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, onTestFinished, test } from 'vitest';
import { createApp } from '../../services/provisioner/app.ts';
import { loadProvisionerConfig } from '../../services/provisioner/config.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { publishRevision, storesOf } from '../support/backup-suite.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { editSettings, otherKey, siteWithStoredSecret } from '../support/secret-site.ts';

const remove = (name: string) => (site: string) => rmSync(join(site, name));
const replace = (name: string, text: string) => (site: string) => writeFileSync(join(site, name), text);

async function damageSecret(site: string): Promise<void> {
  const stores = await storesOf(site);
  const entry = await stores.keyed.get('secrets', 'stored');
  const value = { ...Object(entry?.value), sealed: 'AAAA' };
  await stores.keyed.put('secrets', 'stored', value, { ifVersion: entry?.version ?? null });
  await stores.close();
}

async function startProvisioner(site: string, env: Record<string, string> = {}): Promise<void> {
  const { config } = loadProvisionerConfig({ file: join(site, 'provisioner.yaml'), env });
  const app = await createApp(config, silentLogger(), { env: {} });
  onTestFinished(() => app.stop());
}

test.for<[string, (site: string) => unknown, string]>([
  ['a missing key', remove('digest.key'), 'digest.key cannot be used'],
  ['another key', replace('digest.key', otherKey), 'cannot decrypt 1 stored secret (stored)'],
  [
    'no setting for the key',
    (site) => editSettings(site, { digest_key_file: undefined }),
    'has no digest_key',
  ],
  ['a damaged stored secret', damageSecret, 'is damaged'],
  ['a missing secret', remove('secrets/shared'), 'the secret shared'],
  ['a secret in both places', replace('secrets/stored', 'twice'), 'both stored and in secrets_dir'],
  ['an invalid revision', (site) => publishRevision(site, 'profiles: 7'), 'profiles.yaml'],
  ['invalid settings', (site) => editSettings(site, { workers: 'many' }), 'provisioner.yaml: workers'],
  ["a missing service's key", remove('certs/discovery-key.pem'), 'discovery.yaml: tls.key'],
  ["a damaged CA's key", replace('certs/ca-key.pem', 'x'), 'certs/ca-key.pem is not the key'],
])('keeps the good archive, saves the data and fails like the dry run for %s', async ([, damage, fault]) => {
  const { site, file, ok, run } = await siteWithStoredSecret();
  await ok('backup', file);
  const good = readFileSync(file);
  await damage(site);
  const failure = { code: 1, err: expect.stringContaining(fault) };
  expect(await run('backup', file, '--force')).toMatchObject(failure);
  expect(readFileSync(file).equals(good)).toBe(true);
  expect(await run('restore', `${file}.faulty`, '--dry-run')).toMatchObject(failure);
});

test('saves a site with an expired certificate under a new name, from which it can be repaired', async () => {
  const { root, site, file, target, ok } = await siteWithStoredSecret();
  const expiry = Date.parse(new X509Certificate(readFileSync(join(site, 'certs/provisioner.pem'))).validTo);
  const options = { env: { HOME: root }, now: new Date(expiry + 1_000) };
  expect(await slipway(['backup', file, '--site', site], options)).toMatchObject({
    code: 1,
    err: expect.stringMatching(/tls.cert: .*expired/),
  });
  await ok('restore', file, target);
});

test('checks an encrypted backup without an identity, and without a temporary directory', async () => {
  const { root, site } = await siteWithStoredSecret();
  const directory = join(root, 'backups');
  mkdirSync(directory);
  const recipient = await identityToRecipient(await generateX25519Identity());
  const argv = ['backup', join(directory, 'b'), '--force', '--site', site, '--recipient', recipient];
  const backUp = () => slipway(argv, { env: { HOME: root, TMPDIR: join(root, 'absent') }, now: new Date() });
  expect((await backUp()).code).toBe(0);
  writeFileSync(join(site, 'digest.key'), otherKey);
  expect((await backUp()).code).toBe(1);
  expect(readdirSync(directory)).toEqual(['b', 'b.faulty']);
  expect(readFileSync(join(directory, 'b.faulty'), 'latin1')).toMatch(/^age-encryption/);
});

test.for<[string, (path: string, settings: Record<string, object>) => object]>([
  ['digest.key', (path) => ({ digest_key_file: path })],
  ['provisioning.secret', (path) => ({ token_file: path })],
  ['site.seed', (path) => ({ jwt_signing_key: path })],
  ['site.public', (path) => ({ jwt_verify_cert: path })],
  ['certs/provisioner-key.pem', (path, { tls }) => ({ tls: { ...tls, key: path } })],
  ['certs/provisioner.pem', (path, { tls }) => ({ tls: { ...tls, cert: path } })],
  ['certs/ca.pem', (path, { tls }) => ({ tls: { ...tls, ca: path } })],
  ['node-ca.pem', (path, { certificates }) => ({ certificates: { ...certificates, ca_cert: path } })],
  ['node-ca-key.pem', (path, { certificates }) => ({ certificates: { ...certificates, ca_key: path } })],
  ['ssh-ca-key.pem', (path, { certificates }) => ({ certificates: { ...certificates, ssh_ca_key: path } })],
  ['revoked-tokens.txt', (path) => ({ revoked_tokens: path })],
  ['ca-statements.json', (path) => ({ ca_statements: path })],
])('only warns if the provisioner reads %s from outside the site', async ([name, settingsFor]) => {
  const { root, site, file, ok, run } = await siteWithStoredSecret();
  await ok('backup', file);
  const outside = join(root, basename(name));
  writeFileSync(outside, readFileSync(join(site, name)), { mode: 0o600 });
  editSettings(site, settingsFor(outside, editSettings(site, {})));
  const { code, err } = await run('backup', file, '--force');
  expect(code, err).toBe(0);
  expect(err).toMatch(new RegExp(`warning: a restore also needs a file.* '?${outside}`));
  expect(existsSync(`${file}.faulty`)).toBe(false);
});

test('warns about a secret that is a link out of the site', async () => {
  const { root, site, file, run } = await siteWithStoredSecret();
  renameSync(join(site, 'secrets/shared'), join(root, 'shared'));
  symlinkSync(join(root, 'shared'), join(site, 'secrets/shared'));
  expect(await run('backup', file)).toMatchObject({
    code: 0,
    err: expect.stringContaining('lacks the secret secrets/shared'),
  });
});

test('accepts settings that need the environment only while the provisioner runs with that file', async () => {
  const { site, file, run } = await siteWithStoredSecret();
  editSettings(site, { digest_key_file: undefined });
  await startProvisioner(site, { SLIPWAY_DIGEST_KEY_FILE: join(site, 'digest.key') });
  expect(await run('backup', file)).toMatchObject({
    code: 0,
    err: expect.stringContaining('environment variables'),
  });
  editSettings(site, { workers: 'many' });
  expect((await run('backup', file, '--force')).code).toBe(1);
});

test('fails if the running provisioner lacks the key too', async () => {
  const { site, file, run } = await siteWithStoredSecret();
  editSettings(site, { digest_key_file: undefined });
  await startProvisioner(site);
  expect((await run('backup', file)).code).toBe(1);
});
