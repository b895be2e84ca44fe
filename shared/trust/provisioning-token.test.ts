import { createHmac, createPublicKey, generateKeyPairSync, sign } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { faultOf as faultOfAttempt } from '../../test/support/organization.ts';
import {
  type ProvisioningClaims,
  readProvisioningToken,
  verifyProvisioningToken,
} from './provisioning-token.ts';
import { ed25519KeyFromSeed, rawPublicKey } from './raw-keys.ts';
import { parseSigningKey, signToken } from './signing-key.ts';
import { TrustError } from './trust-error.ts';
import { parseVerificationKey } from './verification-key.ts';

const now = 1_796_000_000;
const seed = '01'.repeat(32);
const signer = parseSigningKey(seed);
const publicHex = rawPublicKey(ed25519KeyFromSeed(Buffer.from(seed, 'hex'))).toString('hex');
const key = parseVerificationKey(publicHex);

const claims = { cht: 's3cret', chs: false, chpd: true, extensions: null, purpose: 'choria_provisioning' };

function signed(overrides: object): Promise<string> {
  return signToken({ ...claims, ...overrides }, signer);
}

async function verified(overrides: object, at = now): Promise<ProvisioningClaims> {
  return verifyProvisioningToken(await signed(overrides), key, at);
}

async function faultOf(token: string, at = now): Promise<string> {
  return faultOfAttempt(() => verifyProvisioningToken(token, key, at));
}

/** Builds a token with an arbitrary header, payload and signature. */
function craftToken(header: object, payload: object | string, signature: (data: Buffer) => Buffer): string {
  const encode = (value: object | string) =>
    Buffer.from(typeof value === 'string' ? value : JSON.stringify(value)).toString('base64url');
  const data = `${encode(header)}.${encode(payload)}`;
  return `${data}.${signature(Buffer.from(data)).toString('base64url')}`;
}

const signWithKey = (data: Buffer) => sign(null, data, signer.key);

describe('a valid token', () => {
  test('provides the secret, provisioning default, validity period and CA hash', async () => {
    const hash = 'AB'.repeat(32);
    const got = await verified({ exp: now + 10, nbf: now, extensions: { slipway_ca_sha256: hash } });
    expect(got).toMatchObject({
      provisioningByDefault: true,
      caSha256: hash.toLowerCase(),
      expiresAt: now + 10,
      notBefore: now,
    });
    expect(got.secret?.reveal()).toBe('s3cret');
  });

  test('leaves absent claims unset', async () => {
    const token = await signToken({ sub: 'choria_provisioning' }, signer);
    expect(await verifyProvisioningToken(token, key, now)).toMatchObject({
      secret: undefined,
      provisioningByDefault: undefined,
      caSha256: '',
      expiresAt: undefined,
    });
  });

  test('passes known claims to the helper, without the secret and password', async () => {
    const { forHelperJson } = await verified({
      chu: 'nats://a:4222,nats://b:4222',
      chusr: 'user',
      chpwd: 'swordfish',
      extensions: { region: 'eu', nested: { deep: [1, null] } },
      shoe_size: 43,
      ou: '',
      exp: `${now + 5}`,
      iat: now,
    });
    expect(JSON.parse(forHelperJson)).toEqual({
      chs: false,
      chu: 'nats://a:4222,nats://b:4222',
      chpd: true,
      chusr: 'user',
      extensions: { region: 'eu', nested: { deep: [1, null] } },
      ou: 'choria',
      purpose: 'choria_provisioning',
      exp: now + 5,
      iat: now,
    });
  });

  test('can be read without a key', async () => {
    const token = await signed({ exp: 5 });
    expect(readProvisioningToken(`${token}\n`).secret?.reveal()).toBe('s3cret');
    expect(() => readProvisioningToken('not.a.token')).toThrow(TrustError);
  });
});

describe('the purpose', () => {
  test.each([
    [{ purpose: 'choria_provisioning', sub: 'x' }, 'none'],
    [{ purpose: '', sub: 'choria_provisioning' }, 'none'],
    [{ purpose: null, sub: 'choria_provisioning' }, 'none'],
    [{ purpose: 'choria_server', sub: 'choria_provisioning' }, 'PURPOSE'],
    [{ purpose: undefined }, 'PURPOSE'],
    [{ purpose: 5 }, 'CLAIM'],
  ])('%j: %s', async (overrides, fault) => {
    expect(await faultOf(await signed(overrides))).toBe(fault);
  });
});

