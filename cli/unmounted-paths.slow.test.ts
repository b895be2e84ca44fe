import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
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

/** Runs the script through a link to a subdirectory of a repository. Its engine is the shell code, and its user is root. */
function runScript(engine: string, line: string) {
  const folder = testFolder();
  for (const name of ['bin', 'clone/.git', 'clone/site', 'ann'])
    mkdirSync(join(folder, name), { recursive: true });
  symlinkSync('clone/site', join(folder, 'link'));
  writeFileSync(join(folder, 'bin/docker'), `#!/bin/sh\n${engine}\n`, { mode: 0o755 });
  writeFileSync(join(folder, 'bin/id'), '#!/bin/sh\necho 0\n', { mode: 0o755 });
  const env = { PATH: `${folder}/bin:${process.env.PATH}`, SUDO_UID: '4242', SUDO_HOME: join(folder, 'ann') };
  const script = join(import.meta.dirname, '../deploy/compose/slipway');
  const args = ['-c', `cd link && sh "$0" ${line}`, script];
  return { folder, ...spawnSync('sh', args, { cwd: folder, env, encoding: 'utf8' }) };
}

test('the script lets git see the repository, and the caller of sudo', () => {
  const { folder, stdout } = runScript(String.raw`printf '%s\n' "$@"`, 'apply');
  const mounts = ['clone', 'ann'].map((name) => `${folder}/${name}:${folder}/${name}`);
  expect(stdout.split('\n')).toEqual(
    expect.arrayContaining([...mounts, 'SUDO_UID=4242', `SUDO_HOME=${folder}/ann`]),
  );
  expect(stdout).toContain(`--workdir\n${folder}/clone/site\n`);
});

test('the join line fails if the engine does', () => {
  expect(runScript('exit 125', 'user-data --release release | sh').status).toBe(1);
  expect(runScript('exit 125', 'user-data --release release').status).toBe(125);
  expect(runScript('echo true', 'user-data --release release | sh').status).toBe(0);
});
