import { X509Certificate } from 'node:crypto';
import { beforeAll, expect, test } from 'vitest';
import {
  dayMs,
  makeAuthority,
  makeCertificate,
  type TestCertificate,
} from '../../test/support/certificates.ts';
import { buildCertificatePath, containsAuthority, servicePath } from './certificate-chain.ts';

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

test("selects a service's longest-lived valid path to tls.ca in any order", async () => {
  const day = (count: number) => new Date(Date.now() + count * dayMs);
  const old = await makeAuthority({ name: 'services', issuer: ca, notAfter: day(2) });
  const copy = (changes: object) =>
    makeAuthority({ name: 'services', keys: old.keys, issuer: ca, ...changes });
  const renewed = await copy({ notAfter: day(9) });
  const foreign = await makeAuthority({ name: 'foreign', key: 'ED25519' });
  const copies = [old, await copy({ notBefore: day(1) }), renewed, await copy({ issuer: foreign }), foreign];
  const service = await makeCertificate({ issuer: old });
  const parse = (...all: TestCertificate[]) => all.map((each) => new X509Certificate(each.certificatePem));
  for (const order of [copies, copies.toReversed()])
    expect(servicePath(parse(service, ...order), parse(ca), Date.now()).join()).toBe(
      parse(service, renewed, ca).join(),
    );
});
