// Writes the .gitignore that keeps a site's keys, tokens, secrets and store out of git.

import { existsSync, lstatSync, readdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { pendingRestoreFolder } from '../../services/provisioner/config.ts';
import { ignoreErrors } from '../../shared/errors.ts';
import { maxFileBytes, readTextFile } from '../../shared/files/text-file.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import { matchesGlob } from '../../shared/model/name-pattern.ts';
import { hasPrivateKey } from '../../shared/trust/pem.ts';
import { copyOwner, writeAtomically } from '../files/write.ts';
import { services, siteDirectories, siteFiles, sitePaths } from './file-table.ts';
import { layoutOf, siteFile, stagingPrefix } from './layout.ts';
import { hasInlineSecret, readSettings } from './settings.ts';
import { usedFiles } from './used-files.ts';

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
  '.env',
  '.env.old*',
  '*.slipway.json',
  'key.pem',
  'user-data*',
  '*.tar.gz',
  '*.tgz',
  '*.journal',
  '*.mdb',
  'secrets/',
  `${pendingRestoreFolder}/`,
  `${stagingPrefix}*`,
];

/** Bounds the search for private files. A larger site's files are in secrets_dir, which is ignored as a whole. */
const maxScannedFiles = 20_000;

/**
 * Writes a .gitignore into the site, unless it has one. A compose site gets another in provisioner/, because that
 * directory has the profiles and may be the top of the repository.
 *
 * @returns a warning for each existing file that lacks a pattern. After a restore, that file can be the backup's.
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
  const missing = patterns.filter((pattern) => !isListed(pattern, lines));
  if (missing.length === 0) return [];
  return [`to keep the site's private files out of git, make sure that ${path} covers: ${missing.join(' ')}`];
}

/** Recognises the pattern itself, and a line for one of its directories. */
function isListed(pattern: string, lines: ReadonlySet<string>): boolean {
  if (lines.has(pattern) || lines.has(`${pattern}/`)) return true;
  return pattern.startsWith('/') && dirname(pattern) !== '/' && isListed(dirname(pattern), lines);
}

function patternsFor(directory: string, paths: readonly string[]): string[] {
  // The final * also covers a copy such as site.seed.bak.
  const secrets = siteFiles.filter(({ isSecret }) => isSecret).map(({ path }) => `${basename(path)}*`);
  const ownNames = secrets.filter((each) => !usualNames.some((glob) => matchesGlob(glob, each)));
  const others = paths
    .filter((path) => path !== directory && isWithin(path, directory))
    .filter((path) => !hasUsualName(path))
    .map((path) => relative(directory, path))
    .filter((name) => !ownNames.some((glob) => matchesGlob(glob, name)));
  const anchored = [...ownNames, ...new Set(others.map(escapePattern))];
  return [...usualNames, ...anchored.map((pattern) => `/${pattern}`)];
}

function hasUsualName(path: string): boolean {
  return usualNames.some((glob) => matchesGlob(glob.replace(/\/$/, ''), basename(path)));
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
    for (const { path, setting, isSecret, isInSecretsDir, isProgram } of files) {
      if (setting !== 'helper' || isProgram) known.add(path);
      if (isSecret || isInSecretsDir) paths.push(path);
    }
  }
  const named = paths.filter((path) => path !== undefined).filter((path) => !isWithin(site, path));
  // Git stages a link's target under its own name.
  const realSite = realpathSync(site);
  const targets = named.filter(existsSync).map((path) => join(site, relative(realSite, realpathSync(path))));
  const all = new Set([...named, ...targets]);
  const outermost = [...all].filter((path) => !all.has(dirname(path)));
  // A private file that the site does not know may be user data, an access file or a credential of the helper.
  const isPrivate = (path: string) => !known.has(path) && (lstatSync(path).mode & 0o004) === 0;
  return [...outermost, ...otherFiles(site, all).filter((path) => isPrivate(path) || isKeyFile(path))];
}

/** Lists the files that no pattern covers yet, nearest first. */
function otherFiles(site: string, covered: ReadonlySet<string>): string[] {
  const files: string[] = [];
  const directories = [site];
  for (const directory of directories) {
    if (files.length > maxScannedFiles) break;
    for (const name of ignoreErrors(() => readdirSync(directory)) ?? []) {
      const path = join(directory, name);
      if (covered.has(path) || hasUsualName(path) || name === '.git' || name === sitePaths.gitignore)
        continue;
      const stats = ignoreErrors(() => lstatSync(path));
      if (stats?.isDirectory()) directories.push(path);
      if (stats?.isFile()) files.push(path);
    }
  }
  return files;
}

function isKeyFile(path: string): boolean {
  return hasPrivateKey(ignoreErrors(() => readTextFile(path, maxFileBytes.credential)) ?? '');
}
