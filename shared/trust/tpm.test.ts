import { generateKeyPairSync } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ekSha256, parseTpmPublic, TpmFormatError } from './tpm.ts';

/** Public areas of endorsement keys, up to their key. */
const samples = [
  [
    'rsa2048',
    '0001000b000300b200000006008000430010080000000000',
    generateKeyPairSync('rsa', { modulusLength: 2_048 }),
  ],
  [
    'ecc256',
    '0023000b000300b20000000600800043001000030010',
    generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  ],
  [
    'ecc384',
    '0023000c000300f20000000601000043001000040010',
    generateKeyPairSync('ec', { namedCurve: 'P-384' }),
  ],
] as const;

const sized = (bytes: Uint8Array) => Buffer.concat([Buffer.of(bytes.length >> 8, bytes.length), bytes]);

const bodies = samples.map(([, start, { publicKey }]) => {
  const { n, x, y } = publicKey.export({ format: 'jwk' });
  const numbers = [n, x, y].flatMap((each) => (each ? sized(Buffer.from(each, 'base64url')) : []));
  return Buffer.concat([Buffer.from(start, 'hex'), ...numbers]);
});

test('reads each kind of endorsement key', () => {
  const parsed = bodies.map((body) => parseTpmPublic(sized(body)));
  expect(parsed.map(({ algorithm, key }) => [algorithm, ekSha256(key)])).toEqual(
    samples.map(([algorithm, , { publicKey }]) => [algorithm, ekSha256(publicKey)]),
  );
});

test('rejects every truncated or extended structure', () => {
  for (const body of bodies) {
    for (let length = 0; length < body.length; length++)
      expect(() => parseTpmPublic(sized(body.subarray(0, length)))).toThrow(TpmFormatError);
    expect(() => parseTpmPublic(sized(Buffer.concat([body, Buffer.of(0)])))).toThrow(TpmFormatError);
  }
});

test('returns a usable key or a TpmFormatError for malformed input', async () => {
  const splice = fc.tuple(fc.nat(40), fc.nat(3), fc.uint8Array({ maxLength: 3 }));
  const mutated = fc
    .tuple(fc.constantFrom(...bodies), fc.array(splice, { maxLength: 3 }))
    .map(([body, splices]) => {
      const bytes = [...body];
      for (const [at, count, inserted] of splices) bytes.splice(at, count, ...inserted);
      return sized(Buffer.from(bytes));
    });
  const outcomeOf = (bytes: Uint8Array) => {
    try {
      return ekSha256(parseTpmPublic(Buffer.from(bytes)).key).length === 64;
    } catch (error) {
      return error instanceof TpmFormatError;
    }
  };
  const inputs = fc.oneof(mutated, mutated, fc.uint8Array(), fc.uint8Array({ size: 'large' }).map(sized));
  await fc.assert(fc.property(inputs, outcomeOf), { seed: 1, numRuns: 1_000 });
});
