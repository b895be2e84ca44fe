import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { helperReply } from '../../../../test/support/fakes/fake-helper.ts';
import type { HelperReply } from '../../model/helper.ts';
import { type ServerClaimsContext, type ServerClaimsResult, serverClaimsOf } from './server-claims.ts';

const now = 1_800_000_000;
const context: ServerClaimsContext = {
  identity: 'n1.example.net',
  publicKey: 'ab'.repeat(32),
  now,
  serverJwtValidityMs: 3_600_000,
};

function result(reply: Partial<HelperReply>): ServerClaimsResult {
  return serverClaimsOf(helperReply(reply), context);
}

function claims(reply: Partial<HelperReply>) {
  const made = result(reply);
  if (made.kind !== 'CLAIMS') throw new Error(made.message);
  return made.claims;
}

function configured(entries: Record<string, string>): Partial<HelperReply> {
  return { configuration: new Map(Object.entries(entries)) };
}

test('uses the defaults if the reply sets no claims', () => {
  expect(result({})).toEqual({
    kind: 'CLAIMS',
    expiryRule: 'DEFAULT',
    claims: {
      identity: 'n1.example.net',
      publicKey: context.publicKey,
      ou: 'choria',
      collectives: ['mcollective'],
      expiresAt: now + 3_600,
    },
  });
});

describe('collectives', () => {
  const choria = { 'plugin.security.provider': 'choria' };

  test.each<[string, Partial<HelperReply>, string[]]>([
    ['mcollective by default', {}, ['mcollective']],
    ['choria if that is the security provider', configured(choria), ['choria']],
    [
      'mcollective under another provider',
      configured({ 'plugin.security.provider': 'tls' }),
      ['mcollective'],
    ],
    [
      'taken from the configuration, and trimmed as the node does',
      configured({ ...choria, collectives: 'a, b,' }),
      ['a', 'b', ''],
    ],
    [
      'the default if the values are padded',
      configured({ 'plugin.security.provider': ' choria ', collectives: ' ' }),
      ['choria'],
    ],
    ['the default if the configured value is empty', configured({ ...choria, collectives: '' }), ['choria']],
    [
      'taken from server_claims first',
      { ...configured({ collectives: 'a' }), serverClaims: { collectives: ['x', 'y'] } },
      ['x', 'y'],
    ],
    [
      'taken from the configuration if the list in server_claims is empty',
      { ...configured({ collectives: 'a' }), serverClaims: { collectives: [] } },
      ['a'],
    ],
  ])('are %s', (_name, reply, collectives) => {
    expect(claims(reply).collectives).toEqual(collectives);
  });
});

test('copies the claims from the reply and omits empty ones', () => {
  const permissions = { governor: true, streams: false };
  expect(claims({ serverClaims: { ou: 'acme', pubSubjects: ['x.>'], permissions } })).toMatchObject({
    ou: 'acme',
    pubSubjects: ['x.>'],
    permissions,
  });
  const empty = claims({ serverClaims: { ou: '', pubSubjects: [] } });
  expect(empty.ou).toBe('choria');
  expect(empty).not.toHaveProperty('pubSubjects');
  expect(empty).not.toHaveProperty('permissions');
});

describe('the expiry', () => {
  test.each([
    ['seconds from now', 157_680_000, now + 157_680_000, 'SECONDS_FROM_NOW'],
    ['the minimum lifetime', 60, now + 60, 'SECONDS_FROM_NOW'],
    ['the largest relative value', 999_999_999, now + 999_999_999, 'SECONDS_FROM_NOW'],
    ['an absolute time', now + 60, now + 60, 'REPLY'],
    ['a time far in the future', 4_102_444_800, 4_102_444_800, 'REPLY'],
    ['a fraction, rounded down', now + 90.9, now + 90, 'REPLY'],
    ['milliseconds by mistake, which is honoured', 1_900_000_000_000, 1_900_000_000_000, 'REPLY'],
    ['capped at the largest safe integer', 1e300, Number.MAX_SAFE_INTEGER, 'REPLY'],
  ])('is %s', (_name, exp, expiresAt, expiryRule) => {
    expect(result({ serverClaims: { exp } })).toMatchObject({ expiryRule, claims: { expiresAt } });
  });

  test.each([
    ['zero', 0],
    ['negative', -5],
    ['negative and large', -1e12],
    ['less than a minute from now', 59],
    ['an absolute time less than a minute away', now + 59],
    ['a fraction less than a minute away', now + 59.9],
    ['now', now],
    ['past', now - 3_600],
    ['the smallest absolute time, which is long past', 1_000_000_000],
  ])('is rejected if it is %s', (_name, exp) => {
    expect(result({ serverClaims: { exp } })).toEqual({
      kind: 'EXPIRED',
      message: expect.stringContaining(`server_claims.exp is ${exp}`),
    });
  });

  test('is at least a minute away and never later than requested', async () => {
    await fc.assert(
      fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (exp) => {
        const made = result({ serverClaims: { exp } });
        if (made.kind === 'EXPIRED') return;
        const { expiresAt } = made.claims;
        expect(Number.isSafeInteger(expiresAt)).toBe(true);
        expect(expiresAt).toBeGreaterThanOrEqual(now + 60);
        expect(expiresAt).toBeLessThanOrEqual(exp < 1e9 ? now + exp : exp);
      }),
    );
  });
});
