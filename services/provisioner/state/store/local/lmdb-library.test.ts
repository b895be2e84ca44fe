import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { requiredGlibc } from './lmdb-library.ts';

test("the stated glibc is the newest that lmdb's installed addons need", () => {
  const folder = `node_modules/@lmdb/lmdb-linux-${process.arch}`;
  const addons = readdirSync(folder).filter((name) => name.endsWith('.node') && !name.includes('musl'));
  const minorVersions = addons
    .flatMap((name) => readFileSync(join(folder, name), 'latin1').match(/(?<=GLIBC_2\.)\d+/g) ?? [])
    .map(Number);
  expect(requiredGlibc, 'update it, and the manual').toBe(`2.${Math.max(...minorVersions)}`);
});
