import {
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  webcrypto,
  X509Certificate,
} from 'node:crypto';
import { expect, test } from 'vitest';
import { newCsr } from '../../../../shared/agent/core/own-keys.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { parseCertificates } from '../../../../shared/tls/certificate-chain.ts';
import { issueCertificate, type NewCertificate } from '../../../../shared/trust/issue-certificate.ts';
import { formatSshKey, parseSshKey } from '../../../../shared/trust/ssh.ts';
import {
  BasicConstraintsExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  X509Certificate as ParsedCertificate,
  X509CertificateGenerator,
} from '../../../../shared/trust/x509.ts';
import { defaultDenyPatterns, parseDenyList } from '../csr/deny-list.ts';
import { CertificateIssuer, type IssuerOptions } from './issuer.ts';
import { LocalSigner, parseAuthority } from './local-signer.ts';
import type { Signer, SigningRequest } from './signer.ts';
import { verifyIssued } from './verify.ts';

const [now, dayMs] = [Math.floor(Date.now() / 1000) * 1000, 86_400_000];
const clock = { now: () => now };
const identity = 'web1.example.net' as Identity;
const days = (count: number) => ({
  notBefore: new Date(now - 9 * dayMs),
  notAfter: new Date(now + count * dayMs),
});
const root = await issueCertificate({ commonName: 'root', ca: true, ...days(100) });
const other = await issueCertificate({ commonName: 'other', ca: true, ...days(100) });
const subject = { country: '', province: '', locality: '', organization: '', organizationalUnit: '' };
const csr = await newCsr({ ...subject, commonName: identity }, undefined, 'ec');
const signerOf = async (pem: string, keyPem: string) =>
  new LocalSigner({ current: await parseAuthority([pem, keyPem], [], now) }, clock);
const rootSigner = await signerOf(root.certificatePem, root.keyPem);

function issuerWith(options: Partial<IssuerOptions> = {}) {
  const issuer = new CertificateIssuer({
    signer: rootSigner,
    sshAuthority: { current: generateKeyPairSync('ed25519').privateKey },
    denyList: parseDenyList(defaultDenyPatterns),
    guard: undefined,
    serviceHosts: () => ['Slipway.ops.example.net.', '2001:db8:0::7', '*.members.example.net'],
    trusted: () => [],
    clock,
    ...options,
  });
  const issue = (names?: string[], csrPem = csr.csrPem) => {
    const tls = { directory: '/tls', names, lifetimeMs: 30 * dayMs, owner: '', group: 'www' };
    return issuer.issue(identity, { tls }, { csrPem, sshHostKey: undefined });
  };
  return { issuer, issue };
}

/** Returns an intermediate that expires in ten days. */
async function intermediateFor(publicKey: KeyObject): Promise<string> {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const pkcs8 = createPrivateKey(root.keyPem).export({ format: 'der', type: 'pkcs8' });
  const certificate = await X509CertificateGenerator.create({
    ...{ subject: 'CN=intermediate', issuer: 'CN=root', ...days(10), signingAlgorithm: algorithm },
    publicKey: publicKey.export({ format: 'der', type: 'spki' }),
    signingKey: await webcrypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
    extensions: [new BasicConstraintsExtension(true, undefined, true)],
  });
  return `${certificate.toString('pem')}\n`;
}

test.each([
  ['RSA', 'pkcs1', generateKeyPairSync('rsa', { modulusLength: 2048 })],
  ['P-384', 'sec1', generateKeyPairSync('ec', { namedCurve: 'P-384' })],
  ['P-521', 'pkcs8', generateKeyPairSync('ec', { namedCurve: 'P-521' })],
  ['Ed25519', 'pkcs8', generateKeyPairSync('ed25519')],
] as const)('signs with an %s intermediate in %s, and never outlives it', async (_, type, keys) => {
  const intermediate = await intermediateFor(keys.publicKey);
  const chain = `# root first\r\n${root.certificatePem}${intermediate}`.replaceAll('\n', '\r\n');
  const signer = await signerOf(chain, keys.privateKey.export({ format: 'pem', type }).toString());
  const result = await issuerWith({ signer }).issue(['*.example.net', '192.0.2.1', '2001:db8::1']);
  expect(result).toMatchObject({
    credentials: [{ expiresAt: now + 10 * dayMs }],
    tlsKey: { path: '/tls/key.pem', mode: 0o640 },
  });
  const [certificates, roots] =
    'files' in result ? result.files.map(({ content }) => parseCertificates(`${content}`)) : [];
  expect(certificates?.map((each) => each.subject)).toEqual(['CN=*.example.net', 'CN=intermediate']);
  expect(certificates?.[0]?.checkIP('2001:db8::1')).toBeDefined();
  expect(roots?.map((each) => each.subject)).toEqual(['CN=root']);
});

