// Adapts a copy of a site to another directory, layout or runtime.

import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { loadProfiles, ProfileFiles, readBounded } from '../../../services/provisioner/offline/profiles.js';
import { maxFileBytes, readTextFile } from '../../../shared/files/text-file.js';
import { quoteWord, splitWords } from '../../../shared/process/shell-words.js';
import { CommandError } from '../../command-error.js';
import { siteFiles, sitePaths } from '../file-table.js';
import { layoutOf, mounts, placeOf, type SiteLayout, siteFile, systemDirectory } from '../layout.js';
import { ports } from '../network.js';
import { composeYaml, type PublishedPorts, readPublishedPorts } from '../runtime/compose.js';
import type { Runtime } from '../runtime/runtime.js';
import { type Program, SettingsFile } from '../settings-file.js';

export interface Relocation {
  /** The site's old and new absolute paths. */
  readonly from: string;
  readonly to: string;
  readonly runtime: Runtime;
}

type Settings = Partial<Record<Program, SettingsFile>>;

/** Maps a file's old path in the site to its new one. */
type Place = (file: string) => string;

/**
 * Moves the files in `staging` to the runtime's layout, and rewrites the settings that depend on the site's place.
 *
 * @returns the user's files that a move into containers has left outside the mounts
 * @throws CommandError if a settings file is invalid, or two files would get the same path
 */
export async function relocateSite(staging: string, { from, to, runtime }: Relocation): Promise<string[]> {
  const before = layoutOf(staging);
  const after: SiteLayout = runtime === 'compose' ? 'compose' : 'flat';
  if (before === after && (after === 'compose' || (from === to && runtime === 'manual'))) return [];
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
  const files = listFiles(staging);
  const place: Place =
    before === after
      ? (file) => file
      : after === 'flat'
        ? flatPlace
        : await composePlace(staging, oldRoot, settings);
  for (const each of Object.values(settings)) each.moveReferences(after, place);
  moveHelper(settings, oldRoot, (file) => join(after === 'compose' ? systemDirectory : to, place(file)));
  if (runtime === 'manual') settings.provisioner?.document.set('data_dir', 'data');
  else settings.provisioner?.document.delete('data_dir');
  moveFiles(staging, files, place);

  if (after === 'compose') {
    for (const mount of mounts) mkdirSync(join(staging, mount), { recursive: true });
    // A flat site's own compose file would mount the wrong directories.
    moveFiles(staging, files, (file) => (file === sitePaths.compose ? `${file}.old` : file));
    writeFileSync(join(staging, sitePaths.compose), composeYaml(staging, listenAddresses(settings)));
    for (const each of Object.values(settings)) each.useContainer();
  } else if (before === 'compose') {
    useHost(settings, readPublishedPorts(staging));
    moveFiles(staging, files, (file) => (file === sitePaths.compose ? `${file}.old` : file));
    for (const mount of mounts.map((name) => join(staging, name)))
      if (listFiles(mount).length === 0) rmSync(mount, { recursive: true });
  }
  for (const [program, each] of Object.entries(settings))
    writeFileSync(siteFile(staging, sitePaths[program as Program], after), String(each));
  return after === 'compose'
    ? files.filter((file) => place(file) === file && placeOf(file, after) !== file)
    : [];
}

function flatPlace(file: string): string {
  const [top, ...rest] = file.split('/');
  const standard = Object.values(sitePaths).find((name) => placeOf(name, 'compose') === file);
  return standard ?? (mounts.some((mount) => mount === top) ? rest.join('/') : file);
}

/** A file goes to the services that use it. Any other file may hold a key, and stays outside the mounts. */
async function composePlace(staging: string, oldRoot: string, settings: Settings): Promise<Place> {
  const used = new Set<string>();
  const command = settings.provisioner?.document.get('helper');
  if (typeof command === 'string') for (const word of splitWords(command)) used.add(relative(oldRoot, word));
  const profiles = settings.provisioner?.references.find(({ setting }) => setting[0] === 'profiles');
  if (profiles !== undefined) {
    const files = new ProfileFiles(join(staging, profiles.file), (path, limit) => {
      used.add(relative(staging, path));
      return readBounded(path, limit);
    });
    // The provisioner reports invalid profiles when it starts.
    await loadProfiles(files).catch(() => {});
  }
  return (file) => {
    if (siteFiles.some(({ path, reader }) => path === file && reader !== 'host'))
      return placeOf(file, 'compose');
    const [user, other] = (['discovery', 'provisioner'] as const).filter((name) =>
      settings[name]?.references.some((each) => each.file === file),
    );
    if (user !== undefined) return join(other === undefined ? user : 'public', file);
    return used.has(file) ? placeOf(file, 'compose') : file;
  };
}

function moveHelper({ provisioner }: Settings, oldRoot: string, place: Place): void {
  const command = provisioner?.document.get('helper');
  if (typeof command !== 'string') return;
  const words = splitWords(command).map((word) =>
    word.startsWith(`${oldRoot}/`) ? place(relative(oldRoot, word)) : word,
  );
  provisioner?.document.set('helper', words.map(quoteWord).join(' '));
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

function listFiles(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(directory, join(parentPath, name)));
}

function moveFiles(staging: string, files: readonly string[], place: Place): void {
  for (const [file, moved] of files.map((each) => [each, place(each)] as const)) {
    if (moved === file) continue;
    const target = join(staging, moved);
    if (existsSync(target))
      throw new CommandError(`cannot move ${file} to ${moved}: the site has another file there`);
    mkdirSync(dirname(target), { recursive: true });
    renameSync(join(staging, file), target);
  }
}
