import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slipway, testFolder } from '../test/support/fakes/fake-terminal.js';
import { explainUnmounted } from './unmounted-paths.js';

const outside = '/no-such-directory/file';
const envOf = (folder: string) => ({ HOME: folder, _SLIPWAY_MOUNTS: `${folder}:${process.cwd()}` });

test.each([
  ['an operand', ['restore', outside, '--dry-run']],
  ['an option', ['status', '--tls-ca', outside]],
])('explains %s that the script does not mount, and keeps the exit code', async (_, argv) => {
  const folder = testFolder();
  const native = await slipway(argv, { env: { HOME: folder } });
  expect(native.err).not.toContain('not mounted');
  expect(await slipway(argv, { env: envOf(folder) })).toMatchObject({
    code: native.code,
    err: expect.stringContaining(`slipway: ${outside} is not mounted`),
  });
});

test('explains the target of a link, and a path that only an error names', () => {
  const folder = testFolder();
  symlinkSync('/no-such-directory', join(folder, 'link'));
  expect(explainUnmounted([join(folder, 'link/file')], undefined, envOf(folder))).toContain(outside);
  const cause = Object.assign(new Error(), { code: 'ENOENT', path: outside });
  expect(explainUnmounted([], new Error('', { cause }), envOf(folder))).toContain(outside);
});

test('does not blame the mounts for a missing file in one of them, or for standard input', () => {
  const folder = testFolder();
  const paths = [join(folder, 'missing/file'), 'relative/file', '-', '/dev/stdin'];
  expect(explainUnmounted(paths, undefined, envOf(folder))).toBeUndefined();
});
