// Decides which files of a site's directory a backup holds, and describes those that it lacks.

import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { pendingRestoreFolder } from '../../../services/provisioner/config.js';
import { loadProfiles, ProfileFiles, readBounded } from '../../../services/provisioner/offline/profiles.js';
import { storeFiles } from '../../../services/provisioner/offline/restore.js';
import { ignoreErrors } from '../../../shared/errors.js';
import { isWithin } from '../../../shared/model/file-rules.js';
import { splitWords } from '../../../shared/process/shell-words.js';
import { siteDirectories, siteFiles, sitePaths } from '../file-table.js';
import { layoutOf, siteFile, stagingPrefix, systemDirectory } from '../layout.js';
import { readSettings } from '../settings.js';
import { isArchive } from './archive.js';

/** Paths are relative to the site. */
export interface SiteContents {
  readonly files: string[];
  readonly directories: string[];
  readonly leftOut: string[];
}

/** A link counts as its target if that is a file of the site, or if `slipway init` creates an entry with its name. */
export async function listSite(site: string): Promise<SiteContents> {
  const contents: SiteContents = { files: [], directories: [], leftOut: [] };
  const [agent, dataDir] = [readSettings(site, 'agent'), readSettings(site, 'provisioner').get('data_dir')];
  // A site cannot be restored without these, so a link in place of one is followed.
  const standard = siteFiles.map(({ path }) => siteFile(site, path)).flatMap((path) => [path, dirname(path)]);
  const excluded = new Map([
    [agent.get('state_dir'), 'the state of the agent on this machine'],
    [agent.get('config_dir'), 'the files of the agent on this machine'],
    [join(site, siteDirectories.replaced), 'copies of replaced files'],
    [siteFile(site, pendingRestoreFolder), 'the store of an earlier backup'],
  ]);
  const whyExcluded = async (path: string) => {
    const [name, stats] = [basename(path), lstatSync(path)];
    if (excluded.has(path)) return excluded.get(path);
    if (name === '.git') return 'version history';
    if (stats.isDirectory())
      return existsSync(join(path, 'events/data.mdb')) ? "a data directory's raw files" : undefined;
    if (stats.isFile()) return (await isArchive(path)) ? 'an earlier backup' : undefined;
    if (!stats.isSymbolicLink()) return 'not a regular file';
    const target = ignoreErrors(() => statSync(path));
    if (target?.isDirectory() && standard.includes(path)) return undefined;
    if (target?.isFile() && (standard.includes(path) || isWithin(realpathSync(path), realpathSync(site))))
      return (await isArchive(path)) ? 'an earlier backup' : undefined;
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
  return contents;
}

/** Returns true for the directory entries that a mount point or an interrupted command leaves. */
export function isIncidental(name: string): boolean {
  return name === 'lost+found' || name.startsWith(stagingPrefix);
}

/** Describes the site's dependencies outside its directory. */
export async function listOutside(site: string): Promise<string[]> {
  const found = new Set<string>();
  const onHost = (path: string) =>
    layoutOf(site) === 'compose' && isWithin(resolve(path), systemDirectory)
      ? join(site, relative(systemDirectory, path))
      : path;
  const check = (path: string, user: string) => {
    if (path.startsWith('/') && !isWithin(resolve(onHost(path)), site))
      found.add(`${path}: outside the site, named by ${user}`);
  };
  const provisioner = readSettings(site, 'provisioner');
  for (const [name, value] of [...readSettings(site, 'discovery'), ...provisioner]) {
    if (name.startsWith('certificates.vault')) found.add('Vault, which holds the key of the node CA');
    if (name === 'helper') for (const word of splitWords(value)) check(word, name);
    else if (name === 'cluster.url' || name === 'cluster.url_file')
      found.add("the database's roles, and its TLS and password files if they are outside the site");
    // A secret may start with a slash too.
    if (name !== 'data_dir' && (name.endsWith('file') || existsSync(value))) check(value, name);
  }
  const profiles = provisioner.get('profiles');
  if (profiles !== undefined) {
    const files = new ProfileFiles(profiles, (path, limit) => {
      check(path, 'profiles');
      return readBounded(onHost(path), limit);
    });
    await loadProfiles(files).catch(() =>
      found.add('possibly more files of the profiles, which cannot be loaded'),
    );
  }
  if (!existsSync(siteFile(site, sitePaths.siteCaKey)))
    found.add("certs/ca-key.pem: the site CA's key is not in the site");
  return [...found, "the services' environment variables, and files that the helper reads outside the site"];
}
