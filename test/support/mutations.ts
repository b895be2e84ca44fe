// Generates malformed variants of valid inputs for property tests.

import * as fc from 'fast-check';

/** A fixed seed keeps failures reproducible. FC_SEED selects another. */
export const seeded = { seed: Number(process.env.FC_SEED ?? 1), numRuns: 1_000 } as const;

/** Returns one of the samples with up to four ranges replaced by random bytes or by other parts of the sample. */
export function mutationsOf(samples: readonly Buffer[]): fc.Arbitrary<Buffer> {
  const splice = fc.record({
    at: fc.nat(),
    length: fc.nat({ max: 12 }),
    insert: fc.oneof(fc.uint8Array({ maxLength: 6 }), fc.nat()),
  });
  return fc
    .tuple(fc.constantFrom(...samples), fc.array(splice, { minLength: 1, maxLength: 4 }))
    .map(([sample, splices]) =>
      splices.reduce((bytes, { at, length, insert }) => {
        const offset = at % (bytes.length + 1);
        const inserted =
          typeof insert === 'number' ? sample.subarray(insert % (sample.length + 1)).subarray(0, 12) : insert;
        return Buffer.concat([bytes.subarray(0, offset), inserted, bytes.subarray(offset + length)]);
      }, sample),
    );
}

/** Returns the error that `parse` throws, or undefined if it returns. */
export function errorOf(parse: () => unknown): unknown {
  try {
    parse();
    return undefined;
  } catch (error) {
    return error;
  }
}
