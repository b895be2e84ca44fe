import { generateKeyPairSync } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  faultOf,
  issuedAt,
  provisionerClaims,
  publicOf,
  seeds,
  signatureBy,
} from '../../test/support/organization.ts';
import { newKsuid } from './ksuid.ts';
import { verifyServerToken } from './server-token.ts';
import { parseSigningKey, signToken } from './signing-key.ts';
import { parseVerificationKey } from './verification-key.ts';

const key = parseVerificationKey(publicOf(seeds.organization));

describe('chained token verification', () => {
  const id = newKsuid(issuedAt);
  const chain = `${provisionerClaims.tcs}.${signatureBy(seeds.provisioner, `${id}.${provisionerClaims.tcs}`)}`;
  const validClaims = {
    identity: 'n1.example.net',
    collectives: ['choria'],
    purpose: 'choria_server',
    tcs: chain,
    public_key: publicOf(seeds.node),
    issexp: 4_000_000_000,
    iss: `C-${provisionerClaims.jti}.${publicOf(seeds.provisioner)}`,
    exp: issuedAt + 100,
    nbf: issuedAt,
    iat: issuedAt,
    jti: id,
  };

  function signChained(overrides: object, signer = seeds.provisioner): Promise<string> {
    return signToken({ ...validClaims, ...overrides }, parseSigningKey(signer));
  }

  async function faultFor(overrides: object, signer?: string): Promise<string> {
    const token = await signChained(overrides, signer);
    return faultOf(() => verifyServerToken(token, key, issuedAt));
  }

  test('accepts a valid token', async () => {
    expect(await faultFor({})).toBe('none');
  });

  test.each<[string, object, string]>([
    ['another purpose', { purpose: 'choria_provisioning' }, 'PURPOSE'],
    ['no expiry', { exp: undefined }, 'CLAIM'],
    ['no expiry of the issuer', { issexp: null }, 'CLAIM'],
    ['no time of issue', { iat: undefined }, 'CLAIM'],
    ['no id', { jti: undefined }, 'CLAIM'],
    ['no key', { public_key: '' }, 'CLAIM'],
    ['an ID that is not a KSUID', { jti: 'x' }, 'CLAIM'],
    ['an ID whose time differs from iat', { iat: issuedAt + 1 }, 'CLAIM'],
    ['collectives that are a string', { collectives: 'choria' }, 'CLAIM'],
    ['permissions that are a list', { permissions: [] }, 'CLAIM'],
    ['a permission that is a string', { permissions: { streams: 'true' } }, 'CLAIM'],
    ['no chain', { tcs: undefined }, 'CHAIN'],
    ['a chain of one part', { tcs: provisionerClaims.tcs }, 'CHAIN'],
    ['a chain of three parts', { tcs: `${chain}.aa` }, 'CHAIN'],
    ['a chain whose first part is empty', { tcs: `.${chain.split('.')[1]}` }, 'CHAIN'],
    ['a chain that is not hex', { tcs: chain.replaceAll('a', 'g') }, 'CHAIN'],
    ['an issuer of one part', { iss: `C-${publicOf(seeds.provisioner)}` }, 'CHAIN'],
    ['an issuer of three parts', { iss: `${validClaims.iss}.a` }, 'CHAIN'],
    ['an issuer without an id', { iss: `C-.${publicOf(seeds.provisioner)}` }, 'CHAIN'],
    ['an issuer whose key is short', { iss: validClaims.iss.slice(0, -2) }, 'CHAIN'],
    [
      'an issuer that the organisation did not sign for',
      { iss: `C-${newKsuid(issuedAt)}.${publicOf(seeds.provisioner)}` },
      'CHAIN',
    ],
    ['the id of another token', { jti: newKsuid(issuedAt) }, 'CHAIN'],
    ['an issuer that has expired', { issexp: issuedAt }, 'EXPIRED'],
    ['an expiry in the past', { exp: issuedAt }, 'EXPIRED'],
    ['an nbf in the future', { nbf: issuedAt + 1 }, 'NOT_YET_VALID'],
    ['a tcs but an unchained issuer', { iss: `I-${publicOf(seeds.organization)}` }, 'SIGNATURE'],
  ])('rejects a token with %s', async (_what, overrides, fault) => {
    expect(await faultFor(overrides)).toBe(fault);
  });

  test('rejects a token from another signer', async () => {
    expect(await faultFor({}, seeds.node)).toBe('SIGNATURE');
    expect(await faultFor({}, seeds.organization)).toBe('SIGNATURE');
  });

  test('rejects a substituted issuer key', async () => {
    const tcs = `${provisionerClaims.tcs}.${signatureBy(seeds.node, `${id}.${provisionerClaims.tcs}`)}`;
    expect(
      await faultFor({ iss: `C-${provisionerClaims.jti}.${publicOf(seeds.node)}`, tcs }, seeds.node),
    ).toBe('CHAIN');
  });

  test('rejects an unchained token with a tcs claim', async () => {
    expect(await faultFor({ iss: 'Choria Provisioner' }, seeds.organization)).toBe('CHAIN');
    expect(await faultFor({ iss: 'Choria Provisioner', tcs: undefined }, seeds.organization)).toBe('none');
  });

  test('rejects an RSA organisation key', async () => {
    const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const rsaKey = parseVerificationKey(publicKey.export({ format: 'pem', type: 'spki' }).toString());
    const token = await signChained({});
    expect(await faultOf(() => verifyServerToken(token, rsaKey, issuedAt))).toBe('KEY_UNSUITABLE');
  });

  test('rejects any single-character change', async () => {
    const token = await signChained({});
    const characters = fc.constantFrom(...'ABCDabcd0189-_.= \n');
    await fc.assert(
      fc.property(fc.nat({ max: token.length - 1 }), characters, async (index, character) => {
        fc.pre(token[index] !== character);
        const changed = `${token.slice(0, index)}${character}${token.slice(index + 1)}`;
        expect(await faultOf(() => verifyServerToken(changed, key, issuedAt))).not.toBe('none');
      }),
      { numRuns: 150 },
    );
  });

  test('throws only TrustError for arbitrary claims', async () => {
    const names = fc.constantFrom('iss', 'tcs', 'jti', 'iat', 'exp', 'issexp', 'collectives', 'permissions');
    await fc.assert(
      fc.property(fc.dictionary(names, fc.jsonValue()), async (overrides) => {
        await faultFor(overrides);
      }),
    );
  });
});