describe('times have no leeway', () => {
  test.each<[object, string]>([
    [{ exp: now }, 'EXPIRED'],
    [{ exp: now + 1 }, 'none'],
    [{ exp: now + 0.5 }, 'none'],
    [{ exp: `${now}` }, 'EXPIRED'],
    [{ exp: `${now + 1}.5` }, 'none'],
    [{ exp: '1e11' }, 'none'],
    [{ exp: 0 }, 'EXPIRED'],
    [{ exp: null, nbf: null, iat: null }, 'none'],
    [{ nbf: now }, 'none'],
    [{ nbf: now + 1 }, 'NOT_YET_VALID'],
    [{ nbf: `${now + 0.5}` }, 'NOT_YET_VALID'],
    [{ iat: now + 1000 }, 'none'],
    ...[true, '', ' 1', 'soon', '0x10', '+1', 'Infinity', 1e300, '1e400', [1], {}].map(
      (exp): [object, string] => [{ exp }, 'CLAIM'],
    ),
    [{ nbf: 'soon' }, 'CLAIM'],
    [{ iat: 'soon' }, 'CLAIM'],
  ])('%j: %s', async (overrides, fault) => {
    expect(await faultOf(await signed(overrides))).toBe(fault);
  });
});

describe('claim types', () => {
  const stringClaims = [
    'cht',
    'chu',
    'chsrv',
    'chrd',
    'chf',
    'chusr',
    'chpwd',
    'ou',
    'public_key',
    'iss',
    'sub',
    'jti',
  ];
  test.each([...stringClaims, 'tcs', 'chs', 'chpd', 'v2', 'update', 'extensions', 'aud'])(
    'rejects a number and accepts null for %s',
    async (name) => {
      expect(await faultOf(await signed({ [name]: 5 }))).toBe('CLAIM');
      expect(await faultOf(await signed({ [name]: null }))).toBe('none');
    },
  );

  test('accepts a string or a list of strings as the audience', async () => {
    expect(await faultOf(await signed({ aud: 'a' }))).toBe('none');
    expect(await faultOf(await signed({ aud: ['a', 'b'] }))).toBe('none');
    expect(await faultOf(await signed({ aud: ['a', 5] }))).toBe('CLAIM');
  });

  test.each(['zz', 'ab', 5, { a: 1 }])('rejects the CA hash %j', async (value) => {
    expect(await faultOf(await signed({ extensions: { slipway_ca_sha256: value } }))).toBe('CLAIM');
  });

  test('rejects deeply nested extensions without overflowing the stack', async () => {
    for (const [depth, fault] of [
      [40, 'none'],
      [60, 'CLAIM'],
      [20_000, 'CLAIM'],
    ] as const) {
      const nested = `{"purpose":"choria_provisioning","extensions":{"a":${'['.repeat(depth)}${']'.repeat(depth)}}}`;
      expect(await faultOf(craftToken({ alg: 'EdDSA' }, nested, signWithKey))).toBe(fault);
    }
  });
});

test('rejects a token with an issuer chain', async () => {
  expect(await faultOf(await signed({ tcs: 'aa.bb' }))).toBe('CHAIN');
  expect(await faultOf(await signed({ tcs: '' }))).toBe('none');
});

describe('signature verification', () => {
  test('rejects a token signed with another key', async () => {
    const other = parseSigningKey('02'.repeat(32));
    expect(await faultOf(await signToken(claims, other))).toBe('SIGNATURE');
  });

  test.each(['none', 'None', 'Ed25519', 'RS256', 'HS256', 'ES256', '', 5, undefined])(
    'rejects the algorithm %j for an ed25519 key',
    async (alg) => {
      expect(await faultOf(craftToken({ alg, typ: 'JWT' }, claims, signWithKey))).toBe('ALGORITHM');
      expect(await faultOf(craftToken({ alg, typ: 'JWT' }, claims, () => Buffer.alloc(0)))).toBe('ALGORITHM');
    },
  );

  test('rejects HS256 keyed with any encoding of the public key', async () => {
    const pem = createPublicKey(signer.key).export({ format: 'pem', type: 'spki' });
    for (const secret of [publicHex, Buffer.from(publicHex, 'hex'), pem]) {
      const token = craftToken({ alg: 'HS256', typ: 'JWT' }, claims, (data) =>
        createHmac('sha256', secret).update(data).digest(),
      );
      expect(await faultOf(token)).toBe('ALGORITHM');
    }
  });

  test('accepts RS256, RS384 and RS512 but not PSS', async () => {
    const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const rsaKey = parseVerificationKey(publicKey.export({ format: 'pem', type: 'spki' }).toString());
    for (const size of [256, 384, 512]) {
      const token = craftToken({ alg: `RS${size}` }, claims, (data) => sign(`sha${size}`, data, privateKey));
      await verifyProvisioningToken(token, rsaKey, now);
    }
    const token = craftToken({ alg: 'PS256' }, claims, (data) => sign('sha256', data, privateKey));
    await expect(verifyProvisioningToken(token, rsaKey, now)).rejects.toMatchObject({ fault: 'ALGORITHM' });
  });

  test.each<[string, object]>([
    ['an unknown extension', { crit: ['x'], x: 1 }],
    ['b64 set to false', { crit: ['b64'], b64: false }],
    ['b64 set to true', { crit: ['b64'], b64: true }],
    ['nothing', { crit: [] }],
  ])('rejects a crit header that lists %s', async (_what, header) => {
    expect(await faultOf(craftToken({ alg: 'EdDSA', ...header }, claims, signWithKey))).toBe('MALFORMED');
  });
});

