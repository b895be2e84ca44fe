import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { oneProfile, writeProfiles } from '../../../test/support/profiles.js';
import { temporaryDirectory } from '../../../test/support/temporary-directory.js';
import { readCheckout } from '../../site/checkout.js';
import { commitOf } from './git-commit.js';

it("a checkout's commit is dirty only if a published file differs or is not tracked", async () => {
  const top = temporaryDirectory();
  const env = { PATH: process.env.PATH, GIT_CEILING_DIRECTORIES: dirname(top) };
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.net', ...args], {
      cwd: top,
      env,
      encoding: 'utf8',
    });
  const directory = join(top, 'site');
  mkdirSync(directory);
  const commit = async () => commitOf(await readCheckout(directory), { env });
  writeProfiles(
    oneProfile('files: [{ path: out, source: fïle }]'),
    { fïle: 'one', README: 'one' },
    directory,
  );
  expect(await commit()).toBe('');
  git('init', '-q');
  git('add', 'site/profiles.yaml', 'site/README');
  git('commit', '-qm', 'first');
  const head = () => git('rev-parse', 'HEAD').trim();
  expect(await commit()).toBe(`${head()}-dirty`);
  git('add', '.');
  git('commit', '-qm', 'second');
  writeFileSync(join(directory, 'README'), 'two');
  expect(await commit()).toBe(head());
  writeFileSync(join(directory, 'fïle'), 'two');
  expect(await commit()).toBe(`${head()}-dirty`);
});
