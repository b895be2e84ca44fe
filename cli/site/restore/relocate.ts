// Adapts a copy of a site to another directory, layout or runtime.

import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join, relative } from 'node:path';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { type PublishedPorts, readPublishedPorts } from '../compose-file.ts';
import { type Service, services, siteFiles, sitePaths } from '../file-table.ts';
import { layoutOf, mounts, placeOf, type SiteLayout, siteFile, systemDirectory } from '../layout.ts';
import { ports } from '../network.ts';
import { composeYaml } from '../runtime/compose.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { type Program, SettingsFile } from '../settings-file.ts';
import { isWithheld, usedFiles } from '../used-files.ts';
import { listFiles, moveFiles, type Place, setAside } from './move-files.ts';
import { moveProfiles } from './profile-paths.ts';

export interface Relocation {
  /** The site's old and new absolute paths. */
  readonly from: string;
  readonly to: string;
  readonly runtime: Runtime;
}

type Settings = Partial<Record<Program, SettingsFile>>;

interface Relocated {
  readonly place: Place;
  /** The user's files that a move into containers has left outside the mounts. */
  readonly unmounted: readonly string[];
}

/** In a flat site, files with these names are the user's own. */
const composeFiles = [sitePaths.compose, sitePaths.composeEnv];

/**
 * Moves the files in `staging` to the runtime's layout, and rewrites the settings that depend on the site's place.
 *
 * @throws CommandError if a settings file is invalid, or two files would get the same path
 */
export async function relocateSite(staging: string, { from, to, runtime }: Relocation): Promise<Relocated> {
  const before = layoutOf(staging);
  const after: SiteLayout = runtime === 'compose' ? 'compose' : 'flat';
  if (before === after && (after === 'compose' || (from === to && runtime === 'manual')))
    return { place: (file) => file, unmounted: [] };
  const oldRoot = before === 'compose' ? systemDirectory : from;
  const settings: Settings = {};
  for (const program of ['discovery', 'provisioner', 'agent'] as const) {
    const path = siteFile(staging, sitePaths[program]);
    if (existsSync(path))
      settings[program] = new SettingsFile(
        program,
        readTextFile(path, maxFileBytes.configuration),
        oldRoot,
        before,
      );
  }
  if (before === 'compose') prepareFlatLayout(staging, settings);
  const files = listFiles(staging);
  const place: Place =
    before === after ? (file) => file : after === 'flat' ? flatPlace : await composePlace(staging, oldRoot);
  for (const each of Object.values(settings)) each.moveReferences(after, place);
  const newRoot = after === 'compose' ? systemDirectory : to;
  const newPathOf = (path: string) =>
    isWithin(path, oldRoot) ? join(newRoot, place(relative(oldRoot, path))) : path;
  settings.provisioner?.moveHelper(newPathOf);
  // An unmounted file keeps its relative path, which works again once the operator moves it to provisioner/.
  const staysUnmounted = (file: string) => after === 'compose' && place(file) === file;
  moveProfiles(staging, oldRoot, (path) => {
    const file = relative(oldRoot, path);
    return staysUnmounted(file) ? join(newRoot, 'provisioner', file) : newPathOf(path);
  });
  if (runtime === 'manual') settings.provisioner?.document.set('data_dir', 'data');
  else settings.provisioner?.document.delete('data_dir');
  if (runtime === 'kubernetes') dropMemberSettings(settings);
  if (after === 'compose') for (const mount of mounts) mkdirSync(join(staging, mount), { recursive: true });
  moveFiles(staging, files, place);

  if (after === 'compose') {
    // The site's own ignore rules must follow its files.
    if (files.includes(sitePaths.gitignore))
      copyFileSync(join(staging, sitePaths.gitignore), join(staging, 'provisioner', sitePaths.gitignore));
    // A flat site's own compose file would mount the wrong directories.
    setAside(staging, sitePaths.compose);
    writeFileSync(join(staging, sitePaths.compose), composeYaml(staging, listenAddresses(settings)));
    for (const each of Object.values(settings)) each.useContainer();
  } else if (before === 'compose') {
    for (const mount of mounts.map((name) => join(staging, name)))
      if (listFiles(mount).length === 0) rmSync(mount, { recursive: true });
  }
  for (const [program, each] of Object.entries(settings))
    writeFileSync(siteFile(staging, sitePaths[program as Program], after), String(each));
  const isUsersOwn = (file: string) => placeOf(file, after) !== file || file === sitePaths.composeEnv;
  return { place, unmounted: files.filter(staysUnmounted).filter(isUsersOwn) };
}

