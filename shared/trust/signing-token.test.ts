import { generateKeyPairSync } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import {
  faultOf,
  issuedAt,
  provisionerClaims,
  publicOf,
  seeds,
  signingToken,
} from '../../test/support/organization.ts';
import { newKsuid } from './ksuid.ts';
import { createServerTokenIssuer } from './server-token.ts';

describe('createServerTokenIssuer rejects', () => {
  const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const rsaPem = rsa.privateKey.export({ format: 'pem', type: 'pkcs8' }).toString();
  const small = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey;
  const encrypted = rsa.privateKey.export({
    format: 'pem',
    type: 'pkcs8',
    cipher: 'aes-256-cbc',
    passphrase: 'p',
  });

  test.each<[string, string, string, RegExp]>([
    ['empty input', '', 'MALFORMED', /neither PEM nor the 64 hex digits/],
    ['short hex', seeds.organization.slice(2), 'MALFORMED', /64 hex digits/],
    ['a seed with its public key', seeds.organization.repeat(2), 'KEY_UNSUITABLE', /first 64/],
    [
      'a public key',
      rsa.publicKey.export({ format: 'pem', type: 'spki' }).toString(),
      'KEY_UNSUITABLE',
      /private key/,
    ],
    ['two keys', rsaPem + rsaPem, 'MALFORMED', /one PEM block, not 2/],
    ['an encrypted key', encrypted.toString(), 'KEY_UNSUITABLE', /unencrypted/],
    ['RSA of 1024 bits', small.export({ format: 'pem', type: 'pkcs8' }).toString(), 'KEY_UNSUITABLE', /1024/],
    ['corrupt PEM', rsaPem.replace(/\n[^-]+\n/, '\nswordfish\n'), 'MALFORMED', /cannot be read/],
  ])('%s as the signing key', async (_what, signingKey, fault, message) => {
    const create = () => createServerTokenIssuer(signingKey, undefined, issuedAt);
    expect(await faultOf(create)).toBe(fault);
    expect(create).toThrow(message);
    expect(create).not.toThrow(/swordfish|0101|MII/);
  });

  test.each<[string, object, string, RegExp]>([
    ['with the wrong purpose', { purpose: 'choria_server' }, 'PURPOSE', /client token/],
    ['without an id', { jti: undefined }, 'CLAIM', /no jti/],
    ['without a key', { public_key: '' }, 'CLAIM', /no public_key/],
    ['without a chain signature', { tcs: undefined }, 'CLAIM', /no tcs/],
    ['without an expiry', { exp: null }, 'CLAIM', /no exp/],
    [
      'for another key',
      { public_key: publicOf(seeds.node) },
      'CHAIN',
      /does not match the signing key.*use the seed/,
    ],
    ['that has expired', { exp: issuedAt }, 'EXPIRED', /expired at .*get a new one/],
    ['that is not valid yet', { nbf: issuedAt + 1 }, 'NOT_YET_VALID', /not valid before/],
    ['whose issuer is not an organisation', { iss: 'Choria' }, 'CHAIN', /I-/],
    ['that is itself chained', { iss: `C-x.${publicOf(seeds.node)}`, tcs: 'a.b' }, 'CHAIN', /I-/],
    [
      'that the organisation in it did not sign',
      { iss: `I-${publicOf(seeds.node)}` },
      'CHAIN',
      /not signed by the organisation/,
    ],
    [
      'with a chain signature for another id',
      { jti: newKsuid(issuedAt) },
      'CHAIN',
      /not signed by the organisation/,
    ],
  ])('a signing token %s', async (_what, overrides, fault, message) => {
    const token = await signingToken(overrides);
    const create = () => createServerTokenIssuer(seeds.provisioner, token, issuedAt);
    expect(await faultOf(create)).toBe(fault);
    expect(create).toThrow(message);
  });

  test('a modified signing token', async () => {
    const [header, , signature] = (await signingToken()).split('.');
    const payload = Buffer.from(JSON.stringify({ ...provisionerClaims, exp: 4_100_000_000 })).toString(
      'base64url',
    );
    const create = () =>
      createServerTokenIssuer(seeds.provisioner, [header, payload, signature].join('.'), issuedAt);
    expect(await faultOf(create)).toBe('SIGNATURE');
  });

  test('an RSA key combined with a signing token', async () => {
    const token = await signingToken();
    expect(() => createServerTokenIssuer(rsaPem, token, issuedAt)).toThrow(
      /ed25519 key that the token was issued for/,
    );
  });

  test('a malformed signing token', () => {
    expect(() => createServerTokenIssuer(seeds.provisioner, 'x', issuedAt)).toThrow(
      /^the signing token cannot be read: /,
    );
  });
});
