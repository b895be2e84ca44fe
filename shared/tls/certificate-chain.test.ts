import { X509Certificate } from 'node:crypto';
import { beforeAll, expect, test } from 'vitest';
import { makeAuthority, makeCertificate, type TestCertificate } from '../../test/support/certificates.js';
import { buildCertificatePath, containsAuthority } from './certificate-chain.js';

let ca: TestCertificate;
let leaf: X509Certificate;

beforeAll(async () => {
  ca = await makeAuthority({ name: 'site CA' });
  leaf = new X509Certificate((await makeCertificate({ issuer: ca })).certificatePem);
});

test('ends the path at the self-signed certificate', () => {
  const root = new X509Certificate(ca.certificatePem);
  const path = buildCertificatePath(leaf, [leaf, root]);
  expect(path.map(({ subject }) => subject)).toEqual([leaf.subject, root.subject]);
  expect(containsAuthority(path, [root])).toBe(true);
});

test('ignores a CA with the same name and key ID but a different key', async () => {
  const impostor = new X509Certificate((await makeAuthority({ name: 'site CA' })).certificatePem);
  expect(buildCertificatePath(leaf, [impostor])).toEqual([leaf]);
});

test('ignores a CA with an unknown key type', () => {
  const ecKey = Buffer.from('06072a8648ce3d0201', 'hex');
  const der = Buffer.from(new X509Certificate(ca.certificatePem).raw);
  der[der.indexOf(ecKey) + ecKey.length - 1] = 0x7f;
  const unknownKeyCa = new X509Certificate(der);
  expect(buildCertificatePath(leaf, [unknownKeyCa])).toEqual([leaf]);
});
