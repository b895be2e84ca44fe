// Applies the import rules to the product's source, as part of `npm run format`. Exits with 1 if one is broken.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findImportProblems } from './rules.ts';

const paths = ['cli', 'client', 'packaging', 'services', 'shared']
  .flatMap((root) => readdirSync(root, { recursive: true, encoding: 'utf8' }).map((name) => join(root, name)))
  .filter((path) => /\.tsx?$/.test(path))
  .sort();
const problems = findImportProblems(new Map(paths.map((path) => [path, readFileSync(path, 'utf8')])));
for (const problem of problems) process.stderr.write(`${problem}\n`);
process.exitCode = problems.length === 0 ? 0 : 1;