test("delivers the file's other roots after the issuing one, except those of tls.ca", async () => {
  const site = await issueCertificate({ commonName: 'site', ca: true, ...days(100) });
  const pem = [other, site, root].map(({ certificatePem }) => certificatePem).join('');
  const current = await parseAuthority([pem, root.keyPem], parseCertificates(site.certificatePem), now);
  const result = await issuerWith({ signer: new LocalSigner({ current }, clock) }).issue();
  const [, bundle] = 'files' in result ? result.files : [];
  expect(parseCertificates(`${bundle?.content}`).map((each) => each.subject)).toEqual([
    'CN=root',
    'CN=other',
  ]);
});

test.each([
  ['rsa', KeyUsageFlags.digitalSignature | KeyUsageFlags.keyEncipherment],
  ['ec', KeyUsageFlags.digitalSignature],
] as const)('gives an %s key the usages that suit it', async (type, usages) => {
  const { csrPem } = await newCsr({ ...subject, commonName: identity }, undefined, type);
  const result = await issuerWith().issue(undefined, csrPem);
  const [chain] = 'files' in result ? result.files : [];
  expect(new ParsedCertificate(`${chain?.content}`).getExtension(KeyUsagesExtension)?.usages).toBe(usages);
});

test('signs names that cannot be a common name', async () => {
  for (const name of ['192.0.2.1', `${'a'.repeat(63)}.example.net`])
    expect(await issuerWith().issue([name])).toMatchObject({ kind: 'ISSUED' });
});

test('rejects an unusable CA and names the cause', async () => {
  const child = (changes: Partial<NewCertificate>) =>
    issueCertificate({ commonName: 'child', ca: true, ...days(10), ...changes }, root);
  const [valid, leaf, expired] = await Promise.all([child({}), child({ ca: false }), child(days(-1))]);
  const site = parseCertificates(root.certificatePem);
  const encrypted = createPrivateKey(root.keyPem).export({
    format: 'pem',
    type: 'pkcs8',
    cipher: 'aes-128-cbc',
    passphrase: 'x',
  });
  for (const [pem, keyPem, trusted, message] of [
    [root.certificatePem, root.keyPem, site, 'is, or chains to, tls.ca'],
    [valid.certificatePem, valid.keyPem, site, 'is, or chains to, tls.ca'],
    [valid.certificatePem, valid.keyPem, [], 'lacks its root; add the certificate of CN=root'],
    [leaf.certificatePem + root.certificatePem, leaf.keyPem, [], 'not that of a CA'],
    [expired.certificatePem + root.certificatePem, expired.keyPem, [], 'CN=child has expired'],
    [root.certificatePem, other.keyPem, [], 'matches certificates.ca_key'],
    [root.certificatePem, encrypted.toString(), [], 'is encrypted'],
    ['', root.keyPem, [], 'no PEM certificate'],
  ] as const)
    await expect(parseAuthority([pem, keyPem], trusted, now)).rejects.toThrow(message);
});

test.each([
  'slipway.ops.example.net',
  '*.ops.example.net',
  '2001:db8::7',
  'p1.members.example.net',
  '*.members.example.net',
  'admin.choria',
  '*.privileged.choria',
])('denies the name %s', async (name) => {
  expect(await issuerWith().issue([identity, name])).toMatchObject({ reason: 'CERTIFICATE_DENIED' });
});

test('denies the hosts of cluster members, except loopback', async () => {
  const { issuer, issue } = issuerWith();
  issuer.denyHosts(() => ['prov-2.example.net', '127.0.0.1']);
  expect(await issue(['prov-2.example.net'])).toMatchObject({ reason: 'CERTIFICATE_DENIED' });
  expect(await issue(['127.0.0.1'])).toMatchObject({ kind: 'ISSUED' });
});

test('applies the same rules to the identity in an SSH certificate, and applies the guard', async () => {
  const ssh = { directory: '/etc/ssh', lifetimeMs: dayMs };
  for (const name of ['slipway.ops.example.net', 'admin.choria', 'a..b'])
    expect(issuerWith().issuer.check(name as Identity, { ssh })?.reason).toBe('CERTIFICATE_DENIED');
  expect(issuerWith({ sshAuthority: undefined }).issuer.check(identity, { ssh })?.reason).toBe(
    'SIGNING_FAILED',
  );
  expect(await issuerWith({ guard: () => 'has a role' }).issue()).toMatchObject({
    reason: 'CERTIFICATE_DENIED',
  });
});

