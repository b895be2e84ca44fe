// Defines a profile set as a list of files in memory, and loads one without access to the file system.

import { isAbsolute, join, normalize, relative } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { printable } from '../../../../shared/telemetry/printable.ts';
import { quote } from '../../../../shared/text.ts';
import { ProfileError } from '../../model/profile.ts';
import type { DirectoryLister } from './directory-listing.ts';
import { type FileKind, type FileReader, ProfileFiles } from './files.ts';
import { type LoadedProfiles, type LoadOptions, loadProfiles } from './load.ts';
import { invalid } from './profiles-file.ts';
import type { ProfileSize } from './sizes.ts';
import type { SiteFeatures } from './warnings.ts';

export interface BundleFile {
  /** Relative to the directory of the profiles file, and normalised. */
  readonly path: string;
  readonly content: Buffer;
}

export interface Bundle {
  /** The name of the profiles file, which is one of `files`. */
  readonly profilesFile: string;
  readonly files: readonly BundleFile[];
}

export const bundleLimits = {
  /** The files of a published revision. @limit rollouts `INVALID_ARGUMENT`, `PROFILES_INVALID`. */
  files: 10_000,
  /**
   * The paths and contents of all files of a published revision.
   * @limit rollouts `INVALID_ARGUMENT`, `PROFILES_INVALID`.
   */
  totalBytes: 64 * 2 ** 20,
  /** A file's path in a published revision. @limit rollouts `INVALID_ARGUMENT`, `PROFILES_INVALID`. */
  pathBytes: 1_024,
} as const;

/** Nothing is read there. The loader needs a directory from which to resolve names. */
const root = '/revision';

/** The files of a set that is published. They must all be in the directory of the profiles file. */
export class PublishableFiles extends ProfileFiles {
  override async read(name: string, kind: FileKind): Promise<Buffer> {
    if (kind !== 'profiles' && leavesDirectory(name))
      throw new ProfileError(
        `${name} cannot be published, because it is not a relative path within the directory of the profiles file`,
      );
    return await super.read(name, kind);
  }

  /** A directory elsewhere counts as a file, which {@link read} refuses. */
  override async list(name: string, kind: 'source' | 'template'): Promise<readonly string[] | undefined> {
    return leavesDirectory(name) ? undefined : await super.list(name, kind);
  }
}

class BundleFiles extends PublishableFiles {
  protected override async versionOf(): Promise<string> {
    return '';
  }

  protected override async isAmongSecrets(): Promise<boolean> {
    return false;
  }
}

/**
 * Loads a bundle with masked secrets. Its `secrets_dir` is ignored.
 *
 * @throws ConfigError, also if it has a file that the profiles do not name
 */
export async function loadBundle(
  bundle: Bundle,
  features?: SiteFeatures,
  options: Pick<LoadOptions, 'isLogged'> = {},
): Promise<LoadedProfiles> {
  const contents = new Map(bundle.files.map(({ path, content }) => [path, content]));
  const unread = new Set(contents.keys());
  const read: FileReader = async (path, limit) => {
    // Parsing many templates in a row would block the event loop.
    await setImmediate();
    const name = relative(root, path);
    const content = contents.get(name);
    if (content === undefined) throw new Error('it is not among the files of the revision');
    if (content.length > limit) throw new Error(`it has ${content.length} bytes; the limit is ${limit}`);
    unread.delete(name);
    return content;
  };
  const files = new BundleFiles(join(root, bundle.profilesFile), read, undefined, listerOf(contents));
  const problem = bundleProblem(bundle);
  if (problem !== undefined) throw invalid(files, [problem]);
  const loaded = await loadProfiles(files, features, { ...options, secrets: 'MASK' });
  const [extra] = unread;
  if (extra !== undefined) throw invalid(files, [`the profiles do not name the file ${printable(extra)}`]);
  return loaded;
}

/** A bundle has only files, whose paths imply the directories. */
function listerOf(contents: ReadonlyMap<string, Buffer>): DirectoryLister {
  return async (path) => {
    const name = relative(root, path);
    if (contents.has(name)) return undefined;
    await setImmediate();
    const prefix = `${name}/`;
    const below = [...contents.keys()].filter((each) => each.startsWith(prefix));
    if (below.length === 0) return undefined;
    return [...new Set(below.map((each) => each.slice(prefix.length).replace(/\/.*/s, '')))];
  };
}

/** Returns why the files cannot be published, whatever their content is. */
export function bundleProblem({ profilesFile, files }: Bundle): string | undefined {
  if (files.length > bundleLimits.files)
    return `the revision has ${files.length} files; the limit is ${bundleLimits.files}`;
  const bytes = bytesOf(files);
  if (bytes > bundleLimits.totalBytes)
    return `the revision has ${Math.ceil(bytes / 2 ** 20)} MiB; the limit is 64 MiB`;
  const paths = files.map(({ path }) => path);
  const wrong = [profilesFile, ...paths].find((path) => !isBundlePath(path));
  if (wrong !== undefined)
    return `${quote(wrong)} is not a relative path of at most ${bundleLimits.pathBytes} bytes without ".", ".." or control characters`;
  if (profilesFile.includes('/')) return `the profiles file ${quote(profilesFile)} is in a subdirectory`;
  return new Set(paths).size < paths.length ? 'two files have the same path' : undefined;
}

/** Measures a bundle against its limits. */
export function bundleSizes({ files }: Bundle): ProfileSize[] {
  return [
    { name: 'files in the published revision', used: files.length, limit: bundleLimits.files },
    { name: 'bytes in the published revision', used: bytesOf(files), limit: bundleLimits.totalBytes },
  ];
}

function bytesOf(files: readonly BundleFile[]): number {
  return files.reduce((sum, { path, content }) => sum + Buffer.byteLength(path) + content.length, 0);
}

function isBundlePath(path: string): boolean {
  const hasPlainParts = path.split('/').every((part) => !['', '.', '..'].includes(part));
  return hasPlainParts && !/\p{Cc}/u.test(path) && Buffer.byteLength(path) <= bundleLimits.pathBytes;
}

function leavesDirectory(name: string): boolean {
  return isAbsolute(name) || normalize(name).split('/')[0] === '..';
}
