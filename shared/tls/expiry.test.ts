import { webcrypto } from 'node:crypto';
import { expect, it } from 'vitest';
import { X509CertificateGenerator } from '../trust/x509.ts';
import { certificateValidities, expiryWarnings } from './expiry.ts';

const dayMs = 86_400_000;

it.each([
  [365, 31, undefined],
  [365, 29, 'WARNING'],
  [365, 6, 'URGENT'],
  [365, -1, 'CRITICAL'],
  [1, 0.3, undefined],
  [1, 0.2, 'WARNING'],
  [1, 0.05, 'URGENT'],
])('rates a lifetime of %d days with %d left as %s', (days, left, severity) => {
  const validity = { subject: 'a', validFrom: 0, expiresAt: days * dayMs };
  expect(expiryWarnings([validity], (days - left) * dayMs)[0]?.severity).toBe(severity);
});

it('rates only the latest-ending certificate of each key', async () => {
  const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
  const newKeys = () => webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify']);
  const sign = (keys: webcrypto.CryptoKeyPair, days: number) =>
    X509CertificateGenerator.createSelfSigned({
      name: 'CN=ca',
      keys,
      signingAlgorithm: algorithm,
      notBefore: new Date(0),
      notAfter: new Date(days * dayMs),
    });
  const keys = await newKeys();
  const [old, renewed, other] = [await sign(keys, 1), await sign(keys, 900), await sign(await newKeys(), 1)];
  const bundles = [
    [old, renewed],
    [renewed, old],
    [renewed, other],
  ];
  const warnings = bundles.map((each) =>
    expiryWarnings(certificateValidities('ca', each.join('\r\n')), 2 * dayMs),
  );
  expect(warnings).toMatchObject([[], [], [{ severity: 'CRITICAL' }]]);
});
