import { readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { slipway, testFolder } from '../test/support/fakes/fake-terminal.ts';
import { explainUnmounted } from './unmounted-paths.ts';

// As in most of the container, even root cannot create this file.
const outside = '/etc/passwd/file';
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
  expect(explainUnmounted([join(folder, 'link/file')], undefined, envOf(folder))).toContain(
    '/no-such-directory/file',
  );
  const cause = Object.assign(new Error(), { code: 'ENOENT', path: outside });
  expect(explainUnmounted([], new Error('', { cause }), envOf(folder))).toContain(outside);
});

test('does not blame the mounts for a missing file in one of them, or for standard input', () => {
  const folder = testFolder();
  const paths = [join(folder, 'missing/file'), 'relative/file', '-', '/dev/stdin'];
  expect(explainUnmounted(paths, undefined, envOf(folder))).toBeUndefined();
});

test('refuses a writable directory that is not mounted, because it ends with the container', async () => {
  const temporary = testFolder();
  const env = envOf(testFolder());
  for (const directory of [temporary, join(temporary, 'new/certs')]) {
    expect(await slipway(['certs', 'dev', directory], { env })).toMatchObject({
      code: 2,
      err: expect.stringContaining(`${directory} is not mounted`),
    });
  }
  expect(readdirSync(temporary)).toEqual([]);
  expect((await slipway(['certs', 'dev', join(env.HOME, 'certs')], { env })).code).toBe(0);
});

test('does not take a name for a path', async () => {
  const { code, err } = await slipway(['why', outside], { env: envOf(testFolder()) });
  expect(code).toBe(2);
  expect(err).not.toContain('not mounted');
});

test('accepts a mount that is reached through a link, but no temporary directory for contexts', async () => {
  const link = join(testFolder(), 'link');
  symlinkSync(testFolder(), link);
  const argv = ['certs', 'dev', join(link, 'certs')];
  expect((await slipway(argv, { env: envOf(link) })).code).toBe(0);
  expect((await slipway(argv, { env: { ...envOf(link), XDG_CONFIG_HOME: testFolder() } })).code).toBe(2);
});
