import { KeyObject, X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  dayMs,
  makeAuthority,
  makeCertificate,
  type TestCertificate,
} from '../../../../test/support/certificates.ts';
import { certifiedKey } from './ek-certificate.ts';

const root = await makeAuthority({ name: 'root' });
const middle = await makeAuthority({ name: 'middle', issuer: root });
const leaf = await makeCertificate({ issuer: middle });
const parse = ({ certificatePem }: TestCertificate) => new X509Certificate(certificatePem);
const padded = (...all: TestCertificate[]) =>
  Buffer.concat([...all.map((each) => parse(each).raw), Buffer.alloc(9)]);
const check = (own: TestCertificate, sent: TestCertificate[], trusted = root, now = Date.now()) =>
  certifiedKey({ certificate: padded(own), intermediates: padded(...sent) }, [parse(trusted)], now);

test('accepts a padded chain, also beside an expired copy of its intermediate', async () => {
  const dates = { notBefore: new Date(0), notAfter: new Date(dayMs) };
  const expired = await makeAuthority({ name: 'middle', issuer: root, keys: middle.keys, ...dates });
  expect(check(leaf, [expired, middle])).toBeInstanceOf(KeyObject);
  expect(check(leaf, [], middle)).toBeInstanceOf(KeyObject);
  expect(check(leaf, [expired])).toContain('valid only');
});

test("rejects a missing intermediate, the node's own root, an issuer that is no CA, and wrong dates", async () => {
  const unknown = 'not a CA in attestation.tpm_ca';
  expect(check(leaf, [])).toContain(unknown);
  expect(check(leaf, [middle, root], await makeAuthority({ name: 'root' }))).toContain(unknown);
  expect(check(await makeCertificate({ name: 'forged', issuer: leaf }), [leaf, middle])).toContain(unknown);
  expect(check(leaf, [middle], root, 0)).toContain('valid only');
  expect(check(middle, [])).toContain('that of a CA');
});

test('rejects a certificate with any damaged byte, and does not throw', () => {
  const { raw } = parse(leaf);
  for (let at = 0; at < raw.length; at += 3) {
    const certificate = Buffer.from(raw.map((byte, index) => (index === at ? byte ^ 0x55 : byte)));
    expect(certifiedKey({ certificate, intermediates: Buffer.of() }, [parse(middle)], Date.now())).toBeTypeOf(
      'string',
    );
  }
});
