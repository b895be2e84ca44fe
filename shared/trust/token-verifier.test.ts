import { beforeEach, expect, test } from 'vitest';
import { ed25519KeyFromSeed, rawPublicKey } from './raw-keys.ts';
import { parseSigningKey, signToken } from './signing-key.ts';
import { TokenVerifier } from './token-verifier.ts';
import { parseVerificationKey, type VerificationKey } from './verification-key.ts';

const now = 1_796_000_000;

function seed(number: number): string {
  return Buffer.alloc(32, number).toString('hex');
}

function keyOf(number: number): VerificationKey {
  return parseVerificationKey(rawPublicKey(ed25519KeyFromSeed(Buffer.alloc(32, number))).toString('hex'));
}

function token(claims: object = {}, signer = 1): Promise<string> {
  return signToken({ purpose: 'choria_provisioning', ...claims }, parseSigningKey(seed(signer)));
}

let key: VerificationKey;
let verifier: TokenVerifier;

beforeEach(() => {
  key = keyOf(1);
  verifier = new TokenVerifier(async () => key, 2);
});

test('returns the cached result for a repeated token', async () => {
  const valid = await token({ cht: 's' });
  const first = await verifier.verify(valid, now);
  expect(first.secret?.reveal()).toBe('s');
  expect(await verifier.verify(valid, now)).toBe(first);
});

test('checks the validity period of a cached token', async () => {
  const valid = await token({ exp: now + 1, nbf: now });
  await verifier.verify(valid, now);
  await expect(verifier.verify(valid, now + 1)).rejects.toMatchObject({ fault: 'EXPIRED' });
  await expect(verifier.verify(valid, now - 1)).rejects.toMatchObject({ fault: 'NOT_YET_VALID' });
});

test('rejects and withdraws a cached token once its fingerprint is revoked', async () => {
  const leaked = await token({ jti: 'leaked' });
  const claims = await verifier.verify(leaked, now);
  expect(verifier.isWithdrawn(claims, now)).toBe(false);
  verifier.revocations.stored.add(claims.fingerprint);
  await expect(verifier.verify(leaked, now)).rejects.toMatchObject({ fault: 'REVOKED' });
  expect(verifier.isWithdrawn(claims, now)).toBe(true);
  await verifier.verify(await token({ jti: 'other' }), now);
});

test('clears the cache when the key changes', async () => {
  const valid = await token();
  await verifier.verify(valid, now);
  key = keyOf(2);
  await expect(verifier.verify(valid, now)).rejects.toMatchObject({ fault: 'SIGNATURE' });
  await verifier.verify(await token({}, 2), now);
  key = keyOf(1);
  await verifier.verify(valid, now);
});

test('does not reuse a result if the key changed during verification', async () => {
  const valid = await token();
  const verifying = verifier.verify(valid, now);
  key = keyOf(2);
  await verifying;
  await expect(verifier.verify(valid, now)).rejects.toMatchObject({ fault: 'SIGNATURE' });
});

test('rejects an invalid token every time', async () => {
  const bad = await token({}, 2);
  await expect(verifier.verify(bad, now)).rejects.toMatchObject({ fault: 'SIGNATURE' });
  await expect(verifier.verify(bad, now)).rejects.toMatchObject({ fault: 'SIGNATURE' });
});

test('evicts the oldest token when the cache is full', async () => {
  const tokens = await Promise.all([1, 2, 3].map((jti) => token({ jti: `${jti}` })));
  const [first = '', , third = ''] = tokens;
  const results = [];
  for (const each of tokens) results.push(await verifier.verify(each, now));
  expect(await verifier.verify(third, now)).toBe(results[2]);
  expect(await verifier.verify(first, now)).not.toBe(results[0]);
});

test('reports that the key is a seed after seeing a token signed with it', async () => {
  key = parseVerificationKey(seed(1));
  const withoutHint = expect.stringMatching(/verified with$/);
  await expect(verifier.verify(await token({}, 2), now)).rejects.toMatchObject({ message: withoutHint });
  const withHint = { fault: 'SIGNATURE', message: expect.stringMatching(/jwt_verify_cert.*is the seed/) };
  await expect(verifier.verify(await token(), now)).rejects.toMatchObject(withHint);
  await expect(verifier.verify(await token({}, 2), now)).rejects.toMatchObject(withHint);
  key = keyOf(3);
  await expect(verifier.verify(await token(), now)).rejects.toMatchObject({ message: withoutHint });
  key = keyOf(1);
  await verifier.verify(await token(), now);
});

test('stops checking for a seed after 20 rejected tokens', async () => {
  key = parseVerificationKey(seed(1));
  const withoutHint = expect.stringMatching(/verified with$/);
  const foreign = await token({}, 2);
  for (let times = 0; times < 20; times++) {
    await expect(verifier.verify(foreign, now)).rejects.toMatchObject({ message: withoutHint });
  }
  await expect(verifier.verify(await token(), now)).rejects.toMatchObject({ message: withoutHint });
});
