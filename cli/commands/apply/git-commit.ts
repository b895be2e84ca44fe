// Finds the git commit that the files of a revision come from.

import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Checkout } from '../../site/checkout.js';
import type { Terminal } from '../../terminal.js';

const limits = { timeout: 30_000, maxBuffer: 64 * 2 ** 20 };

/** Returns HEAD's hash, with `-dirty` if a file differs from it or is not tracked. Empty without git or a commit. */
export function commitOf({ directory, bundle }: Checkout, terminal: Pick<Terminal, 'env'>): string {
  // Git hooks set these, and git would then take the directory for the top of the repository.
  const env = { ...terminal.env, GIT_DIR: undefined, GIT_WORK_TREE: undefined };
  const git = (...args: string[]) => {
    const { status, stdout } = spawnSync('git', args, { ...limits, cwd: directory, env, encoding: 'utf8' });
    return status === 0 ? stdout : undefined;
  };
  const commit = git('rev-parse', '--verify', 'HEAD')?.trim();
  if (commit === undefined) return '';
  const committed = git('ls-tree', '-r', '-z', '--name-only', commit);
  const changed = git('diff', '-z', '--name-only', '--no-renames', '--relative', commit);
  if (committed === undefined || changed === undefined) return '';
  const clean = new Set(committed.split('\0'));
  for (const name of changed.split('\0')) clean.delete(name);
  const isClean = bundle.files.every(({ path }) =>
    clean.has(relative(directory, realpathSync(join(directory, path)))),
  );
  return isClean ? commit : `${commit}-dirty`;
}
