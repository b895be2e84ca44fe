// Runs `slipway ca rotate` against real services, with real agents and with mock nodes.

import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { copyFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '../../../cli/demo/launch/until.ts';
import {
  parseSshAuthority,
  sshFingerprintOf,
  sshPublicKeyOf,
} from '../../../services/provisioner/content/certificates/ssh-authority.ts';
import { authorityDigest } from '../../../shared/tls/certificate-chain.ts';
import { parseSshCertificate } from '../../../shared/trust/ssh.ts';
import { slipway } from '../../support/fakes/fake-terminal.ts';
import { Service, Site, timeoutMs } from './site.ts';

async function setUp() {
  const site = await Site.start();
  const path = (name: string) => join(site.directory, name);
  const read = (name: string) => readFileSync(path(name), 'utf8');
  const as = (role: string, ...args: string[]) =>
    slipway(args, {
      env: {
        SLIPWAY_PROVISIONER: site.api,
        SLIPWAY_TLS_CERT: path(`certs/${role}.pem`),
        SLIPWAY_TLS_KEY: path(`certs/${role}-key.pem`),
        SLIPWAY_TLS_CA: path('certs/ca.pem'),
      },
    });
  const rotate = (...flags: string[]) => as('operator', 'ca', 'rotate', '--site', site.directory, ...flags);
  const rotateUntil = (expected: object, ...flags: string[]) =>
    expect.poll(() => rotate(...flags), { timeout: timeoutMs, interval: 1_000 }).toMatchObject(expected);
  const writeProfile = (content: string) => {
    const profile = {
      name: 'web',
      match: { identity: '*' },
      certificate: { directory: 'tls', names: [`${content}.example.net`] },
      ssh_host_certificate: { directory: 'ssh' },
      files: [{ path: 'motd', content }],
    };
    writeFileSync(path('profiles.yaml'), JSON.stringify({ profiles: [profile] }));
  };
  writeProfile('shipped');
  await site.provisioner.logged(/profiles_reloaded/);
  // Nodes keep the token of their image.
  copyFileSync(path('provisioning.jwt'), path('image.jwt'));
  return { site, path, read, as, rotate, rotateUntil, writeProfile };
}

const prints = (pattern: RegExp, code = 6) => ({ code, out: expect.stringMatching(pattern) });

test('rotates all CAs with one agent running and one off, and ships no profile edit', {
  timeout: 600_000,
}, async () => {
  const { site, path, read, as, rotate, rotateUntil, writeProfile } = await setUp();
  const start = (name: string) =>
    site.agent({
      SLIPWAY_IDENTITY: name,
      SLIPWAY_JWT_FILE: path('image.jwt'),
      SLIPWAY_STATE_DIR: site.newDirectory(`${name}-state`),
      SLIPWAY_CONFIG_DIR: site.newDirectory(name),
    });
  const [, off] = ['on', 'off'].map((name) => {
    const hostKey = sshPublicKeyOf(generateKeyPairSync('ed25519').privateKey);
    writeFileSync(join(site.newDirectory(`${name}/ssh`), 'ssh_host_ed25519_key.pub'), hostKey);
    return start(name);
  });
  await site.confirmed(2);
  await off?.stop();
  writeProfile('pending');
  const keyFiles = ['certs/ca-key.pem', 'node-ca-key.pem', 'ssh-ca-key.pem'];
  const oldKeys = keyFiles.map(read);
  const shows = async (cas: number) => {
    for (const flags of [[], ['--ssh', '*.example.net']]) {
      const { out } = await as('viewer', 'ca', 'show', '--provisioner', site.api, ...flags);
      expect(out.match(/BEGIN|@cert-authority/g)).toHaveLength(cas);
      expect((await slipway(['ca', 'show', '--site', site.directory, ...flags])).out).toBe(out);
    }
  };

  expect((await as('viewer', 'ca', 'rotate', '--site', site.directory)).code).toBe(5);
  const settings = read('discovery.yaml');
  writeFileSync(path('discovery.yaml'), settings.replace(/^ca_statements:.*/m, ''));
  expect(await rotate()).toMatchObject({
    ...prints(/Step 1 of 3/),
    err: expect.stringContaining('does not set ca_statements'),
  });
  writeFileSync(path('discovery.yaml'), settings);
  await rotateUntil(prints(/Waiting for 1 node:\n.*\noff /), '--yes');
  await shows(2);
  expect((await rotate('--skip', 'of')).err).toContain('--skip of matches no node');
  expect(await rotate('--skip', 'off')).toMatchObject(prints(/images and user data/, 2));
  expect((await rotate('ssh')).code).toBe(2);
  expect(keyFiles.map(read)).toEqual(oldKeys);

  // The switch fails at its last file, and the next call completes it.
  const flags = ['--skip', 'off', '--yes'];
  renameSync(path('site.seed'), path('away'));
  expect((await rotate(...flags)).err).toContain('site.seed');
  renameSync(path('away'), path('site.seed'));
  expect(await rotate()).toMatchObject(prints(/Step 2 of 3/));
  await rotateUntil(prints(/Finished/, 0), ...flags);
  expect(await rotate(...flags)).toMatchObject(prints(/Nothing was changed/, 0));
  await shows(1);
  expect(['node', 'ssh'].map((ca) => JSON.parse(read(`${ca}-ca-approval.json`)))).toMatchObject([
    { TLS_CERTIFICATE: { authority: authorityDigest([read('node-ca.pem')]) } },
    {
      SSH_HOST_CERTIFICATE: { authority: sshFingerprintOf(parseSshAuthority(read('ssh-ca-key.pem'))) },
      sshTrusted: [],
    },
  ]);
  expect(read('provisioning.jwt')).not.toBe(read('image.jwt'));
  for (const name of keyFiles) expect(oldKeys).not.toContain(read(name));
  expect(keyFiles.map((name) => read(`certs/rotations/1/old/${name.replace('certs/', '')}`))).toEqual(
    oldKeys,
  );

  start('off');
  await site.provisioner.logged(/^(?=.*"identity":"off").*(renewal|update)_confirmed/);
  await until(async () => (await as('viewer', 'ca', 'status', '--site', site.directory)).code === 0, {
    what: 'ca status',
    timeoutMs,
    everyMs: 500,
  });
  for (const name of ['on', 'off']) {
    const file = (relative: string) => read(`../${name}/${relative}`);
    const certificate = new X509Certificate(file('tls/cert.pem'));
    expect(file('tls/ca.pem')).toBe(read('node-ca.pem'));
    expect(certificate.verify(new X509Certificate(read('node-ca.pem')).publicKey)).toBe(true);
    expect(parseSshCertificate(file('ssh/ssh_host_ed25519_key-cert.pub')).issuer).toBe(
      sshFingerprintOf(parseSshAuthority(read('ssh-ca-key.pem'))),
    );
    expect([file('motd'), certificate.subjectAltName]).toEqual(['shipped', 'DNS:shipped.example.net']);
  }
});

test('mock nodes rehearse one rotation after another', { tags: 'extended', timeout: 600_000 }, async () => {
  const { site, path, as, rotateUntil } = await setUp();
  const flags = ['--nodes', '3', '--node-key', '--call-home-keep-open', '--discovery', site.nodes];
  new Service(['mock-node', ...flags, '--jwt-file', path('image.jwt')], {});
  await site.confirmed(3);
  await rotateUntil(prints(/Finished/, 0), '--yes');
  await rotateUntil(prints(/Finished/, 0), 'ssh', 'site', '--yes', '--again');
  expect(await as('viewer', 'ca', 'status', '--site', site.directory)).toMatchObject(
    prints(/Statement 4: 3 of 3/, 0),
  );
});
