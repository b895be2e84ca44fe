// Compares the provisioner's judgement of CA chains and names with that of `openssl verify`.

import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { CertificateIssuer } from '../../services/provisioner/content/certificates/issuer.ts';
import { LocalSigner, parseAuthority } from '../../services/provisioner/content/certificates/local-signer.ts';
import { parseDenyList } from '../../services/provisioner/content/csr/deny-list.ts';
import { newCsr } from '../../shared/agent/core/own-keys.ts';
import { systemClock as clock } from '../../shared/async/clock.ts';
import { messageOf } from '../../shared/errors.ts';
import type { Identity } from '../../shared/model/identity.ts';
import { parseCertificates } from '../../shared/tls/certificate-chain.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const identity = 'web.example.net' as Identity;
const subject = { country: '', province: '', locality: '', organization: '', organizationalUnit: '' };
const { csrPem } = await newCsr({ ...subject, commonName: identity }, undefined, 'ec');
let cwd: string;
const read = (name: string) => readFileSync(join(cwd, name), 'utf8');

beforeEach(() => {
  cwd = temporaryDirectory();
  writeFileSync(join(cwd, 'conf'), `[req]\ndistinguished_name=acme\n[acme]\nO=ACME\n[web]\nCN=${identity}\n`);
});

/** Writes NAME.pem and NAME.key. A word of `options` that starts with + is an extension. */
function make(name: string, issuer: string | undefined, options = ''): string {
  const line = [
    `req -x509 -config conf -nodes -subj /O=Acme/CN=${name} -out ${name}.pem`,
    options.includes('-key ') ? '' : `-keyout ${name}.key`,
    /-(new)?key /.test(options) ? '' : '-newkey ec -pkeyopt ec_paramgen_curve:P-256',
    options.includes('basicConstraints') ? '' : '+basicConstraints=critical,CA:TRUE',
    issuer && `-CA ${issuer}.pem -CAkey ${issuer}.key`,
    options,
  ];
  execFileSync('openssl', line.join(' ').replaceAll('+', '-addext ').trim().split(/ +/), {
    cwd,
    stdio: 'pipe',
  });
  return read(`${name}.pem`);
}

function verifies(chain: string, purpose = 'sslserver'): boolean {
  writeFileSync(join(cwd, 'chain'), chain);
  const line = `verify -auth_level 2 -purpose ${purpose} -CAfile root.pem -untrusted chain chain`;
  return spawnSync('openssl', line.split(' '), { cwd }).status === 0;
}

/** Returns cert.pem, or the error's message. */
async function issue(pem: string, name: string): Promise<string> {
  const current = await parseAuthority([pem, read('own.key')], [], clock.now()).catch(messageOf);
  if (typeof current === 'string') return `at load: ${current}`;
  const policy = { denyList: parseDenyList([]), guard: undefined, serviceHosts: () => [], trusted: () => [] };
  const issuer = new CertificateIssuer({
    signer: new LocalSigner({ current }, clock),
    sshAuthority: undefined,
    clock,
    ...policy,
  });
  const tls = { directory: '/tls', names: [name], lifetimeMs: 3_600_000, owner: '', group: '' };
  const result = await issuer.issue(identity, { tls }, { csrPem, sshHostKey: undefined });
  return result.kind === 'ISSUED' ? `${result.files[0]?.content}` : result.message;
}

const permit = (name: string) => `+nameConstraints=critical,permitted;${name}`;
const exclude = (name: string) => `+nameConstraints=critical,excluded;${name}`;

test.each([
  ['-newkey rsa:2048 -sha1', '', identity],
  ['-newkey rsa:2048', '-newkey ed25519 -sigopt rsa_padding_mode:pss', identity],
  ['-newkey ed25519', '-newkey rsa:2048', identity],
  ['+basicConstraints=CA:TRUE,pathlen:1', '+basicConstraints=CA:TRUE,pathlen:0', identity],
  ['+1.2.3.4=DER:0500', '+extendedKeyUsage=serverAuth +certificatePolicies=critical,1.2.3', identity],
  [permit('DNS:Example.NET'), '', 'example.net'],
  [permit('DNS:.example.net'), exclude('DNS:.db.example.net'), '*.example.net'],
  [permit('DNS:example.net'), '', '192.0.2.1'],
  [permit('IP:192.0.2.0/255.255.255.0'), '', '192.0.2.1'],
  [permit('IP:2001:db8::/ffff:ffff::'), '', '2001:db8::1'],
  [permit('dirName:acme'), '', identity],
  [permit('email:example.net'), '+subjectAltName=email:pki@example.net', identity],
])('issues under the root "%s" and the CA "%s" for %s', async (root, own, name) => {
  const issued = await issue(make('root', undefined, root) + make('own', 'root', own), name);
  expect(verifies(issued), issued).toBe(true);
});

