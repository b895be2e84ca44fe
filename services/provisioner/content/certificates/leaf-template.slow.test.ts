import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { authorityKeyIdOf, importSigningKey, newSerial } from '../../../../shared/trust/issue-certificate.ts';
import * as x509 from '../../../../shared/trust/x509.ts';
import { canonicalName } from '../../model/certificate-name.ts';
import { readDer } from '../csr/der.ts';
import { leafTemplate } from './leaf-template.ts';

const keys = {
  RSA: generateKeyPairSync('rsa', { modulusLength: 2048 }),
  'P-256': generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  'P-384': generateKeyPairSync('ec', { namedCurve: 'P-384' }),
  'P-521': generateKeyPairSync('ec', { namedCurve: 'P-521' }),
  Ed25519: generateKeyPairSync('ed25519'),
};
const date = fc.date({ min: new Date('2020-01-01'), max: new Date('2080-01-01'), noInvalidDate: true });
const name = fc
  .oneof(fc.domain(), fc.ipV4(), fc.ipV6())
  .map((each) => canonicalName(each) ?? '*.example.net');
const leaves = fc.record({
  publicKeyPem: fc.constantFrom(
    ...Object.values(keys).map(({ publicKey }) => String(publicKey.export({ type: 'spki', format: 'pem' }))),
  ),
  commonName: fc.constantFrom(undefined, 'web-1.example.net', 'web_1', '*.example.net'),
  names: fc.array(name, { minLength: 1, maxLength: 8 }),
  usage: fc.constantFrom(undefined, 'server' as const, 'client' as const),
  notBefore: date,
  notAfter: date,
});

/** Returns everything but the signature, which ECDSA randomises. */
const signedParts = (der: Buffer) =>
  readDer(der)
    .children.slice(0, 2)
    .map(({ raw }) => raw.toString('hex'));

test.each(Object.entries(keys))(
  "signs the same bytes as the library's generator under a CA with %s",
  async (_, pair) => {
    const key = await importSigningKey(pair.privateKey);
    const subject = new x509.Name([
      { O: ['Übung, 東京'] },
      { OU: [{ bmpString: 'Größe' }] },
      { CN: ['nodes'] },
    ]);
    const ca = await x509.X509CertificateGenerator.create({
      ...{ subject, issuer: subject, ...key },
      publicKey: pair.publicKey.export({ type: 'spki', format: 'der' }),
    });
    const bothUsages = ['serverAuth', 'clientAuth'] as const;
    const signLeaf = await leafTemplate(Buffer.from(ca.rawData), pair.privateKey, bothUsages);
    const property = fc.property(leaves, async (fields) => {
      const leaf = { ...fields, serialNumber: newSerial() };
      const publicKey = new x509.PublicKey(leaf.publicKeyPem);
      const { digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
      const usages = leaf.usage ? ([`${leaf.usage}Auth`] as const) : bothUsages;
      const expected = await x509.X509CertificateGenerator.create({
        ...{ ...leaf, ...key, publicKey, issuer: subject },
        subject: leaf.commonName ? [{ CN: [leaf.commonName] }] : [],
        extensions: [
          new x509.BasicConstraintsExtension(false, undefined, true),
          new x509.KeyUsagesExtension(
            digitalSignature | (publicKey.algorithm.name.startsWith('RSA') ? keyEncipherment : 0),
            true,
          ),
          new x509.ExtendedKeyUsageExtension(usages.map((usage) => x509.ExtendedKeyUsage[usage])),
          new x509.SubjectAlternativeNameExtension(
            leaf.names.map((value): x509.JsonGeneralName => ({ type: isIP(value) ? 'ip' : 'dns', value })),
            !leaf.commonName,
          ),
          await x509.SubjectKeyIdentifierExtension.create(publicKey),
          await authorityKeyIdOf(ca),
        ],
      });
      const der = await signLeaf(leaf);
      expect(signedParts(der)).toEqual(signedParts(Buffer.from(expected.rawData)));
      expect(new X509Certificate(der).verify(pair.publicKey)).toBe(true);
    });
    await fc.assert(property, { numRuns: 20, seed: 1 });
  },
);
