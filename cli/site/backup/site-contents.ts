// Decides which files of a site's directory a backup holds, and describes those that it lacks.

import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { pendingRestoreFolder } from '../../../services/provisioner/config.ts';
import { storeFiles } from '../../../services/provisioner/offline/restore.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { services, siteDirectories, siteFiles } from '../file-table.ts';
import { siteFile, stagingPrefix } from '../layout.ts';
import { readSettings } from '../settings.ts';
import { type UsedFiles, usedFiles } from '../used-files.ts';
import { isArchive } from './read-archive.ts';

/** Paths are relative to the site. */
export interface SiteContents {
  readonly files: string[];
  readonly directories: string[];
  readonly leftOut: string[];
  /** The entries of the site's secrets_dir that are left out, because they are links to other places. */
  readonly linkedSecrets: string[];
  /** The absolute paths of the settings, keys and profiles, which must agree with each other. */
  readonly configuration: string[];
}

/**
 * A link counts as its target if that is a file of the site or a directory of the site that a service uses, or if
 * `slipway init` creates an entry with its name.
 */
export async function listSite(site: string): Promise<SiteContents> {
  const contents: SiteContents = {
    files: [],
    directories: [],
    leftOut: [],
    linkedSecrets: [],
    configuration: [],
  };
  const agent = readSettings(site, 'agent');
  const dataDir = readSettings(site, 'provisioner').get('data_dir');
  // A site cannot be restored without these, so a link in place of one is followed.
  const standard = siteFiles.map(({ path }) => siteFile(site, path)).flatMap((path) => [path, dirname(path)]);
  const used = await Promise.all(services.map((service) => usedFiles(site, service)));
  const excluded = new Map([
    [agent.get('state_dir'), 'the state of the agent on this machine'],
    [agent.get('config_dir'), 'the files of the agent on this machine'],
    [join(site, siteDirectories.replaced), 'copies of replaced files'],
    [siteFile(site, pendingRestoreFolder), 'the store of an earlier backup'],
  ]);
  const leftOutLinks = new Set<string>();
  const whyExcluded = async (path: string) => {
    const name = basename(path);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats === undefined)
      return name.includes('\ufffd') ? 'its name is not UTF-8; rename it' : 'deleted during the backup';
    if (excluded.has(path)) return excluded.get(path);
    if (name === '.git') return 'version history';
    if (stats.isDirectory())
      return existsSync(join(path, 'events/data.mdb')) ? "a data directory's raw files" : undefined;
    if (stats.isFile()) return (await isArchive(path)) ? 'an earlier backup' : undefined;
    if (!stats.isSymbolicLink()) return 'not a regular file';
    const target = ignoreErrors(() => statSync(path));
    if (target?.isDirectory() && (standard.includes(path) || isUsedDirectoryLink(site, path, used)))
      return undefined;
    if (target?.isFile() && (standard.includes(path) || isWithin(realpathSync(path), realpathSync(site))))
      return (await isArchive(path)) ? 'an earlier backup' : undefined;
    leftOutLinks.add(path);
    return `a symbolic link, and its target ${readlinkSync(path)}`;
  };
  const visit = async (directory: string): Promise<void> => {
    for (const name of readdirSync(directory).sort()) {
      const path = join(directory, name);
      const isStore = path === dataDir || (dirname(path) === dataDir && storeFiles.includes(name));
      if (isStore || isIncidental(name)) continue;
      const why = await whyExcluded(path);
      if (why === undefined && lstatSync(path).isSymbolicLink())
        contents.leftOut.push(
          `${relative(site, path)}: the link itself; the backup has a copy of ${readlinkSync(path)} in its place`,
        );
      if (why !== undefined) contents.leftOut.push(`${relative(site, path)}: ${why}`);
      else if (!statSync(path).isDirectory()) contents.files.push(relative(site, path));
      else {
        contents.directories.push(relative(site, path));
        await visit(path);
      }
    }
  };
  await visit(site);
  contents.leftOut.push(...listOutside(site, used));
  const needed = used.flatMap(({ files }) => files);
  const secrets = needed.filter(({ isInSecretsDir }) => isInSecretsDir).map(({ path }) => path);
  contents.linkedSecrets.push(
    ...secrets.filter((path) => leftOutLinks.has(path)).map((path) => relative(site, path)),
  );
  contents.configuration.push(
    ...siteFiles.map(({ path }) => siteFile(site, path)),
    ...needed
      .filter(
        ({ setting, isInSecretsDir }) => !isInSecretsDir && !['secrets_dir', 'helper'].includes(setting),
      )
      .map(({ path }) => path),
  );
  return contents;
}

/** Returns true if a service reads through this link, and it leads to a directory of the site other than its parents. */
function isUsedDirectoryLink(site: string, link: string, used: readonly UsedFiles[]): boolean {
  const target = realpathSync(link);
  if (!isWithin(target, realpathSync(site)) || isWithin(realpathSync(dirname(link)), target)) return false;
  return used.some(({ files }) => files.some(({ path }) => isWithin(path, link)));
}

/** Returns true for the directory entries that a mount point or an interrupted command leaves. */
export function isIncidental(name: string): boolean {
  return name === 'lost+found' || name.startsWith(stagingPrefix);
}

/** Describes the site's dependencies outside its directory. */
function listOutside(site: string, used: readonly UsedFiles[]): string[] {
  const found = new Set<string>();
  for (const name of readSettings(site, 'provisioner').keys()) {
    if (name.startsWith('certificates.vault')) found.add('Vault, which holds the key of the node CA');
    if (name === 'cluster.url' || name === 'cluster.url_file')
      found.add("the database's roles, and its TLS and password files if they are outside the site");
  }
  for (const { files, isComplete } of used) {
    for (const { path, setting, isInSecretsDir } of files) {
      // The line for that directory covers its entries.
      if (setting === 'secrets_dir' && isInSecretsDir) continue;
      if (!isWithin(path, site)) found.add(`${path}: outside the site, named by ${setting}`);
    }
    if (!isComplete) found.add('possibly more files of the profiles, which cannot be loaded');
  }
  return [...found, "the services' environment variables, and files that the helper reads outside the site"];
}