test('rejects a CSR for another node, and a host key with extra fields', async () => {
  const { csrPem } = await newCsr({ ...subject, commonName: 'db1.example.net' }, undefined, 'ec');
  expect(await issuerWith().issue(undefined, csrPem)).toMatchObject({ reason: 'CSR_INVALID' });
  const key = { type: 'ssh-ed25519', fields: [Buffer.alloc(32, 1)] };
  expect(parseSshKey(`${formatSshKey(key)} root@host\r\n`)).toEqual(key);
  expect(parseSshKey(formatSshKey({ ...key, fields: [...key.fields, Buffer.of()] }))).toBeUndefined();
  expect(parseSshKey(`${formatSshKey(key)}AAAA`)).toBeUndefined();
});

test('rejects whatever a signer returns that differs from the request', async () => {
  const { publicKeyPem } = await newCsr({ ...subject, commonName: identity }, undefined, 'ec');
  const changed = (changes: Partial<SigningRequest>) => (request: SigningRequest) =>
    rootSigner.sign({ ...request, ...changes });
  const cases: [Signer['sign'], string][] = [
    [changed({ publicKeyPem }), "is not for the node's key"],
    [changed({ names: [identity, 'extra.example.net'] }), 'is for extra.example.net, web1'],
    [changed({ lifetimeMs: 31 * dayMs }), 'expires later than requested'],
    [changed({ lifetimeMs: 1_000 }), 'expires too soon'],
    [
      async (request) => (await rootSigner.sign(request)).with(1, new X509Certificate(other.certificatePem)),
      'was not signed by',
    ],
  ];
  for (const [sign, message] of cases) {
    const result = await issuerWith({ signer: { setting: 's', authorities: async () => [], sign } }).issue();
    expect(result).toMatchObject({ reason: 'SIGNING_FAILED', message: expect.stringContaining(message) });
  }
  const trusted = () => parseCertificates(root.certificatePem);
  expect(await issuerWith({ trusted }).issue()).toMatchObject({ kind: 'UNAVAILABLE' });
});

test.each([
  [{ ca: true }, 'is that of a CA'],
  [{ uris: ['slipway:role:operator'] }, 'slipway:role:operator'],
  [{ commonName: 'db1.example.net' }, 'CN=db1.example.net'],
  [days(101), 'outlives its CA'],
])('rejects a signed certificate with %j', async (changes, message) => {
  const leaf = await issueCertificate(
    { commonName: identity, dns: [identity], ...days(1), ...changes },
    root,
  );
  const request = {
    csrPem: '',
    publicKeyPem: leaf.certificatePem,
    names: [identity],
    lifetimeMs: 200 * dayMs,
  };
  expect(() =>
    verifyIssued(parseCertificates(leaf.certificatePem + root.certificatePem), request, [], now),
  ).toThrow(message);
});

test("rejects a CA's certificate that also contains the bytes of an ordinary one's constraints", async () => {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const { rawData } = new BasicConstraintsExtension(false, undefined, true);
  const leaf = await X509CertificateGenerator.createSelfSigned({
    serialNumber: Buffer.from(rawData).toString('hex'),
    keys: await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']),
    signingAlgorithm: algorithm,
    extensions: [new BasicConstraintsExtension(true, undefined, true)],
  });
  const publicKeyPem = leaf.toString('pem');
  const request = { csrPem: '', publicKeyPem, names: [], lifetimeMs: dayMs };
  expect(() => verifyIssued(parseCertificates(publicKeyPem), request, [], now)).toThrow('is that of a CA');
});

test('checks the names of every certificate', () => {
  const terms = {
    directory: '/t',
    names: ['slipway.ops.example.net'],
    lifetimeMs: dayMs,
    owner: '',
    group: '',
  };
  for (const request of [{ ssh: terms }, { named: [{ ...terms, names: undefined }, terms] }])
    expect(issuerWith().issuer.check(identity, request)?.reason).toBe('CERTIFICATE_DENIED');
});

test('rejects a certificate that allows more than the requested use', async () => {
  const request = { ...csr, names: [identity], lifetimeMs: dayMs };
  const chain = await rootSigner.sign(request);
  expect(() => verifyIssued(chain, { ...request, usage: 'client' }, [], now)).toThrow('but usage is client');
});
