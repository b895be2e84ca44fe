import { expect, test } from 'vitest';
import { tlsPathsOf } from './certificate-files.ts';
import { type InstalledCertificate, pairCertificates } from './certificate-pairs.ts';
import { type TlsCertificateRequest, tlsIdOf } from './certificate-request.ts';

const unnamed: TlsCertificateRequest = {
  directory: '/',
  names: undefined,
  lifetimeMs: 1,
  owner: '',
  group: '',
};

function named(path: string): TlsCertificateRequest {
  return { ...unnamed, owner: 'www', paths: { certificate: path, key: `${path}.key`, ca: '' } };
}

function installed(request: TlsCertificateRequest): InstalledCertificate {
  return { id: tlsIdOf(request), path: tlsPathsOf(request).certificate, request };
}

test.each([
  ['gains', unnamed, named('/a')],
  ['loses', named('/a'), unnamed],
])('pairs a single certificate that %s its name', (_, request, grant) => {
  expect([...pairCertificates([installed(request)], [grant])]).toEqual([[tlsIdOf(request), grant]]);
});

test('does not treat the last unpaired certificate as a single one', () => {
  const pairs = pairCertificates([installed(named('/a')), installed(unnamed)], [named('/a'), named('/b')]);
  expect([...pairs.keys()]).toEqual(['TLS_CERTIFICATE:/a']);
});

test('does not pair a certificate that matches two grants', () => {
  expect(pairCertificates([installed(named('/a'))], [named('/b'), named('/c')]).size).toBe(0);
});
