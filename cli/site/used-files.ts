// Finds the files that a site's settings and profiles make a service read.

import { readdirSync, realpathSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { ignoreErrors } from '../../shared/errors.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import { splitWords } from '../../shared/process/shell-words.ts';
import { type Service, siteDirectories, siteFiles, sitePaths } from './file-table.ts';
import { layoutOf, placeOf, siteFile, systemDirectory } from './layout.ts';
import { findProfileFiles } from './profile-files.ts';
import { isPublishing, readSettingPaths, readSettings } from './settings.ts';

export interface UsedFile {
  /** The absolute path on this host. The file may be missing, or outside the site. */
  readonly path: string;
  /** The absolute path that the service opens. */
  readonly servicePath: string;
  /** The setting that leads to it: `profiles` for every file of the profiles, and empty for the settings file. */
  readonly setting: string;
  /** True if its setting is one for a secret. */
  readonly isSecret?: boolean;
  /** True if the service executes it. */
  readonly isProgram?: boolean;
  readonly isInSecretsDir?: boolean;
}

export interface UsedFiles {
  readonly files: readonly UsedFile[];
  /** The secrets_dir of the settings or the profiles on this host, unless that directory also holds the site's own files. */
  readonly secretsDirectory: string | undefined;
  /** False if the profiles are invalid, so that some of their files may be missing from the list. */
  readonly isComplete: boolean;
}

const writtenSettings = ['data_dir', 'logfile'];

/**
 * Works on a damaged site too. It cannot know which files the helper opens, or which secrets a published revision uses, so
 * it lists all of those secrets.
 *
 * @param site an absolute path
 * @param root the site's directory as its services see it. Pass it for a copy that has yet to be adapted.
 */
export async function usedFiles(
  site: string,
  service: Service,
  root: string = rootOf(site),
): Promise<UsedFiles> {
  const found = await findFiles(site, service, root);
  const { secretsDirectory } = found;
  const isShared = secretsDirectory !== undefined && holdsSiteFiles(site, secretsDirectory);
  return isShared ? { ...found, secretsDirectory: undefined } : found;
}

/** Returns the host's path of the secrets_dir that the provisioner uses, whatever else that directory holds. */
export async function findSecretsDirectory(site: string): Promise<string | undefined> {
  return (await findFiles(site, 'provisioner', rootOf(site))).secretsDirectory;
}

/** Returns true if a directory contains any of the files that `slipway init` creates. */
export function holdsSiteFiles(site: string, directory: string): boolean {
  return siteFiles.some(({ path }) => isWithin(siteFile(site, path), directory));
}

/** Returns the paths of the entries of a secrets_dir, and of the nodes' own secrets in its directories. */
export function listSecrets(directory: string): string[] {
  const entriesOf = (parent: string) =>
    (ignoreErrors(() => readdirSync(parent)) ?? []).map((name) => join(parent, name));
  return entriesOf(directory).flatMap((path) => [path, ...entriesOf(path)]);
}

function rootOf(site: string): string {
  return layoutOf(site) === 'compose' ? systemDirectory : site;
}

async function findFiles(site: string, service: Service, root: string): Promise<UsedFiles> {
  const onHost = (path: string) => (isWithin(path, root) ? join(site, relative(root, path)) : path);
  const used = (setting: string, servicePath: string): UsedFile => ({
    setting,
    servicePath,
    path: onHost(servicePath),
  });
  const unread = [...writtenSettings, isPublishing(site) ? 'profiles' : 'secrets_dir'];
  const files = [used('', siteFile(root, sitePaths[service], layoutOf(site)))];
  for (const { setting, path, isSecret } of readSettingPaths(site, service, root))
    if (!unread.includes(setting)) files.push({ ...used(setting, path), isSecret });
  const helper = ignoreErrors(() => splitWords(readSettings(site, service).get('helper') ?? '')) ?? [];
  for (const [index, word] of helper.entries())
    if (word.startsWith('/')) files.push({ ...used('helper', resolve(word)), isProgram: index === 0 });

  const secrets = files.find(({ setting }) => setting === 'secrets_dir');
  if (secrets !== undefined) {
    for (const path of holdsSiteFiles(site, secrets.path) ? [] : listSecrets(secrets.path)) {
      const servicePath = join(secrets.servicePath, relative(secrets.path, path));
      files.push({ ...used('secrets_dir', servicePath), isInSecretsDir: true });
    }
    return { files, secretsDirectory: secrets.path, isComplete: true };
  }
  const profiles = files.find(({ setting }) => setting === 'profiles');
  if (profiles === undefined) return { files, secretsDirectory: undefined, isComplete: true };
  const { paths, secretsDirectory, isComplete } = await findProfileFiles(profiles.servicePath, onHost);
  for (const path of paths) {
    const isInSecretsDir = secretsDirectory ? isWithin(path, secretsDirectory) : false;
    files.push({ ...used('profiles', path), isInSecretsDir });
  }
  return { files, secretsDirectory: secretsDirectory ? onHost(secretsDirectory) : undefined, isComplete };
}

/**
 * Returns true for a key of the site that only a profile, a link in secrets_dir or the helper's command names. A service
 * must not gain it.
 */
export function isWithheld(site: string, { path, setting }: Pick<UsedFile, 'path' | 'setting'>): boolean {
  return ['profiles', 'secrets_dir', 'helper'].includes(setting) && isSiteSecret(site, path);
}

/** Returns true if the path leads to one of the site's own keys or tokens, or to a directory with copies of them. */
function isSiteSecret(site: string, path: string): boolean {
  const layout = layoutOf(site);
  const secrets = siteFiles.filter((file) => file.isSecret).map((file) => placeOf(file.path, layout));
  const real = (each: string) => ignoreErrors(() => realpathSync(each)) ?? each;
  const target = real(path);
  return [...secrets, siteDirectories.rotations, siteDirectories.replaced].some((name) =>
    isWithin(target, real(join(site, name))),
  );
}
