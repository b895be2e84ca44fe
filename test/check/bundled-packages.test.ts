import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { bundledPackages } from '../../packaging/build/bundled-packages.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';

/** Writes the package `outer`, and returns the path of its index.js. */
function library(files: Readonly<Record<string, string>>): string {
  const directory = join(testFolder(), 'node_modules/outer');
  mkdirSync(directory, { recursive: true });
  const manifest = JSON.stringify({ name: 'outer', version: '1.0.0', license: 'MIT' });
  for (const [name, text] of Object.entries({ 'package.json': manifest, ...files }))
    writeFileSync(join(directory, name), text);
  return join(directory, 'index.js');
}

const license = { LICENSE: 'Copyright Outer' };
const linksMap = '//# sourceMappingURL=index.js.map\n';
const inliningMap = JSON.stringify({ sources: ['src/index.ts', 'node_modules/@scope/inner/index.js'] });

test.each([
  ['its own sources', { 'index.js.map': JSON.stringify({ sources: ['../../node_modules/outer/a.ts'] }) }],
  ['a source map that it does not ship', {}],
])('a library with %s gets its notice', (_, files) => {
  expect(bundledPackages([library({ ...license, 'index.js': linksMap, ...files })])).toEqual([
    { name: 'outer', version: '1.0.0', notice: expect.stringContaining('Copyright Outer') },
  ]);
});

test.each([
  ['a source map', { 'index.js': linksMap, 'index.js.map': inliningMap }],
  [
    'an inline source map',
    { 'index.js': `//# sourceMappingURL=data:application/json;base64,${btoa(inliningMap)}` },
  ],
  ["esbuild's comments", { 'index.js': '// node_modules/@scope/inner/index.js\n' }],
  [
    "Rolldown's comments",
    { 'index.js': '//#region ../node_modules/.pnpm/a/node_modules/@scope/inner/a.js\n' },
  ],
])('a library is rejected if it has inlined another, according to %s', (_, files) => {
  expect(() => bundledPackages([library({ ...license, ...files })])).toThrow('inlines @scope/inner,');
});

test('a library without a license text is rejected', () => {
  expect(() => bundledPackages([library({ 'index.js': '' })])).toThrow('no license text');
});
