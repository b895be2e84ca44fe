import { expect, it } from 'vitest';
import { credentialStates } from './credentials.ts';

const certificate = { current: { expiresAt: 5_000 }, expiryMessage: undefined };
const signer = { expiresAt: 7, lastSeen: undefined };

it('lists no credentials without TLS and signing', () => {
  const none = { certificate: undefined, signer: undefined, hasSigningToken: false };
  expect(credentialStates(none)).toEqual([]);
});

it('lists each credential with its setting and expiry', () => {
  expect(credentialStates({ certificate, signer, hasSigningToken: true })).toEqual([
    { name: 'tls.cert', expiresAt: 5_000, whyNot: undefined },
    { name: 'jwt_signing_key', expiresAt: undefined, whyNot: undefined },
    { name: 'jwt_signing_token', expiresAt: 7_000, whyNot: undefined },
  ]);
});

it('reports an error only for the credentials that are unusable', () => {
  const lastSeen = {
    kind: 'UNUSABLE',
    setting: 'jwt_signing_token',
    why: '/signer.jwt: it has expired; renew it',
  } as const;
  const expired = { ...certificate, expiryMessage: 'it expired' };
  const states = credentialStates({
    certificate: expired,
    signer: { expiresAt: 7, lastSeen },
    hasSigningToken: true,
  });
  expect(states.map(({ name, whyNot }) => [name, whyNot])).toEqual([
    ['tls.cert', 'it expired'],
    ['jwt_signing_key', undefined],
    ['jwt_signing_token', lastSeen.why],
  ]);
});
