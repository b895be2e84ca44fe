// Finds the untracked files that git ignores.

import { join } from 'node:path';
import { ignoreErrors } from '../../../shared/errors.ts';
import type { Git } from './run.ts';

const listIgnored = ['ls-files', '-z', '--others', '--ignored', '--exclude-standard'];

/**
 * Returns the ignored files at or below the paths. An ignored repository appears as its directory, with a slash at the end.
 *
 * @throws GitError, also if git cannot read an ignore file, which it would skip with a warning
 */
export function ignoredAmong(git: Git, paths: readonly string[]): Set<string> {
  if (paths.length === 0) return new Set();
  const list = (...settings: string[]) =>
    git.listFor([...settings, ...listIgnored], paths, '\0', { failsOnWarning: true });
  const file = sudoCallerIgnoreFile(git);
  return new Set([...list(), ...(file === undefined ? [] : list('-c', `core.excludesFile=${file}`))]);
}

/** Under sudo, git reads root's settings, but the caller relies on their own global ignore file. */
function sudoCallerIgnoreFile(git: Git): string | undefined {
  const { SUDO_HOME, SUDO_USER } = git.env;
  // Older versions of sudo do not set SUDO_HOME. Git expands ~NAME.
  const given = SUDO_HOME || (SUDO_USER && `~${SUDO_USER}`);
  if (!given || process.geteuid?.() !== 0) return undefined;
  const readPath = (key: string, fallback: string, env: NodeJS.ProcessEnv = {}) =>
    git.list(['config', '-z', '--type=path', `--default=${fallback}`, '--get', key], '\0', { env })[0] ?? '';
  const home = ignoreErrors(() => readPath('slipway.unset', given));
  // A container can inherit the name of a user that it does not have.
  if (home === undefined) return undefined;
  const env = { HOME: home, XDG_CONFIG_HOME: undefined, GIT_CONFIG_GLOBAL: undefined };
  return readPath('core.excludesFile', join(home, '.config/git/ignore'), env);
}
