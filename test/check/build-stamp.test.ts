import { spawnSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { testFolder } from '../support/fakes/fake-terminal.ts';

function builtCheckout() {
  const cwd = testFolder();
  const at = (path: string) => join(cwd, path);
  const write = (path: string, text = 'edited') => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text);
  };
  const succeeds = (...args: string[]) => spawnSync(process.execPath, args, { cwd, env: {} }).status === 0;
  for (const name of ['package', 'package-lock', 'tsconfig', 'tsconfig.build']) write(`${name}.json`, '{}');
  for (const folder of ['cli', 'client', 'services', 'shared', 'packaging/build', 'dist'])
    write(`${folder}/a`, '');
  const stamp = 'import(process.argv[1]).then((stamp) => stamp.writeStamp(stamp.sourceDigest()))';
  expect(succeeds('--eval', stamp, resolve('packaging/build/stamp.ts'))).toBe(true);
  return { at, write, isCurrent: () => succeeds(resolve('packaging/build/is-current.ts')) };
}

test("a build stays current after a change to a test or a page, and beside an editor's lock", () => {
  const { at, write, isCurrent } = builtCheckout();
  write('cli/a.test.ts');
  write('README.md');
  symlinkSync('missing', at('cli/.#a'));
  expect(isCurrent()).toBe(true);
});

test.each<[string, (checkout: ReturnType<typeof builtCheckout>) => void]>([
  ['a source is edited', ({ write }) => write('shared/a')],
  ['a source is renamed', ({ at }) => renameSync(at('cli/a'), at('cli/b'))],
  ['a dependency changes', ({ write }) => write('package-lock.json')],
  ['an output is edited', ({ write }) => write('dist/a')],
  ['dist/ is deleted', ({ at }) => rmSync(at('dist'), { recursive: true })],
])('a build is stale if %s', (_, change) => {
  const checkout = builtCheckout();
  change(checkout);
  expect(checkout.isCurrent()).toBe(false);
});