/** Takes over the compose file's addresses, and makes room at the top of the site for the files of the mounts. */
function prepareFlatLayout(staging: string, settings: Settings): void {
  useHost(settings, readPublishedPorts(staging));
  for (const name of composeFiles) setAside(staging, name);
  for (const path of mounts.map((mount) => join(staging, mount, sitePaths.gitignore)).filter(existsSync)) {
    appendFileSync(join(staging, sitePaths.gitignore), `\n${readFileSync(path, 'utf8')}`);
    rmSync(path);
  }
}

function flatPlace(file: string): string {
  const [top, ...rest] = file.split('/');
  const standard = Object.values(sitePaths).find((name) => placeOf(name, 'compose') === file);
  return standard ?? (mounts.some((mount) => mount === top) ? rest.join('/') : file);
}

/** A file goes to the services that use it. Any other file may hold a key, and stays outside the mounts. */
async function composePlace(staging: string, oldRoot: string): Promise<Place> {
  const mountOf = new Map<string, Service | 'public'>();
  const secretsDirectories: string[] = [];
  for (const service of services) {
    const { files, secretsDirectory } = await usedFiles(staging, service, oldRoot);
    if (secretsDirectory !== undefined) secretsDirectories.push(secretsDirectory);
    for (const { path, setting } of files) {
      const file = relative(staging, path);
      if (isWithheld(staging, { path, setting })) continue;
      mountOf.set(file, (mountOf.get(file) ?? service) === service ? service : 'public');
    }
  }
  return (file) => {
    if (siteFiles.some(({ path, reader }) => path === file && reader !== 'host'))
      return placeOf(file, 'compose');
    const path = join(staging, file);
    const isProfileSecret =
      secretsDirectories.some((each) => isWithin(path, each)) &&
      !isWithheld(staging, { path, setting: 'profiles' });
    const mount = mountOf.get(file) ?? (isProfileSecret ? 'provisioner' : undefined);
    return mount === undefined ? file : join(mount, file);
  };
}

/** The chart sets these. */
function dropMemberSettings({ provisioner }: Settings): void {
  for (const name of ['url', 'url_file', 'name', 'advertise'])
    if (provisioner?.document.hasIn(['cluster', name])) provisioner.document.deleteIn(['cluster', name]);
}

function listenAddresses({ discovery, provisioner }: Settings): PublishedPorts {
  const address = (file: SettingsFile | undefined, setting: string, port: number) =>
    String(file?.document.get(setting) ?? port)
      .replace(/^localhost:/, '127.0.0.1:')
      .replace(/^:/, '');
  return {
    reports: address(discovery, 'listen_nodes', ports.reports),
    discovery: address(discovery, 'listen', ports.discovery),
    provisioner: address(provisioner, 'listen', ports.provisioner),
  };
}

function useHost({ discovery, provisioner }: Settings, published: PublishedPorts): void {
  discovery?.document.set('listen_nodes', published.reports);
  discovery?.document.set('listen', published.discovery);
  provisioner?.document.set('listen', published.provisioner);
  provisioner?.document.set('discovery', published.discovery.replace(/^0\.0\.0\.0:/, '127.0.0.1:'));
  for (const each of [discovery, provisioner]) each?.document.set('monitor_host', '127.0.0.1');
}
