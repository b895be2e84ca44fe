import { generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { BootKeyCache } from './boot-keys.ts';

const { publicKey: key } = generateKeyPairSync('ed25519');

test.each([
  ['ed25519', generateKeyPairSync('ed25519')],
  ['P-384', generateKeyPairSync('ec', { namedCurve: 'P-384' })],
])('returns an equal %s key below and above the parsed-key limit', (_kind, { publicKey }) => {
  const keys = new BootKeyCache(new FakeClock(), 10_000);
  for (let index = 0; index <= 2_000; index++) keys.use(String(index), publicKey);
  expect(keys.get('0')).toBe(publicKey);
  expect(keys.get('2000')).not.toBe(publicKey);
  expect(keys.get('2000')?.equals(publicKey)).toBe(true);
  expect(keys.get('b')).toBeUndefined();
});

test('does not cache RSA keys', () => {
  const keys = new BootKeyCache(new FakeClock(), 10);
  keys.use('a', generateKeyPairSync('rsa', { modulusLength: 2048 }).publicKey);
  expect(keys.size).toBe(0);
});

test('evicts the least recently used key when full', () => {
  const keys = new BootKeyCache(new FakeClock(), 2);
  for (const certificate of ['a', 'b', 'a', 'c']) keys.use(certificate, key);
  expect(['a', 'b', 'c'].map((certificate) => keys.get(certificate) !== undefined)).toEqual([
    true,
    false,
    true,
  ]);
  expect(keys.size).toBe(2);
});

test('expires unused keys after the TTL', async () => {
  const clock = new FakeClock();
  const keys = new BootKeyCache(clock, 10);
  keys.use('a', key);
  keys.use('b', key);
  await clock.advance(1_799_999);
  expect(keys.size).toBe(2);
  keys.use('b', key);
  await clock.advance(1);
  expect(keys.get('a')).toBeUndefined();
  expect(keys.size).toBe(1);
});
