import { expect, test } from 'vitest';
import type { Identity } from '../../../../shared/model/identity.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { StoredSecrets } from '../../content/profiles/secrets/stored-secrets.ts';
import { findRemains, type RemainsSources } from './remains.ts';

const clock = new FakeClock();
const now = clock.now();
const name = 'web1' as Identity;
const fingerprint = 'ab'.repeat(32);

function sources(changes: object = {}): RemainsSources {
  return {
    records: { get: () => undefined },
    deliveries: { list: async () => [] },
    store: { used: async () => 2 },
    tokenRevocations: new TokenRevocations(),
    clock,
    ...changes,
  };
}

const bindingWith = (claims: object | undefined) => ({
  changedAt: 1,
  token: fingerprint,
  claims: claims && JSON.stringify(claims),
});

test("names the node's own secrets, and the shared ones of its profile", async () => {
  const perNode = (identity: string) => ({
    directory: 'd',
    byIdentity: new Map([[identity, new Secret('x')]]),
  });
  const secrets = new Map<string, unknown>([
    ['wg', perNode('web1')],
    ['shared', new Secret('x')],
    ['other', perNode('web2')],
    ['db', perNode('web1')],
  ]);
  const addresses = [
    { name: 'unlisted', node: 'web1' },
    { name: 'db', node: 'web1' },
    { name: 'other', node: 'web2' },
    { name: 'shared' },
  ];
  const profiles = [
    { settings: { name: 'web', secrets: ['shared', 'db'] } },
    { settings: { name: 'db', secrets: ['foreign'] } },
  ];
  const entry = { by: 'eve', at: now, version: '1', value: new Secret('x'), bytes: 1 };
  const stored = new StoredSecrets(
    '1',
    addresses.map((address) => ({ ...address, ...entry })),
  );
  const site = sources({
    profiles: { current: { secrets, profiles } },
    secrets: { read: async () => stored },
    deliveries: { list: async () => [{ profile: 'web' }] },
  });
  expect(await findRemains(name, undefined, site)).toEqual({
    secrets: ['wg'],
    storedSecrets: ['db', 'unlisted'],
    sharedSecrets: ['shared'],
    credentials: [],
    token: undefined,
    unchecked: [],
  });
});

test('gives the latest expiry of each unexpired credential, also if the node has not reported it', async () => {
  const credentials = [
    { kind: 'TLS_CERTIFICATE', expiresAt: now + 1 },
    { kind: 'SERVER_TOKEN', expiresAt: now + 5 },
    { kind: 'SSH_HOST_CERTIFICATE', expiresAt: now - 1 },
  ];
  const records = { get: () => ({ installation: { credentials } }) };
  const deliveries = { list: async () => [{ issued: [{ kind: 'TLS_CERTIFICATE', expiresAt: now + 9 }] }] };
  expect((await findRemains(name, undefined, sources({ records, deliveries }))).credentials).toEqual([
    { kind: 'TLS_CERTIFICATE', name: '', expiresAt: now + 9 },
    { kind: 'SERVER_TOKEN', name: '', expiresAt: now + 5 },
  ]);
});

test.each([
  [{ extensions: null }, { fingerprint, termsKnown: true }],
  [
    { exp: now / 1000 + 1, extensions: { slipway_max_uses: 5 } },
    { fingerprint, termsKnown: true, expiresAt: now + 1000, usesLeft: 3 },
  ],
  [{ exp: now / 1000 }, undefined],
  [{ extensions: { slipway_max_uses: 2 } }, undefined],
  [undefined, { fingerprint, termsKnown: false }],
])('describes a token with the claims %j as %j', async (claims, token) => {
  expect((await findRemains(name, bindingWith(claims), sources())).token).toEqual(token);
});

test('omits a revoked token', async () => {
  const tokenRevocations = new TokenRevocations();
  tokenRevocations.add(fingerprint, now);
  expect((await findRemains(name, bindingWith({}), sources({ tokenRevocations }))).token).toBeUndefined();
});

test('reports the parts that a failing store hides', async () => {
  const fail = () => Promise.reject(new Error('down'));
  const binding = bindingWith({ extensions: { slipway_max_uses: 5 } });
  const { unchecked } = await findRemains(
    name,
    binding,
    sources({ deliveries: { list: fail }, store: { used: fail } }),
  );
  expect(unchecked.toSorted()).toEqual(['its latest credentials: down', 'its token: down']);
});
