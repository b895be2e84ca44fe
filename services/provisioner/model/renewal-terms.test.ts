import { expect, test } from 'vitest';
import type { Credential } from '../../../shared/model/installation.ts';
import { tlsPathsOf } from './certificate-files.ts';
import { pairCertificates } from './certificate-pairs.ts';
import { type TlsCertificateRequest, tlsIdOf } from './certificate-request.ts';
import type { Delivery } from './delivery.ts';
import type { DeliveryMatch } from './delivery-match.ts';
import { renewalTerms } from './renewal-terms.ts';

const common = { directory: '/', names: undefined, lifetimeMs: 1, owner: '', group: '' };
const named = (path: string, more: Partial<TlsCertificateRequest> = {}): TlsCertificateRequest => ({
  ...common,
  paths: { certificate: path, key: `${path}.key`, ca: '' },
  ...more,
});

test.each([
  [
    'by key type',
    [named('/a'), named('/b', { rsa: true })],
    [named('/c', { rsa: true })],
    ['TLS_CERTIFICATE:/b'],
  ],
  ['not across owners', [named('/a')], [named('/b', { owner: 'db' })], []],
  ['not if two are alike', [named('/a'), named('/b')], [named('/c')], []],
  ['not with a narrower usage', [common], [named('/b', { usage: 'client' })], []],
])('pairs moved certificates %s', (_, installed, granted, ids) => {
  const own = installed.map((request) => ({
    id: tlsIdOf(request),
    path: tlsPathsOf(request).certificate,
    request,
  }));
  expect([...pairCertificates(own, granted).keys()]).toEqual(ids);
});

test("keeps the key out of the certificate's file if the agent does not report its path", () => {
  const credentials: Credential[] = [{ kind: 'TLS_CERTIFICATE', state: 'INTACT', name: '/a', path: '/a' }];
  const grant = { credentials: { issueCertificate: { named: [named('/a')] } }, digests: {} };
  const { terms } = renewalTerms({ credentials } as unknown as DeliveryMatch, grant as unknown as Delivery);
  expect(terms.issueCertificate?.named?.[0]?.paths).toEqual(named('/a').paths);
});
