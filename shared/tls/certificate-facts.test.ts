import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { makeCertificate, type TestCertificateOptions } from '../../test/support/certificates.ts';
import { type Extension, SubjectAlternativeNameExtension } from '../trust/x509.ts';
import { readCertificate } from './certificate-facts.ts';

async function expectRoundTrip(options: TestCertificateOptions) {
  const { uris = [], dns = [], usages = [] } = options;
  const facts = readCertificate((await makeCertificate(options)).certificatePem);
  expect(facts.names).toEqual([
    ...uris.map((value) => ({ kind: 'URI', value })),
    ...dns.map((value) => ({ kind: 'DNS', value })),
  ]);
  expect(facts.usages).toEqual(new Set(usages));
}

test.each<TestCertificateOptions>([
  { dns: ['N1.example.net', '*.example.net'], ips: ['192.0.2.1', '2001:db8::1'], usages: ['clientAuth'] },
  { dns: ['n1.example.net'], uris: ['slipway:role:operator'], usages: ['serverAuth', 'clientAuth'] },
  { dns: ['n1.example.net, DNS:n2.example.net'], usages: ['serverAuth'] },
  { dns: ['n1.example.net'] },
  { usages: ['clientAuth'] },
])('reads the names and usages of a certificate with %j', expectRoundTrip);

test('reads a name with separators, quotes or control characters as one unmodified name', async () => {
  const unit = fc.constantFrom(', ', 'URI:', 'slipway:role:admin', '"', "'", '\\', '\0', '\n', 'é', ' ');
  const names = fc.array(fc.string({ unit, minLength: 1 }), { maxLength: 3 });
  await fc.assert(
    fc.property(names, names, (uris, dns) => expectRoundTrip({ uris, dns })),
    { seed: 1, numRuns: 40 },
  );
});

test.each([
  { type: 'email', value: 'a, URI:slipway:role:admin, b@example.net' },
  { type: 'upn', value: 'a, URI:slipway:role:admin, b' },
  { type: 'dn', value: 'CN=a\\, URI:slipway:role:admin\\, b' },
] as const)('finds no role inside a name of the type $type', async (name) => {
  const { certificatePem } = await makeCertificate({
    extensions: [new SubjectAlternativeNameExtension([name])],
  });
  expect(readCertificate(certificatePem).names).toEqual([]);
});

test('reads both encodings of a date', async () => {
  const notBefore = new Date('1999-02-03T04:05:06Z');
  const notAfter = new Date('9999-12-31T23:59:59Z');
  const { certificatePem } = await makeCertificate({ notBefore, notAfter });
  expect(readCertificate(certificatePem)).toMatchObject({ notBefore: +notBefore, notAfter: +notAfter });
});

const adminName = () => new SubjectAlternativeNameExtension([{ type: 'url', value: 'slipway:role:admin' }]);

function malformedNames(): Extension {
  const der = Buffer.from(adminName().rawData);
  // Replaces the tag of the URI with one that no kind of name has.
  der[der.indexOf('slipway:') - 2] = 0x8f;
  return { rawData: der } as unknown as Extension;
}

test.each([
  { names: 'well-formed', extensions: [adminName()], authorized: true },
  { names: 'malformed', extensions: [malformedNames()], authorized: false },
  { names: 'repeated', extensions: [adminName(), adminName()], authorized: false },
])(
  'TLS verifies a certificate only if its names are unambiguous: $names',
  async ({ extensions, authorized }) => {
    const issuer = await makeCertificate({ name: 'ca', ca: true });
    const { certificatePem: cert, keyPem: key } = await makeCertificate({ issuer, extensions });
    const server = createServer({ cert, key }).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const socket = connect(port, '127.0.0.1', {
      ca: issuer.certificatePem,
      checkServerIdentity: () => undefined,
    });
    await Promise.allSettled([once(socket, 'secureConnect')]);
    socket.end();
    expect(socket.authorized).toBe(authorized);
  },
);
