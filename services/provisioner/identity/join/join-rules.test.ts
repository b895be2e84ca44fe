import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { SignJWT, UnsecuredJWT } from 'jose';
import { assert, expect, onTestFinished, test } from 'vitest';
import { joinAudience } from '../../../../shared/trust/join.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { machine } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { LocalIssuer } from '../../../../test/support/issuers/local.ts';
import { temporaryDirectory } from '../../../../test/support/temporary-directory.ts';
import type { JoinRuleSettings } from '../../model/join.ts';
import { JoinRules } from './join-rules.ts';
import { KeyCache } from './key-cache.ts';
import { loadKeys } from './load-keys.ts';

const issuer = new LocalIssuer();
const node = machine('i-1', 1);
const audience = joinAudience('ca', node.nodeKey);
const now = new FakeClock().now() / 1000;
const accepted = { rule: 'cloud' };
const invalid = { reason: 'JOIN_JWT_INVALID' };
const unavailable = { reason: 'ISSUER_UNAVAILABLE' };
const mint = (claims = {}) => issuer.mint('i-1', audience, claims);

async function open(changes: Partial<JoinRuleSettings>[] = [{}]) {
  const clock = new FakeClock();
  const file = join(temporaryDirectory(), 'keys.json');
  const all = changes.map((each) => ({ ...issuer.rule(file), ...each }));
  const rules = await JoinRules.open(all, { siteCas: () => ['other-ca', 'ca'], clock });
  assert(rules);
  const verify = (jwt: string | Promise<string>, tokenRule?: string) =>
    rules.verify(
      { getJoinJwt: async () => new Secret(await jwt) },
      node,
      tokenRule,
      new AbortController().signal,
    );
  return { clock, file, verify };
}

test('returns only the claims that describe the machine', async () => {
  const { verify } = await open();
  const claimsJson = JSON.stringify({ iss: issuer.issuer, sub: 'i-1', account: 'ours' });
  expect(await verify(mint({ iat: now, nbf: now, jti: 'x' }))).toEqual({ rule: 'cloud', claimsJson });
});

test.each([
  [{ exp: now + 1, nbf: now + 30 }, accepted],
  [{ aud: ['other', audience], account: ['other', 'ours'], sub: 'I-1' }, accepted],
  [{ exp: now }, invalid],
  [{ exp: -1e30 }, invalid],
  [{ nbf: now + 600 }, invalid],
  [{ nbf: 1e30 }, invalid],
  [{ aud: undefined }, invalid],
  [{ iss: 'https://other.example.net' }, invalid],
  [{ account: 'Ours' }, { reason: 'JOIN_CLAIM_MISMATCH' }],
  [{ account: undefined }, { reason: 'JOIN_CLAIM_MISMATCH' }],
  [{ account: [['ours']] }, { reason: 'JOIN_CLAIM_MISMATCH' }],
  [{ sub: undefined }, { reason: 'JOIN_NAME_MISMATCH' }],
  [{ sub: 'i-1\n' }, { reason: 'JOIN_NAME_MISMATCH' }],
])('judges the claims %j as %j', async (claims, result) => {
  expect(await (await open()).verify(mint(claims))).toMatchObject(result);
});

test('rejects a JWT that is unsigned, signed with the public key, malformed or too large', async () => {
  const { verify } = await open();
  const claims = { iss: issuer.issuer, aud: audience, exp: now + 60, sub: 'i-1', account: 'ours' };
  const symmetric = new SignJWT(claims)
    .setProtectedHeader({ alg: 'HS256' })
    .sign(Buffer.from(JSON.stringify(issuer.jwk)));
  for (const jwt of [
    new UnsecuredJWT(claims).encode(),
    symmetric,
    '',
    'a.b.c',
    mint({ pad: 'x'.repeat(16_384) }),
  ])
    expect(await verify(jwt)).toMatchObject(invalid);
});

test('tries each key for a JWT without a key ID', async () => {
  const { verify, file } = await open();
  writeFileSync(file, JSON.stringify({ keys: [new LocalIssuer().jwk, issuer.jwk] }));
  expect(await verify(issuer.mint('i-1', audience, {}, { kid: undefined }))).toMatchObject(accepted);
});

test("applies only the token's rule, or else the first rule that accepts the claims", async () => {
  const { verify } = await open([{ name: 'db', claims: { account: ['db'] } }, {}]);
  expect(await verify(mint())).toMatchObject(accepted);
  expect(await verify(mint(), 'db')).toMatchObject({ reason: 'JOIN_CLAIM_MISMATCH' });
});

test('accepts a new key at once, and rejects a withdrawn key and a forged key ID', async () => {
  const { verify, file, clock } = await open();
  await verify(mint());
  const next = new LocalIssuer();
  next.rule(file);
  for (const [jwt, result] of [
    [next.mint('i-1', audience), accepted],
    [mint(), invalid],
    [issuer.mint('i-1', audience, {}, { kid: next.jwk.kid }), invalid],
  ] as const) {
    await clock.advance(1_000);
    expect(await verify(jwt)).toMatchObject(result);
  }
});

test('uses the known keys for the first hour of an outage, and delays the other machines', async () => {
  const { verify, file, clock } = await open();
  await verify(mint());
  rmSync(file);
  await clock.advance(59 * 60_000);
  expect(await verify(mint())).toMatchObject(accepted);
  expect(await verify(new LocalIssuer().mint('i-1', audience))).toMatchObject(unavailable);
  await clock.advance(60_000);
  expect(await verify(mint())).toMatchObject(unavailable);
  issuer.rule(file);
  await clock.advance(10_000);
  expect(await verify(mint())).toMatchObject(accepted);
});

test('loads the keys at most once per second', async () => {
  const clock = new FakeClock();
  let loads = 0;
  const cache = new KeyCache(async () => {
    loads += 1;
    return () => new Uint8Array();
  }, clock);
  await cache.current();
  const reloads = Promise.all([cache.reload(), cache.reload()]);
  await clock.advance(999);
  expect(loads).toBe(1);
  await clock.advance(1);
  await reloads;
  expect(loads).toBe(2);
});

test.each<[string, number, (url: string) => unknown]>([
  ['HTTP 302', 302, () => ({})],
  ['does not describe the issuer', 200, (url) => ({ issuer: 'other', jwks_uri: url })],
  ['has no https:// URL', 200, (url) => ({ issuer: url, jwks_uri: 'file:///keys.json' })],
  [
    'has no valid public key',
    200,
    (url) => ({ issuer: url, jwks_uri: url, keys: [{ ...issuer.jwk, x: 'AA' }] }),
  ],
  ['symmetric key', 200, (url) => ({ issuer: url, jwks_uri: url, keys: [{ kty: 'oct', k: 'AA' }] })],
  ['cannot fetch', 200, () => 'x'.repeat(2 ** 21)],
])('reports an unusable reply of the issuer: %s', async (message, status, body) => {
  const server = createServer((_, response) => response.writeHead(status).end(JSON.stringify(body(url))));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await expect(loadKeys({ issuer: url })).rejects.toThrow(message);
});
