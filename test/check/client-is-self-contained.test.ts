import { build } from 'esbuild';
import { expect, test } from 'vitest';

test('no module of the client locates a file or a package from its own path', async () => {
  const { outputFiles } = await build({
    entryPoints: ['client/index.ts'],
    bundle: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    // A user's loader or bundler may keep code that the client never calls.
    treeShaking: false,
    write: false,
  });
  const lines = outputFiles.flatMap(({ text }) => text.split('\n'));
  expect(lines).toContain('// client/connect.ts');
  const ownPath = /import\.meta|__dirname|__filename|createRequire|\b(__)?require[.(]/;
  expect(lines.filter((line) => ownPath.test(line))).toEqual([]);
});
