// Writes the .gitignore that keeps a site's keys, tokens, secrets and store out of git.

import { lstatSync, readdirSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { pendingRestoreFolder } from '../../services/provisioner/config.js';
import { ignoreErrors } from '../../shared/errors.js';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.js';
import { isWithin } from '../../shared/model/file-rules.js';
import { matchesGlob } from '../../shared/model/name-pattern.js';
import { copyOwner, writeAtomically } from '../files/write.js';
import { services, siteDirectories, siteFiles, sitePaths } from './file-table.js';
import { layoutOf, siteFile, stagingPrefix } from './layout.js';
import { hasInlineSecret, readSettings } from './settings.js';
import { usedFiles } from './used-files.js';

const header = `# Keeps the site's keys, tokens, secrets and store out of git. "slipway backup" saves them.
# Add a line for each secret, user data file or backup that has another name.
`;

/** These cover the files that operators and commands add later, under the names that the manual uses. */
const usualNames = [
  '*-key.pem*',
  '*.key',
  '*.seed',
  '*.secret',
  '*.jwt',
  '*.token',
  '*.url',
  '*.slipway.json',
  'user-data*',
  '*.tar.gz',
  '*.tgz',
  '*.journal',
  '*.mdb',
  'secrets/',
  `${pendingRestoreFolder}/`,
  `${stagingPrefix}*`,
];

/** Matches the settings that name a file with a secret, such as `tls.key` and a webhook header's `file`. */
const secretFileSetting = /(?:key|token|secret|url)(?:_file)?$|\.file$/;

/**
 * Writes a .gitignore into the site, unless it has one. A compose site gets another in provisioner/, because that
 * directory has the profiles and may be the top of the repository.
 *
 * @returns a warning for each existing file that lacks a pattern
 */
export async function writeGitignores(site: string): Promise<string[]> {
  const paths = await privatePaths(site);
  if (layoutOf(site) === 'flat') return writeGitignore(site, paths);
  const inner = join(site, 'provisioner');
  const outerPaths = paths.filter((path) => !isWithin(path, inner));
  return [...(await writeGitignore(site, outerPaths)), ...(await writeGitignore(inner, paths))];
}

async function writeGitignore(directory: string, paths: readonly string[]): Promise<string[]> {
  const path = join(directory, sitePaths.gitignore);
  const patterns = patternsFor(directory, paths);
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) {
    await writeAtomically({ path, text: `${header}${patterns.join('\n')}\n`, isPrivate: false }, false);
    copyOwner(directory, path);
    return [];
  }
  const text =
    ignoreErrors(() => readTextFile(path, maxFileBytes.configuration, { regularOnly: true })) ?? '';
  const lines = new Set(text.split(/\r?\n/));
  const missing = patterns.filter((pattern) => !lines.has(pattern));
  if (missing.length === 0) return [];
  return [`${path} was kept, and may let git stage secrets; make sure that it covers: ${missing.join(' ')}`];
}

function patternsFor(directory: string, paths: readonly string[]): string[] {
  // The final * also covers a copy such as site.seed.bak.
  const secrets = siteFiles.filter(({ isSecret }) => isSecret).map(({ path }) => `${basename(path)}*`);
  const globs = [
    ...usualNames,
    ...secrets.filter((each) => !usualNames.some((glob) => matchesGlob(glob, each))),
  ];
  const others = paths
    .filter((path) => path !== directory && isWithin(path, directory))
    .filter((path) => !globs.some((glob) => matchesGlob(glob.replace(/\/$/, ''), basename(path))))
    .map((path) => `/${escapePattern(relative(directory, path))}`);
  return [...globs, ...new Set(others)];
}

/** A pattern cannot contain a line break, so any character may take its place. */
function escapePattern(path: string): string {
  return path.replace(/[\\*?[ ]/g, '\\$&').replace(/[\r\n]/g, '?');
}

/** Returns the absolute paths of this site's further secrets and state, whatever their names are. */
async function privatePaths(site: string): Promise<string[]> {
  const agent = readSettings(site, 'agent');
  const paths = [
    join(site, siteDirectories.replaced),
    join(site, siteDirectories.rotations),
    // A restore into another directory puts the store here, whatever data_dir was.
    join(site, 'data'),
    readSettings(site, 'provisioner').get('data_dir'),
    ...['state_dir', 'config_dir', 'jwt_file'].map((setting) => agent.get(setting)),
  ];
  const known = new Set(siteFiles.map(({ path }) => siteFile(site, path)));
  for (const service of services) {
    const { files, secretsDirectory } = await usedFiles(site, service);
    paths.push(secretsDirectory);
    if (hasInlineSecret(site, service)) paths.push(siteFile(site, sitePaths[service]));
    for (const { path, setting } of files) {
      known.add(path);
      if (secretFileSetting.test(setting)) paths.push(path);
    }
  }
  // Such a file may be user data, an access file or a credential of the helper.
  const unknown = [site, join(site, 'provisioner')]
    .flatMap(restrictedFiles)
    .filter((path) => !known.has(path));
  return [...paths, ...unknown].filter((path) => path !== undefined);
}

/** Returns the files of a directory that other users cannot read. */
function restrictedFiles(directory: string): string[] {
  return (ignoreErrors(() => readdirSync(directory)) ?? [])
    .filter((name) => name !== sitePaths.gitignore)
    .map((name) => join(directory, name))
    .filter((path) => {
      const stats = lstatSync(path, { throwIfNoEntry: false });
      return stats?.isFile() && (stats.mode & 0o004) === 0;
    });
}
