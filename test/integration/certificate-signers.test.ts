// Tests the signers with real files, a real Vault server and the real ssh-keygen.

import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createAuthorities } from '../../cli/site/certs/authorities.ts';
import { sitePaths } from '../../cli/site/file-table.ts';
import { type OpenOptions, openCertificates } from '../../services/provisioner/content/certificates/open.ts';
import { VaultSigner } from '../../services/provisioner/content/certificates/vault-signer.ts';
import { parseDenyList } from '../../services/provisioner/content/csr/deny-list.ts';
import { certificatesFields } from '../../services/provisioner/settings/certificates.ts';
import { newCsr } from '../../shared/agent/core/own-keys.ts';
import { parseCredential } from '../../shared/agent/state/parse-credential.ts';
import { systemClock } from '../../shared/async/clock.ts';
import type { Identity } from '../../shared/model/identity.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { expiryOf, parseCertificates } from '../../shared/tls/certificate-chain.ts';
import { parseSshKey } from '../../shared/trust/ssh.ts';
import { dayMs, makeAuthority } from '../support/certificates.ts';
import { hasVault, startVaultServer } from '../support/servers/vault.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const identity = 'web1.example.net' as Identity;
const subject = { country: '', province: '', locality: '', organization: '', organizationalUnit: '' };
const { csrPem } = await newCsr({ ...subject, commonName: identity }, undefined, 'ec');
const isMissing = (program: string) => spawnSync(program, ['-?']).error !== undefined;
const run = (program: string, ...args: string[]) => execFileSync(program, args, { encoding: 'utf8' });

async function open(
  settings: object,
  trusted: OpenOptions['trusted'] = () => [],
  changes: Partial<OpenOptions> = {},
) {
  const policy = { denyList: parseDenyList([]), guard: undefined, serviceHosts: () => [], trusted };
  const options = { ...policy, clock: systemClock, log: silentLogger(), ...changes };
  const certificates = await openCertificates(certificatesFields.parse(settings), options);
  onTestFinished(certificates.close);
  const issue = (names?: string[]) => {
    const tls = { directory: '/tls', names, lifetimeMs: 3_600_000, owner: '', group: '' };
    return certificates.issuer.issue(identity, { tls }, { csrPem, sshHostKey: undefined });
  };
  return { ...certificates, issue };
}

