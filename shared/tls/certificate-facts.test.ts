import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { makeCertificate, type TestCertificateOptions } from '../../test/support/certificates.js';
import { readAccessFacts, readCertificate } from './certificate-facts.js';

test.each<TestCertificateOptions>([
  { dns: ['N1.example.net', '*.example.net'], ips: ['192.0.2.1', '2001:db8::1'], usages: ['clientAuth'] },
  { dns: ['n1.example.net'], uris: ['slipway:role:operator'], usages: ['serverAuth', 'clientAuth'] },
  { dns: ['n1.example.net, DNS:n2.example.net'], usages: ['serverAuth'] },
  { dns: ['n1.example.net'] },
  { usages: ['clientAuth'] },
])('both readers find the same names and usages in a certificate with %j', async (options) => {
  const { certificatePem } = await makeCertificate(options);
  const { names, usages } = readCertificate(certificatePem);
  expect(readAccessFacts(new X509Certificate(certificatePem))).toMatchObject({ names, usages });
});