test.each([
  ['-newkey rsa:1024', '', identity, /at load.*CN=root has a weak/],
  ['', '-sha1', identity, /at load.*CN=own is signed with a weak/],
  ['-newkey rsa:2048', '-md5', identity, /at load.*CN=own is signed with a weak/],
  ['+basicConstraints=CA:TRUE,pathlen:0', '', identity, /at load.*path length limit of 0/],
  ['+keyUsage=digitalSignature', '', identity, /at load.*CN=root.*keyCertSign/],
  ['', '+keyUsage=digitalSignature', identity, /at load.*keyCertSign/],
  ['+extendedKeyUsage=clientAuth', '+extendedKeyUsage=serverAuth', identity, /at load.*serverAuth/],
  ['', '+extendedKeyUsage=anyExtendedKeyUsage', identity, /at load.*serverAuth/],
  ['+1.2.3.4=critical,DER:0500', '', identity, /at load.*1\.2\.3\.4/],
  [permit('dirName:web'), '', identity, /at load.*permitted: dirName/],
  [permit('DNS:example.net'), '+subjectAltName=DNS:ca.example.org', identity, /at load.*ca.example.org/],
  [permit('email:example.net'), '-subj /CN=own/emailAddress=pki@example.org', identity, /at load.*pki@/],
  [permit('DNS:example.net'), '', 'web', /CN=root forbid web \(permitted: DNS:example.net\)/],
  ['', permit('DNS:example.net'), 'badexample.net', /permitted/],
  ['', permit('DNS:.example.net'), 'example.net', /permitted/],
  ['', permit(`DNS:${identity}`), '*.example.net', /permitted/],
  ['', exclude('DNS:example.net'), '*.example.net', /excluded/],
  ['', permit('IP:192.0.2.0/255.255.255.0'), '2001:db8::1', /permitted: IP:192.0.2.0\/24/],
  ['', exclude('IP:0.0.0.0/0.0.0.0'), '192.0.2.1', /excluded/],
  ['', exclude('dirName:web'), identity, /excluded: dirName/],
])('refuses under the root "%s" and the CA "%s" for %s', async (root, own, name, message) => {
  const pem = make('root', undefined, root) + make('own', 'root', own);
  const leaf = `-subj /CN=${name} +basicConstraints=CA:FALSE +subjectAltName=${isIP(name) ? 'IP' : 'DNS'}:${name}`;
  expect(verifies(make('leaf', 'own', leaf) + pem)).toBe(false);
  expect(await issue(pem, name)).toMatch(message);
});

test('refuses a wildcard that covers an excluded host', async () => {
  const pem = make('own', undefined, exclude('DNS:db.example.net'));
  expect(await issue(pem, '*.example.net')).toContain('excluded: DNS:db.example.net');
});

test('selects the same chain among copies in any order, and refuses if one leads to tls.ca', async () => {
  const copy = (name: string, issuer: string | undefined, options: string) =>
    make(name, issuer, `-key ${name}.key ${options}`);
  const foreign = make('foreign', undefined, '-days 900');
  const all = [make('root', undefined, '-days 3'), make('own', 'root', '-days 2')];
  const best = [copy('own', 'root', '-days 50'), copy('root', undefined, '-days 90')];
  all.push(...best, copy('own', 'root', '-days 80 -sha1'), copy('own', 'foreign', '-days 800'));
  all.push(make('cross', 'foreign', '-key root.key -subj /O=Acme/CN=root -days 800'));
  const load = (pems: string[], trusted = '') =>
    parseAuthority([pems.join(''), read('own.key')], parseCertificates(trusted), clock.now());
  for (const index of all.keys())
    expect((await load([...all.slice(index), ...all])).chain.map(String)).toEqual(best);
  expect(verifies(await issue(all.join(''), identity))).toBe(true);
  await expect(load(all, foreign)).rejects.toThrow('chains to, tls.ca');
});

test('a CA for clients only signs client certificates, unless the site requires serverAuth as a new one does', async () => {
  const pem =
    make('root', undefined, '+extendedKeyUsage=clientAuth') + make('own', 'root', permit('DNS:example.net'));
  const issued = await issue(pem, identity);
  expect([verifies(issued, 'sslclient'), parseCertificates(issued)[0]?.keyUsage]).toEqual([
    true,
    ['1.3.6.1.5.5.7.3.2'],
  ]);

  await slipway(['init', join(cwd, 'site'), '--host', '127.0.0.1'], { now: new Date() });
  writeFileSync(join(cwd, 'site/node-ca.pem'), pem);
  writeFileSync(join(cwd, 'site/node-ca-key.pem'), read('own.key'));
  const settings = join(cwd, 'site/provisioner.yaml');
  const check = () => slipway(['config', 'check', 'provisioner', settings]);
  expect((await check()).err).toContain('CN=root has an extended key usage without serverAuth');
  writeFileSync(
    settings,
    read('site/provisioner.yaml').replace('certificates:\n', '$&  require_server_auth: false\n'),
  );
  expect(await check()).toMatchObject({ code: 0 });
});