describe('malformed tokens', () => {
  test.each<[string, string]>([
    ['empty input', ''],
    ['two parts', 'e30.e30'],
    ['four parts', 'e30.e30.e30.e30'],
    ['a Bearer prefix', 'Bearer e30.e30.e30'],
    ['a non-JSON payload', craftToken({ alg: 'EdDSA' }, 'swordfish', signWithKey)],
    ['a list', craftToken({ alg: 'EdDSA' }, '[]', signWithKey)],
    ['null', craftToken({ alg: 'EdDSA' }, 'null', signWithKey)],
    ['two objects', craftToken({ alg: 'EdDSA' }, '{}{}', signWithKey)],
    ['a header that is a list', craftToken([], claims, signWithKey)],
    ['base64 with padding', `${craftToken({ alg: 'EdDSA' }, claims, signWithKey)}==`],
    ['a megabyte', 'a'.repeat(2 ** 20)],
  ])('rejects %s', async (_what, token) => {
    expect(await faultOf(token)).toBe('MALFORMED');
  });

  test('rejects invalid UTF-8', async () => {
    const payload = Buffer.concat([Buffer.from('{"purpose":"'), Buffer.from([0xff]), Buffer.from('"}')]);
    const data = `${Buffer.from('{"alg":"EdDSA"}').toString('base64url')}.${payload.toString('base64url')}`;
    expect(await faultOf(`${data}.${signWithKey(Buffer.from(data)).toString('base64url')}`)).toBe(
      'MALFORMED',
    );
  });
});

test('rejects any single-character change', async () => {
  const token = await signed({ exp: now + 10 });
  expect(await faultOf(token)).toBe('none');
  const characters = fc.constantFrom(...'ABCDabcd0189-_.=+/ \n');
  await fc.assert(
    fc.property(fc.nat({ max: token.length - 1 }), characters, async (index, character) => {
      fc.pre(token[index] !== character);
      expect(await faultOf(`${token.slice(0, index)}${character}${token.slice(index + 1)}`)).not.toBe('none');
    }),
    { numRuns: 200 },
  );
});

test('rejects non-canonical encodings of a valid signature', async () => {
  const token = await signed({});
  // The last character has four unused bits.
  const others = [...'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'];
  const faults = await Promise.all(others.map((last) => faultOf(token.slice(0, -1) + last)));
  expect(faults.filter((fault) => fault === 'none')).toHaveLength(1);
});

test('throws only TrustError for random input', async () => {
  const json = fc.json({ maxDepth: 3 });
  const part = fc.oneof(
    fc.string(),
    fc.base64String(),
    json.map((text) => Buffer.from(text).toString('base64url')),
  );
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 4 }), async (parts) => {
      expect(await faultOf(parts.join('.'))).not.toBe('none');
    }),
  );
  // Use a valid signature, so that the random claims are actually parsed.
  await fc.assert(
    fc.property(
      fc.dictionary(fc.constantFrom('cht', 'exp', 'nbf', 'extensions', 'aud', 'x'), fc.jsonValue()),
      async (overrides) => {
        expect(['none', 'CLAIM', 'EXPIRED', 'NOT_YET_VALID']).toContain(
          await faultOf(await signed(overrides)),
        );
      },
    ),
  );
});
