import { readdirSync, readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { errorOf, mutationsOf, seeded } from '../../../../test/support/mutations.ts';
import { DerError, readDer } from './der.ts';
import { pemContent } from './pem.ts';

const folder = new URL('./testdata/', import.meta.url);
const requests = readdirSync(folder).map((name) => pemContent(readFileSync(new URL(name, folder), 'utf8')));

it('reads all of a malformed value or throws DerError', async () => {
  const random = fc.uint8Array({ maxLength: 16 }).map((bytes) => Buffer.from(bytes));
  await fc.assert(
    fc.property(fc.oneof(mutationsOf(requests), random), (bytes) => {
      const error = errorOf(() => readDer(bytes));
      if (error === undefined) expect(readDer(bytes).raw.equals(bytes)).toBe(true);
      else expect(error).toBeInstanceOf(DerError);
    }),
    seeded,
  );
});
