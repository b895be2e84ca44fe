import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  X509Certificate,
} from 'node:crypto';
import * as fc from 'fast-check';
import { beforeAll, describe, expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { BootKeyCache } from './boot-keys.ts';
import { issueCertificate } from './issue-certificate.ts';
import { certificateSha256, signReport, verifyReport } from './report-envelope.ts';
import { TrustError } from './trust-error.ts';
import { X509CertificateGenerator } from './x509.ts';

const lifetime = { notBefore: new Date('2026-01-01'), notAfter: new Date('2026-02-01') };
const report = Buffer.from('a report');

interface Boot {
  readonly certificate: Buffer;
  readonly key: KeyObject;
}

async function boot(): Promise<Boot> {
  const { certificatePem, keyPem } = await issueCertificate({ commonName: 'n1.example.net', ...lifetime });
  return { certificate: new X509Certificate(certificatePem).raw, key: createPrivateKey(keyPem) };
}

/** Builds a certificate for any public key. The issuer is arbitrary, because it is not verified. */
async function certificateFor(publicKey: KeyObject): Promise<Buffer> {
  const issuer = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, [
    'sign',
    'verify',
  ]);
  const certificate = await X509CertificateGenerator.create({
    ...lifetime,
    subject: 'CN=n1',
    publicKey: publicKey.export({ format: 'der', type: 'spki' }),
    signingKey: issuer.privateKey,
    signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
  });
  return Buffer.from(certificate.rawData);
}

/** Its modulus and exponent are both 3072 bits of ones. */
function slowRsaKey(): KeyObject {
  const number = Buffer.alloc(384, 0xff).toString('base64url');
  return createPublicKey({ format: 'jwk', key: { kty: 'RSA', n: number, e: number } });
}

function faultOf(attempt: () => unknown): string {
  try {
    attempt();
    return 'none';
  } catch (error) {
    if (error instanceof TrustError) return error.fault;
    throw error;
  }
}

let one: Boot;
let other: Boot;

beforeAll(async () => {
  one = await boot();
  other = await boot();
});

test('the hash of a certificate is the SHA-256 of its DER', () => {
  const { fingerprint256 } = new X509Certificate(one.certificate);
  expect(certificateSha256(one.certificate)).toBe(fingerprint256.replaceAll(':', '').toLowerCase());
});

test("accepts only a signature from the certificate's key", () => {
  const signature = signReport(report, one.key);
  const { certificate } = one;
  expect(verifyReport({ report, certificate, signature }).certificateSha256).toBe(
    certificateSha256(certificate),
  );
  const wrongSigner = { report, certificate, signature: signReport(report, other.key) };
  expect(faultOf(() => verifyReport(wrongSigner))).toBe('SIGNATURE');
  expect(faultOf(() => verifyReport({ report, certificate: other.certificate, signature }))).toBe(
    'SIGNATURE',
  );
});

test('rejects a signature over different data', () => {
  const signature = signReport(Buffer.from('of something else'), one.key);
  expect(faultOf(() => verifyReport({ report, certificate: one.certificate, signature }))).toBe('SIGNATURE');
});

test.each([
  ['P-256', generateKeyPairSync('ec', { namedCurve: 'P-256' })],
  ['P-384', generateKeyPairSync('ec', { namedCurve: 'P-384' })],
  ['P-521', generateKeyPairSync('ec', { namedCurve: 'P-521' })],
  ['ed25519', generateKeyPairSync('ed25519')],
  ['RSA of 2048 bits', generateKeyPairSync('rsa', { modulusLength: 2048 })],
])('a boot key may be %s', async (_kind, { publicKey, privateKey }) => {
  const certificate = await certificateFor(publicKey);
  verifyReport({ report, certificate, signature: signReport(report, privateKey) });
});

test.each([
  ['RSA of 1024 bits', generateKeyPairSync('rsa', { modulusLength: 1024 })],
  ['secp256k1', generateKeyPairSync('ec', { namedCurve: 'secp256k1' })],
  ['ed448', generateKeyPairSync('ed448')],
  ['x25519', generateKeyPairSync('x25519')],
  ['RSA with an exponent as long as its modulus', { publicKey: slowRsaKey() }],
])('a boot key must not be %s', async (_kind, { publicKey }) => {
  const certificate = await certificateFor(publicKey);
  expect(faultOf(() => verifyReport({ report, certificate, signature: Buffer.alloc(64) }))).toBe(
    'KEY_UNSUITABLE',
  );
});

describe('malformed certificates', () => {
  test.each<[string, () => Buffer]>([
    ['empty input', () => Buffer.alloc(0)],
    ['PEM', () => Buffer.from(new X509Certificate(one.certificate).toString())],
    ['trailing bytes', () => Buffer.concat([one.certificate, Buffer.from([0])])],
    ['truncated DER', () => one.certificate.subarray(0, 100)],
    ['a megabyte', () => Buffer.alloc(2 ** 20)],
  ])('rejects %s', (_what, make) => {
    expect(faultOf(() => verifyReport({ report, certificate: make(), signature: Buffer.alloc(64) }))).toBe(
      'MALFORMED',
    );
  });
});

test('rejects modified signatures and random certificates with a TrustError', async () => {
  const signature = signReport(report, one.key);
  await fc.assert(
    fc.property(fc.nat({ max: signature.length - 1 }), fc.integer({ min: 1, max: 255 }), (index, change) => {
      const changed = Buffer.from(signature);
      changed[index] = (changed[index] ?? 0) ^ change;
      expect(faultOf(() => verifyReport({ report, certificate: one.certificate, signature: changed }))).toBe(
        'SIGNATURE',
      );
    }),
  );
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 600 }),
      fc.uint8Array({ maxLength: 100 }),
      (certificate, bytes) => {
        expect(faultOf(() => verifyReport({ report, certificate, signature: bytes }))).toBe('MALFORMED');
      },
    ),
  );
});

test('still verifies the signature when the key is cached', () => {
  const keys = new BootKeyCache(new FakeClock(), 10);
  for (const { certificate, key } of [one, one, other, one]) {
    const sender = verifyReport({ report, certificate, signature: signReport(report, key) }, keys);
    expect(sender.certificateSha256).toBe(certificateSha256(certificate));
    keys.use(sender.certificateSha256, sender.key);
  }
  const wrong = { report, certificate: one.certificate, signature: signReport(report, other.key) };
  expect(faultOf(() => verifyReport(wrong, keys))).toBe('SIGNATURE');
});
