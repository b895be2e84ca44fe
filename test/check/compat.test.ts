import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const files = ['cli', 'client', 'services', 'shared']
  .flatMap((root) => readdirSync(root, { recursive: true, encoding: 'utf8' }).map((name) => join(root, name)))
  .filter((path) => /\/compat\/.*(?<!\.test)\.ts$/.test(path));

test.each(files)('%s names the release that it serves, and when it can go', (path) => {
  const [header = ''] = readFileSync(path, 'utf8').split('\n\n', 1);
  expect(header).toMatch(/\d+\.\d+\.\d+/);
  expect(header).toMatch(/Remove it (?:in|when) /);
});
