// Warns about the secrets that git would commit: those in a settings file, and the secret files that its settings name.

import { realpathSync, statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { readConfigFile } from '../../../shared/config/config-file.ts';
import { overlayEnvironment } from '../../../shared/config/environment.ts';
import { secretsIn } from '../../../shared/config/exposed-secrets.ts';
import { settingsOf } from '../../../shared/config/schema.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { Git, GitError, repositoryAround } from '../../site/git/run.ts';
import { findProfileFiles } from '../../site/profile-files.ts';
import { listSettingPaths, settingsSchemas } from '../../site/settings.ts';
import type { CheckedService, CheckResult } from './check.ts';

type CheckedFile = Pick<CheckResult, 'path' | 'hostPathOf'>;

/** A file or directory with secrets, and the settings that lead to it. */
interface SecretPlace {
  readonly setting: string;
  readonly path: string;
}

const advice = {
  tracked:
    'git tracks it; add it to .gitignore, run "git rm --cached" on it, and replace the secret if it was committed',
  unignored: 'git does not ignore it; add it to .gitignore',
};

/** Returns no warning for a file that is missing or outside a repository, and one for all if git fails. */
export async function findGitWarnings(
  service: CheckedService,
  checked: CheckedFile,
  env: NodeJS.ProcessEnv,
): Promise<string[]> {
  const warnings = new Set<string>();
  for (const { setting, path } of await findSecretPlaces(service, checked, env)) {
    // Git stages a link's target under its own name.
    const real = ignoreErrors(() => realpathSync(path));
    if (real === undefined || repositoryAround(real, env) === undefined) continue;
    try {
      const state = gitStateOf(real, env);
      if (state !== undefined) warnings.add(`${setting}: ${real} contains a secret, and ${advice[state]}`);
    } catch (error) {
      if (!(error instanceof GitError)) throw error;
      warnings.add(`could not check whether git would commit a secret: ${error.message}`);
    }
  }
  return [...warnings];
}

async function findSecretPlaces(
  service: CheckedService,
  { path, hostPathOf = (each) => each }: CheckedFile,
  env: NodeJS.ProcessEnv,
): Promise<SecretPlace[]> {
  const file = ignoreErrors(() => readConfigFile({ path, namedBy: undefined }));
  if (file === undefined) return [];
  const schema = settingsSchemas[service];
  const { settings } = overlayEnvironment(file.settings, settingsOf(schema), env, service);
  const paths = listSettingPaths(settings, service, { folder: file.folder, env });
  const named: SecretPlace[] = paths.filter(({ isSecret }) => isSecret);
  const profiles = paths.find(({ setting }) => setting === 'profiles');
  if (profiles !== undefined && settings.publish !== true) {
    const { secretsDirectory } = await findProfileFiles(profiles.path, hostPathOf);
    if (secretsDirectory !== undefined) named.push({ setting: 'secrets_dir', path: secretsDirectory });
  }
  const places = named
    .map((place) => ({ ...place, path: hostPathOf(place.path) }))
    // In a directory that also has the settings, a secret cannot be told from a public file.
    .filter((place) => !isWithin(path, place.path));
  const inline = new Set(secretsIn(file.settings, schema));
  return inline.size === 0 ? places : [{ setting: [...inline].join(', '), path }, ...places];
}

/**
 * A tracked file counts even if a pattern matches it, because git still commits its changes. A directory's hidden files,
 * such as .gitkeep, do not count.
 */
function gitStateOf(path: string, env: NodeJS.ProcessEnv): keyof typeof advice | undefined {
  const isDirectory = statSync(path).isDirectory();
  const git = new Git(isDirectory ? path : dirname(path), env);
  const args = ['ls-files', '-z', '-t', '--cached', '--others', '--exclude-standard'];
  // Each entry is a tag, a blank and a path. The tag of an untracked file is "?".
  const entries = git
    .listFor(args, [isDirectory ? '.' : basename(path)])
    .filter((entry) => !isDirectory || !basename(entry.slice(2)).startsWith('.'));
  if (entries.length === 0) return undefined;
  return entries.every((entry) => entry.startsWith('?')) ? 'unignored' : 'tracked';
}
