// Reads the files that the profiles name from a directory, and refuses those that must not be published.

import { realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve } from 'node:path';
import {
  type Bundle,
  bundleProblem,
  type DirectoryLister,
  type FileKind,
  listOnDisk,
  loadProfiles,
  type ProfileSet,
  PublishableFiles,
  readBounded,
} from '../../services/provisioner/offline/profiles.ts';
import { ConfigError } from '../../shared/config-error.ts';
import { isWithin } from '../../shared/model/file-rules.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { UsageError } from '../command-error.ts';
import { parseAccessFile } from '../connection/access-file.ts';
import { type FileChecks, fileChecksOf, type NamedEntry, namedEntriesOf } from './file-checks.ts';
import { sitePaths } from './file-table.ts';
import { enclosingSite, hostPathOf, isSite, siteFile } from './layout.ts';
import { PrivateFiles } from './private-files.ts';

export interface Checkout {
  /** The real path of the directory of the profiles file. */
  readonly directory: string;
  readonly bundle: Bundle;
  /** Its secrets are masked. */
  readonly set: ProfileSet;
}

/** A file that the loader has asked for, or a directory that it has listed. */
export interface RequestedFile extends FileChecks {
  /** As in Checkout. */
  readonly directory: string;
  /** Relative to the directory. */
  readonly name: string;
  readonly kind: FileKind | 'directory';
  /** Undefined if it could not be read. */
  readonly content: Buffer | undefined;
}

export interface CheckoutOptions {
  /** Default: true. The check reads the keys of the site around the directory. */
  readonly detectsCopiedKeys?: boolean;
  /** Replaces the content of the profiles file. */
  readonly profilesContent?: Buffer;
  readonly onRead?: (file: RequestedFile) => void;
}

const maxAccessFileBytes = 2 ** 20;
const privateFileProblem = 'it is a key or a secret of the site, which operators could then read';

/**
 * @param path a profiles file, or a directory or a site that has profiles.yaml
 * @throws ConfigError, UsageError
 */
export async function readCheckout(
  path: string,
  { detectsCopiedKeys = true, profilesContent, onRead }: CheckoutOptions = {},
): Promise<Checkout> {
  const file = await profilesFileAt(resolve(path));
  const directory = await realpath(dirname(file)).catch(() => dirname(file));
  const guard = new FileGuard(directory, detectsCopiedKeys);
  const contents = new Map<string, Buffer>();
  if (profilesContent !== undefined) contents.set(basename(file), profilesContent);
  let entries: readonly NamedEntry[] = [];
  const report = (each: string, kind: RequestedFile['kind']) => {
    const name = relative(directory, each);
    onRead?.({ directory, name, kind, content: contents.get(name), ...fileChecksOf(each, entries) });
  };
  const list: DirectoryLister = async (each, scope) => {
    // The guard refuses to read it, and the walk must not leave the checkout either.
    if (each === scope.root && !isWithin(await realpath(each).catch(() => each), directory)) return undefined;
    const names = await listOnDisk(each, scope);
    if (names !== undefined) report(each, 'directory');
    return names;
  };
  const read = async (each: string, limit: number, kind: FileKind) => {
    const name = relative(directory, each);
    try {
      const content = contents.get(name) ?? (await guard.read(each, limit));
      contents.set(name, content);
      return content;
    } finally {
      report(each, kind);
    }
  };
  const site = enclosingSite(directory);
  const onHost = (each: string) => (site === undefined ? each : hostPathOf(site, each));
  const files = new PublishableFiles(join(directory, basename(file)), read, onHost, list);
  const { set } = await loadProfiles(files, undefined, {
    secrets: 'MASK',
    onParsed: (settings) => {
      entries = namedEntriesOf(settings, (name) => files.pathOf(name));
    },
  });
  // Half of an edit can be valid.
  if (await files.hasChanged())
    throw new UsageError('the files changed while they were read; run the command again');
  const bundle = {
    profilesFile: basename(file),
    files: [...contents].map(([name, content]) => ({ path: name, content })),
  };
  const problem = bundleProblem(bundle);
  if (problem !== undefined)
    throw new ConfigError(printable(file), [{ path: '', message: `cannot publish: ${printable(problem)}` }]);
  return { directory, bundle, set };
}

/** Returns the profiles file of a directory or a site, or else the path itself. */
export async function profilesFileAt(path: string): Promise<string> {
  if ((await stat(path).catch(() => undefined))?.isDirectory() !== true) return path;
  return isSite(path) ? siteFile(path, sitePaths.profiles) : join(path, sitePaths.profiles);
}

/** The loader itself refuses the files in the profiles' secrets_dir. */
class FileGuard {
  readonly #directory: string;
  readonly #detectsCopiedKeys: boolean;
  /** By the site's directory. */
  readonly #privateFiles = new Map<string, PrivateFiles>();

  constructor(directory: string, detectsCopiedKeys: boolean) {
    this.#detectsCopiedKeys = detectsCopiedKeys;
    this.#directory = directory;
  }

  async read(path: string, limit: number): Promise<Buffer> {
    const real = await realpath(path);
    if (!isWithin(real, this.#directory))
      throw new Error(`it leads to ${real}, which is outside the directory of the profiles file`);
    const privateFiles = this.#privateFilesAround(real);
    if (privateFiles?.has(real)) throw new Error(privateFileProblem);
    const content = await readBounded(real, limit);
    if (this.#detectsCopiedKeys && privateFiles?.hasCopyOf(content)) throw new Error(privateFileProblem);
    if (content.length < maxAccessFileBytes && parseAccessFile(content.toString()) !== undefined)
      throw new Error('it is an access file, which operators could then read');
    return content;
  }

  #privateFilesAround(real: string): PrivateFiles | undefined {
    const site = enclosingSite(dirname(real));
    if (site === undefined) return undefined;
    return this.#privateFiles.getOrInsertComputed(site, () => new PrivateFiles(site));
  }
}
