import { X509Certificate } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { certificateAuthenticator } from '../../../../shared/grpc/server/certificate-authenticator.ts';
import { RevokedKeys } from '../../../../shared/tls/revoked-keys.ts';
import { compileRoles, defaultRolePatterns, roleUris } from '../../../../shared/tls/roles.ts';
import { keySha256 } from '../../../../shared/trust/ca-pin.ts';
import {
  makeAuthority,
  makeCertificate,
  type TestCertificateOptions,
} from '../../../../test/support/certificates.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { IssuedFiles } from './issued-files.ts';
import { KnownCertificates } from './known-certificates.ts';
import { OperatorDirectory } from './operator-directory.ts';

const ca = await makeAuthority();
const otherCa = await makeAuthority();

async function issue(name: string, options: TestCertificateOptions = {}): Promise<X509Certificate> {
  const terms = { name, issuer: ca, uris: roleUris('admin'), usages: ['clientAuth'] } as const;
  return new X509Certificate((await makeCertificate({ ...terms, ...options })).certificatePem);
}

function setUp() {
  const folder = temporaryDirectory();
  const store = new MemoryKeyedStore();
  const clock = new FakeClock(Date.now());
  const revoked = new RevokedKeys();
  const trust = { caPem: ca.certificatePem };
  const directory = new OperatorDirectory({
    known: new KnownCertificates({ store, clock, revoked, events: { publish: () => {} } }),
    files: new IssuedFiles(join(folder, 'ca.pem')),
    caPem: () => trust.caPem,
    rolesOf: compileRoles(defaultRolePatterns),
    revoked,
    clock,
  });
  const authenticator = directory.observing(certificateAuthenticator(defaultRolePatterns, clock, revoked));
  const call = (certificate: X509Certificate) =>
    authenticator.rolesOf({ sslPeerCertificate: certificate.toLegacyObject() });
  const listed = () =>
    directory
      .list()
      .map(({ name, state }) => `${name} ${state}`)
      .sort();
  return { folder, store, clock, revoked, trust, directory, call, listed };
}

it('accepts only a certificate that a trusted CA has signed for a person', async () => {
  const { directory, listed } = setUp();
  const colleague = await makeCertificate({ name: 'ops-3', issuer: ca });
  const refused = await Promise.all([
    issue('same CA name', { issuer: otherCa }),
    issue('signed by a colleague', { issuer: colleague }),
    issue('node', { uris: [] }),
    issue('server', { usages: ['serverAuth'] }),
    issue('member', { uris: [...roleUris('provisioner'), ...roleUris('operator')] }),
    issue('authority', { ca: true }),
  ]);
  expect(refused.filter((each) => directory.addIssued(each))).toEqual([]);
  expect(directory.addIssued(await issue('ops-2'))).toBe(true);
  expect(listed()).toEqual(['ops-2 VALID']);
});

it('notes a caller without waiting for the store, and reports a store that hangs', async () => {
  const { store, clock, directory, call } = setUp();
  vi.spyOn(store, 'list').mockReturnValue(new Promise(() => {}));
  // The handshake has verified its intermediate CA.
  const caller = await issue('ci\u001b[2J', { issuer: otherCa, uris: roleUris('viewer') });
  expect([...call(caller)]).toEqual(['viewer']);
  call(await issue('member', { uris: roleUris('provisioner') }));
  expect(directory.list()).toMatchObject([
    {
      name: 'ci\\u{1b}[2J',
      role: 'viewer',
      keyHash: keySha256(caller),
      state: 'VALID',
      lastUsedAt: clock.now(),
    },
  ]);
  const syncing = directory.syncBriefly();
  await clock.advance(2_000);
  expect(await syncing).toBe('no response yet');
});

it('lists a certificate as revoked, as dropped with its CA, and as expired', async () => {
  const { clock, revoked, trust, directory, call, listed } = setUp();
  const leaver = await issue('leaver');
  const stayer = await issue('stayer');
  for (const each of [leaver, stayer]) directory.addIssued(each);
  revoked.published.add(keySha256(leaver));
  expect(() => call(leaver)).toThrow('revoked');
  trust.caPem = otherCa.certificatePem;
  expect(listed()).toEqual(['leaver REVOKED', 'stayer CA_DROPPED']);
  await clock.advance(Date.parse(stayer.validTo) - clock.now() + 1);
  expect(listed()).toEqual(['leaver REVOKED', 'stayer EXPIRED']);
});

it("reads the site's files, skips damaged and unrelated ones, and checks them again for a new CA", async () => {
  const { folder, trust, directory, listed } = setUp();
  await directory.readFiles();
  mkdirSync(join(folder, 'operators'));
  const files = {
    'operator.pem': await issue('operator'),
    'unrelated.pem': await issue('unrelated'),
    'operators/a.pem': await issue('ops-2'),
    'operators/b.crt': await issue('rotated', { issuer: otherCa }),
    'operators/c.pem': '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n',
  };
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), String(content));
  await directory.readFiles();
  expect(listed()).toEqual(['operator VALID', 'ops-2 VALID']);
  trust.caPem += `\n${otherCa.certificatePem}`;
  await directory.readFiles();
  expect(listed()).toContain('rotated VALID');
});