function fileWith(text: string): string {
  const path = join(temporaryDirectory(), 'file');
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

const unavailable = (text: string) => ({ kind: 'UNAVAILABLE', message: expect.stringContaining(text) });

test('keeps existing CAs, reloads changed files, and keeps the last good CA meanwhile', async () => {
  const [site, next] = [temporaryDirectory(), temporaryDirectory()];
  expect(await createAuthorities(site, new Date())).toHaveLength(3);
  expect(await createAuthorities(site, new Date())).toEqual([]);
  await createAuthorities(next, new Date(Date.now() - 86_400_000));
  const { nodeCa: ca_cert, nodeCaKey: ca_key } = sitePaths;
  const { states, issue } = await open({ ca_cert: join(site, ca_cert), ca_key: join(site, ca_key) });
  const expiresAt = states()[0]?.expiresAt ?? 0;
  copyFileSync(join(next, ca_key), join(site, ca_key));
  await expect.poll(() => states()[0]?.problem).toContain('the previous CA stays in use');
  expect(await issue()).toMatchObject({ kind: 'ISSUED' });
  copyFileSync(join(next, ca_cert), join(site, ca_cert));
  await expect.poll(() => states()[0]?.problem).toBeUndefined();
  expect(states()[0]?.expiresAt).toBeLessThan(expiresAt);
});

test.each([
  [{ ca_cert: 'a' }, 'is required with certificates.ca_cert'],
  [{ vault: { url: 'https://vault.example.net' } }, 'is required with certificates.vault.url'],
  [{ vault: { url: 'http://vault.example.net', role: 'r', token_file: 't' } }, 'http is only for loopback'],
  [{ vault: { mount: '../sys' } }, 'the path of a PKI engine'],
])('rejects the settings %j', (settings, message) => {
  expect(certificatesFields.safeParse(settings).error?.message).toContain(message);
});

test('ssh-keygen accepts a certificate for each type of host key', async ({ skip }) => {
  skip(isMissing('ssh-keygen'), 'ssh-keygen is not on the PATH');
  const directory = temporaryDirectory();
  const keygen = (type: string, name: string, passphrase = '') => {
    run('ssh-keygen', '-q', '-t', type, '-N', passphrase, '-f', join(directory, name));
    return join(directory, name);
  };
  const fingerprint = (path: string) => run('ssh-keygen', '-l', '-f', `${path}.pub`).split(' ')[1];
  const authority = keygen('ed25519', 'ca');
  const { issuer } = await open({ ssh_ca_key: authority });
  for (const type of ['ed25519', 'ecdsa', 'rsa']) {
    const host = keygen(type, `ssh_host_${type}_key`);
    const keys = { csrPem: '', sshHostKey: parseSshKey(readFileSync(`${host}.pub`, 'utf8')) };
    const result = await issuer.issue(identity, { ssh: { directory, lifetimeMs: 120_000 } }, keys);
    for (const { path, content } of 'files' in result ? result.files : []) writeFileSync(path, content);
    // ssh-keygen also verifies the signature.
    const listing = run('ssh-keygen', '-L', '-f', `${host}-cert.pub`).replace(/\s+/g, ' ');
    for (const part of [
      'host certificate',
      fingerprint(host),
      fingerprint(authority),
      `Principals: ${identity} Critical`,
    ])
      expect(listing).toContain(part);
  }
  await expect(open({ ssh_ca_key: join(directory, 'ssh_host_rsa_key') })).rejects.toThrow('must be Ed25519');
  await expect(open({ ssh_ca_key: keygen('ed25519', 'locked', 'secret') })).rejects.toThrow(
    'has a passphrase',
  );
});

test('defers if the server redirects, hangs or sends nonsense, and never reveals the token', async () => {
  const paths: unknown[] = [];
  let handle: RequestListener = (_, response) => response.writeHead(502).end('<html>');
  const server = createServer((request, response) => {
    paths.push([request.url, request.headers['x-vault-namespace'], request.headers['x-vault-token']]);
    handle(request, response);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const vault = {
    url,
    role: 'r',
    namespace: 'team/a',
    token_file: fileWith('\ufeffs.secret\r\n'),
    timeout: '2s',
  };
  const { issue, states } = await open({ vault });
  expect(states()[0]?.problem).toBe('HTTP 502');
  const cases: [RequestListener, string][] = [
    [
      (_, response) => response.writeHead(307, { location: `${url}elsewhere` }).end(),
      'redirects are not followed',
    ],
    [(_, response) => response.end('x'.repeat(1 << 20)), 'too large'],
    [(_, response) => response.end('{"data":{"certificate":7}}'), 'no valid certificate'],
    [(_, response) => response.writeHead(500).end('{"errors":["bad s.secret"]}'), 'HTTP 500: bad [token]'],
    [(_, response) => response.write('{'), 'timed out after 2s'],
  ];
  for (const [handler, message] of cases) {
    handle = handler;
    expect(await issue()).toEqual(unavailable(message));
  }
  expect(paths).toEqual([
    ['/v1/pki/cert/ca_chain', 'team/a', undefined],
    ...cases.map(() => ['/v1/pki/sign/r', 'team/a', 's.secret']),
  ]);
});

/** Starts a server with an empty PKI engine. `vault` runs a command against it. */
async function startVault() {
  const { run: vault, url, caFile: ca_file, stop } = await startVaultServer();
  onTestFinished(stop);
  vault('secrets enable pki');
  return { vault, url, ca_file };
}

test('signs through Vault, and defers while its token has expired or it is sealed', async ({ skip }) => {
  skip(!hasVault, 'vault is not on the PATH; conda-forge has it');
  const { vault, url, ca_file } = await startVault();
  const root = vault(
    'write -field=certificate pki/root/generate/internal common_name=nodes key_type=ec ttl=48h',
  );
  vault(
    'write pki/roles/nodes allowed_domains=example.net allow_subdomains=true key_type=ec use_csr_common_name=false use_csr_sans=false require_cn=false',
  );
  vault('write pki/roles/plain allowed_domains=example.net allow_subdomains=true key_type=ec');
  const token_file = fileWith('root');
  const settings = { url, role: 'nodes', token_file, ca_file };
  const { issue, states } = await open({ vault: settings });
  expect(states()).toEqual([{ name: 'certificates.vault', expiresAt: expect.any(Number) }]);

  for (const names of [undefined, ['192.0.2.1'], ['*.example.net', 'www.example.net', '2001:db8::1']])
    expect(await issue(names)).toMatchObject({ kind: 'ISSUED' });
  expect(await issue(['www.example.org'])).toMatchObject({ reason: 'SIGNING_FAILED' });
  // This role prefers the CSR's names to the requested ones.
  const plain = await open({ vault: { ...settings, role: 'plain' } });
  expect(await plain.issue(['www.example.net'])).toMatchObject({ reason: 'SIGNING_FAILED' });
  expect(await (await open({ vault: { ...settings, role: 'none' } })).issue()).toEqual(
    unavailable('unknown role'),
  );
  expect(await (await open({ vault: { ...settings, ca_file: undefined } })).issue()).toEqual(
    unavailable('set ca_file'),
  );
  await expect(open({ vault: settings }, () => parseCertificates(root))).rejects.toThrow('chains to, tls.ca');

  writeFileSync(token_file, vault('token create -ttl=1s -field=token'));
  await expect.poll(() => issue(), { interval: 500 }).toEqual(unavailable('token_file has expired'));
  expect(states()[0]?.problem).toContain('HTTP 403');
  writeFileSync(token_file, 'root\n');
  expect(await issue()).toMatchObject({ kind: 'ISSUED' });
  expect(states()[0]?.problem).toBeUndefined();
  vault('operator seal');
  expect(await issue()).toEqual(unavailable('sealed'));
});

test("identifies Vault's root or intermediate as the agent does, also after a rotation", async ({ skip }) => {
  skip(!hasVault, 'vault is not on the PATH; conda-forge has it');
  const { vault, url, ca_file } = await startVault();
  vault('secrets enable -path=intermediate pki');
  const newAuthority = {
    pki: (name: string) =>
      vault(`write -field=issuer_id pki/root/rotate/internal common_name=${name} key_type=ec ttl=48h`),
    intermediate: (name: string) => {
      const csr = vault(
        `write -field=csr intermediate/intermediate/generate/internal common_name=${name} key_type=ec`,
      );
      const chain = vault(
        `write -field=certificate pki/root/sign-intermediate csr=@${fileWith(csr)} format=pem_bundle ttl=24h`,
      );
      const reply = vault(
        `write -format=json intermediate/intermediate/set-signed certificate=@${fileWith(chain)}`,
      );
      return JSON.parse(reply).data.imported_issuers[0];
    },
  };
  const seen = new Set<unknown>();
  for (const [mount, create] of Object.entries(newAuthority)) {
    create(`${mount}-1`);
    vault(`write ${mount}/roles/nodes allowed_domains=example.net allow_subdomains=true key_type=ec`);
    const { issuer, issue } = await open({
      vault: { url, mount, role: 'nodes', token_file: fileWith('root'), ca_file },
    });
    const current = async () => (await issuer.authorities({ maxAgeMs: 0 })).TLS_CERTIFICATE;
    const expectNewAuthority = async () => {
      // The issuer returns its previous answer if Vault is slow.
      await expect.poll(current).not.toBeOneOf([undefined, ...seen]);
      // Read before signing, because the issuer also takes the CA from each new certificate.
      const announced = await current();
      const result = await issue();
      const files = 'files' in result ? result.files : [];
      const text = (name: string) =>
        Buffer.from(files.find(({ path }) => path === `/tls/${name}`)?.content ?? []).toString();
      expect(parseCertificates(text('cert.pem'))).toHaveLength(mount === 'pki' ? 1 : 2);
      const installed = parseCredential('TLS_CERTIFICATE', text('cert.pem'), '', text('ca.pem'));
      expect([installed?.authority, await current()]).toEqual([announced, announced]);
      seen.add(announced);
    };
    await expectNewAuthority();
    vault(`write ${mount}/config/issuers default=${create(`${mount}-2`)}`);
    await expectNewAuthority();
  }
});

test('starts with an expired CA, and uses a renewed copy as soon as it is valid', async () => {
  let now = Date.now();
  const dates = (from: number, to: number) => ({
    notBefore: new Date(now + from * dayMs),
    notAfter: new Date(now + to * dayMs),
  });
  const old = await makeAuthority(dates(-9, -1));
  const copy = async (from: number, to: number) =>
    (await makeAuthority({ keys: old.keys, ...dates(from, to) })).certificatePem;
  const settings = { ca_cert: fileWith(old.certificatePem), ca_key: fileWith(old.keyPem) };
  await expect(open(settings, undefined, { strict: true })).rejects.toThrow('has expired');
  const { issue, issuer, states } = await open(settings, undefined, {
    clock: { ...systemClock, now: () => now },
  });
  expect(states()[0]?.problem).toContain('has expired');
  expect(await issue()).toEqual(unavailable('has expired'));
  writeFileSync(settings.ca_cert, old.certificatePem + (await copy(1, 9)) + (await copy(-1, 2)));
  for (const days of [0, 3]) {
    now += days * dayMs;
    await issuer.reload();
    expect([states()[0]?.problem, (await issue()).kind]).toEqual([undefined, 'ISSUED']);
  }
});

test("follows the issuer of Vault's role to its end, and probes the token", async ({ skip }) => {
  skip(!hasVault, 'vault is not on the PATH; conda-forge has it');
  const { vault, url, ca_file } = await startVault();
  const newRoot = (name: string, ttl: string) =>
    vault(
      `write -field=certificate pki/root/generate/internal common_name=${name} issuer_name=${name} key_type=ec ttl=${ttl}`,
    );
  newRoot('first', '48h');
  const second = parseCertificates(newRoot('second', '30m'));
  const role = 'issuer_ref=second allowed_domains=example.net allow_subdomains=true key_type=ec';
  vault(`write pki/roles/nodes ${role} require_cn=false`);
  vault(`write pki/roles/named ${role}`);
  vault(`policy write sign ${fileWith('path "pki/sign/*" { capabilities = ["update"] }')}`);
  const token = vault('token create -policy=sign -no-default-policy -field=token');
  const settings = { url, ca_file, role: 'nodes', token_file: fileWith(token) };
  const chainWith = (changes: object) =>
    new VaultSigner(certificatesFields.parse({ vault: { ...settings, ...changes } }).vault)
      .authorities()
      .then(String);
  expect(await chainWith({})).toBe(String(second));
  expect(await chainWith({ role: 'named', token_file: fileWith('root') })).toBe(String(second));
  await expect(chainWith({ role: 'named' })).rejects.toThrow('read pki/roles/named');
  expect(await (await open({ vault: { ...settings, role: 'named' } })).issue()).toMatchObject({
    kind: 'ISSUED',
  });

  const clock = {
    ...systemClock,
    setTimer: (_: number, call: () => void) => systemClock.setTimer(200, call),
  };
  const { issue, issuer, states } = await open({ vault: settings }, undefined, { clock });
  const result = await issue();
  const credential = ('credentials' in result && result.credentials[0]) || expect.fail();
  expect([credential.expiresAt, issuer.endsWithCa(credential)]).toEqual([expiryOf(second), true]);

  writeFileSync(settings.token_file, 'wrong');
  await expect.poll(() => states()[0]?.problem).toContain('HTTP 403');
  await expect(open({ vault: settings }, undefined, { strict: true })).rejects.toThrow('HTTP 403');
  writeFileSync(settings.token_file, token);
  await expect.poll(() => states()[0]?.problem).toBeUndefined();

  // A cross-signed copy gives the same key a longer chain, but Vault still stops at the end of the role's issuer.
  const keyId = vault('read -field=key_id pki/issuer/second');
  const csr = vault(`write -field=csr pki/intermediate/cross-sign key_ref=${keyId} common_name=second`);
  const cross = vault(
    `write -field=certificate pki/issuer/first/sign-intermediate csr=@${fileWith(csr)} common_name=second ttl=24h`,
  );
  vault(`write pki/intermediate/set-signed certificate=@${fileWith(cross)}`);
  const crossed = await open({ vault: settings });
  const again = await crossed.issue();
  expect(crossed.states()[0]?.expiresAt).toBe(expiryOf(second));
  expect('credentials' in again && again.credentials.map((each) => crossed.issuer.endsWithCa(each))).toEqual([
    true,
  ]);

  vault('patch pki/roles/nodes issuer_ref=first');
  await issuer.reload();
  await expect.poll(() => states()[0]?.expiresAt).toBeGreaterThan(expiryOf(second));
  expect(issuer.endsWithCa(credential)).toBe(false);
});
