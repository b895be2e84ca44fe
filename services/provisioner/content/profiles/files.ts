// Reads the files of a profile set, and records their versions and a digest of their content.

import { createHash } from 'node:crypto';
import { readFile, realpath, stat } from 'node:fs/promises';
import { dirname, join, relative, resolve } from 'node:path';
import { errorCode, messageOf } from '../../../../shared/errors.ts';
import { versionOf } from '../../../../shared/files/file-version.ts';
import { processUser } from '../../../../shared/files/process-user.ts';
import { decodeText, TextFileError } from '../../../../shared/files/text-file.ts';
import { isWithin } from '../../../../shared/model/file-rules.ts';
import { maxFiles, maxFilesBytes } from '../../../../shared/model/node-files.ts';
import { printable } from '../../../../shared/telemetry/printable.ts';
import { hasPrivateKey } from '../../../../shared/trust/pem.ts';
import { ProfileError } from '../../model/profile.ts';
import { type DirectoryLister, isStrayName, listOnDisk, maxDirectoryEntries } from './directory-listing.ts';
import { maxSecretBytes } from './secret-values.ts';

// The YAML parser blocks the event loop, so its input is small.
/** The profiles file. @limit profiles The profiles are rejected. */
const maxProfilesFileBytes = 2 ** 18;
// Liquid blocks the event loop, so its input is small.
/** A template file. @limit profiles The profiles are rejected. */
const maxTemplateBytes = 2 ** 18;
/** A data file, or the file in `attestation.tpm` or `attestation.tpm_ca`. @limit profiles The file is rejected. */
const maxDataFileBytes = 64 * 2 ** 20;

export const maxBytes = {
  profiles: maxProfilesFileBytes,
  template: maxTemplateBytes,
  source: maxFilesBytes,
  data: maxDataFileBytes,
  secret: maxSecretBytes,
};
export type FileKind = keyof typeof maxBytes;
/**
 * The profiles file and all files that it names, unless they are a published revision, which has a lower limit.
 * @limit profiles The profiles are rejected.
 */
const maxTotalBytes = 256 * 2 ** 20;

/** Returns the content at an absolute path. Rejects if it has more than `limit` bytes. */
export type FileReader = (path: string, limit: number, kind: FileKind) => Promise<Buffer>;

/** Use one instance for one attempt to load a set. */
export class ProfileFiles {
  /** The absolute path of the profiles file. */
  readonly path: string;
  /** The absolute path of secrets_dir, once it is known. */
  secretsDirectory: string | undefined;
  /** The version of each file and directory just before it was read, including files that could not be read. */
  readonly #versions = new Map<string, string>();
  readonly #contents = new Map<string, Buffer>();
  /** The result of {@link list}, by kind and path. */
  readonly #listings = new Map<string, readonly string[] | undefined>();
  readonly #digests = new WeakMap<Buffer, string>();
  readonly #texts = new Map<Buffer, string>();
  readonly #hash = createHash('sha256');
  readonly #reader: FileReader;
  readonly #lister: DirectoryLister;
  readonly #hostPathOf: (path: string) => string;
  #totalBytes = 0;

  /** @param hostPathOf converts a container's paths, if the set is read on its host */
  constructor(
    path: string,
    reader: FileReader = readBounded,
    hostPathOf = (each: string): string => each,
    lister: DirectoryLister = listOnDisk,
  ) {
    this.#lister = lister;
    this.#hostPathOf = hostPathOf;
    this.#reader = reader;
    this.path = resolve(path);
  }

  /** A digest of the files that were read, except secrets. It does not depend on where the set is stored. */
  get revision(): string {
    return this.#hash.copy().digest('hex').slice(0, 16);
  }

  /** Returns the absolute path for a name in the profiles file. */
  pathOf(name: string): string {
    return this.#hostPathOf(resolve(dirname(this.path), name));
  }

  /** @param name relative to the profiles file @throws ProfileError */
  async read(name: string, kind: FileKind): Promise<Buffer> {
    const path = this.pathOf(name);
    const known = this.#contents.get(`${kind} ${path}`);
    if (known !== undefined) return known;
    // Its content would be neither masked nor kept out of the revision.
    if (kind !== 'secret' && (await this.isAmongSecrets(path)))
      throw new ProfileError(
        `${name} is in secrets_dir; list it under secrets and write {{ secrets.NAME }}, or move it`,
      );
    await this.#watch(path);
    const content = await this.#reader(path, maxBytes[kind], kind).catch((cause: unknown) => {
      // The name may be content that was put under the wrong key.
      if ((kind === 'template' || kind === 'source') && /[\n=]|: |^.{256}/.test(name))
        throw new ProfileError(
          `${kind} does not name a readable file (${errorCode(cause) ?? 'invalid'}); for inline text, use content`,
        );
      throw new ProfileError(`${path} ${describeReadError(cause)}${hintFor(name, kind)}`, { cause });
    });
    this.#totalBytes += content.length;
    if (this.#totalBytes > maxTotalBytes)
      throw new ProfileError(
        `with ${name}, the files exceed ${maxTotalBytes} bytes in total, which is the limit`,
      );
    if (kind !== 'secret') this.#hash.update(`${content.length}:`).update(content);
    this.#contents.set(`${kind} ${path}`, content);
    return content;
  }

  /**
   * Returns the paths of the files below a directory, relative to it and in a fixed order, or undefined if `name` is not a
   * directory. It reads them all, so that a bundle has the same list even if a profile overrides a file.
   *
   * @throws ProfileError
   */
  async list(name: string, kind: 'source' | 'template'): Promise<readonly string[] | undefined> {
    const root = this.pathOf(name);
    const key = `${kind} ${root}`;
    if (this.#listings.has(key)) return this.#listings.get(key);
    const names = await this.#walk(root);
    if (names !== undefined) {
      // An accidentally emptied directory would otherwise remove its files from every node.
      if (names.length === 0)
        throw new ProfileError(
          `the directory ${name} has no file to deliver; add one, or remove the entry to remove its files from the nodes`,
        );
      if (names.length > maxFiles)
        throw new ProfileError(`the directory ${name} has ${names.length} files; the limit is ${maxFiles}`);
      // Renaming a file changes the revision.
      this.#hash.update(JSON.stringify(names));
      for (const each of names) await this.#readListed(join(name, each), kind);
    }
    this.#listings.set(key, names);
    return names;
  }

  /** Refuses a private key, so that a directory such as the site's certs/ never sends one unnoticed. */
  async #readListed(name: string, kind: FileKind): Promise<void> {
    const content = await this.read(name, kind);
    // Without its zero bytes, UTF-16 has the same markers.
    if (hasPrivateKey(content.toString('latin1').replaceAll('\0', '')))
      throw new ProfileError(
        `${printable(name)} contains a private key, which a directory does not deliver; move it out of the directory, and make it a secret`,
      );
  }

  async #walk(root: string): Promise<string[] | undefined> {
    const scope = { root, home: this.pathOf('.') };
    const found: string[] = [];
    // The loop also visits the paths that it appends.
    const paths = [root];
    for (const path of paths) {
      await this.#watch(path);
      const entries = await this.#lister(path, scope).catch((cause: unknown) => {
        throw new ProfileError(printable(`${path} ${describeReadError(cause)}`), { cause });
      });
      if (entries === undefined && path === root) return undefined;
      if (entries === undefined) found.push(relative(root, path));
      for (const entry of entries?.filter((each) => !isStrayName(each)) ?? []) {
        // U+FFFD stands for bytes that are not UTF-8.
        if (/[\p{Cc}\ufffd]/u.test(entry))
          throw new ProfileError(
            `the name of ${printable(join(path, entry))} has a control character or is not UTF-8; rename it`,
          );
        paths.push(join(path, entry));
      }
      if (paths.length - 1 > maxDirectoryEntries)
        throw new ProfileError(
          `${root} has more than ${maxDirectoryEntries} files and subdirectories, which is the limit`,
        );
    }
    return found.sort();
  }

  /** A directory's version changes when it gains or loses an entry. */
  async #watch(path: string): Promise<void> {
    if (!this.#versions.has(path)) this.#versions.set(path, await this.versionOf(path));
  }

  /** Reads UTF-8 or UTF-16, and converts line endings to LF. @throws ProfileError */
  async readText(name: string, kind: FileKind): Promise<string> {
    const bytes = await this.read(name, kind);
    return this.#texts.getOrInsertComputed(bytes, () => decodeProfileText(name, bytes, kind));
  }

  /** Returns a digest of one file. @throws ProfileError */
  async digestOf(name: string, kind: FileKind): Promise<string> {
    const bytes = await this.read(name, kind);
    return this.#digests.getOrInsertComputed(bytes, () =>
      createHash('sha256').update(bytes).digest('base64url'),
    );
  }

  /** Frees the content. The versions remain. */
  release(): void {
    this.#contents.clear();
    this.#listings.clear();
    this.#texts.clear();
  }

  /** Follows symbolic links, so it also detects a link that points elsewhere. */
  async hasChanged(): Promise<boolean> {
    for (const [path, version] of this.#versions) if ((await this.versionOf(path)) !== version) return true;
    return false;
  }

  protected versionOf(path: string): Promise<string> {
    return versionOf(path);
  }

  protected async isAmongSecrets(path: string): Promise<boolean> {
    const directory = this.secretsDirectory;
    const real = (each: string) => realpath(each).catch(() => each);
    return (
      directory !== undefined &&
      (isWithin(path, directory) || isWithin(await real(path), await real(directory)))
    );
  }
}

function hintFor(name: string, kind: FileKind): string {
  if (/\{[{%]/.test(name)) return `; the path in ${kind} is never rendered`;
  const isPattern = name.includes('*') && (kind === 'source' || kind === 'template');
  return isPattern ? '; patterns are not expanded, so name the directory instead' : '';
}

/** The {@link FileReader} for the file system. */
export async function readBounded(path: string, limit: number): Promise<Buffer> {
  const stats = await stat(path);
  if (stats.isDirectory()) throw new DirectoryError(path);
  // Opening a named pipe would block.
  if (!stats.isFile()) throw new Error('it is not a regular file');
  if (stats.size > limit) throw new Error(`it has ${stats.size} bytes; the limit is ${limit}`);
  return readFile(path);
}

/** {@link readBounded} found a directory. */
export class DirectoryError extends Error {
  override readonly name = 'DirectoryError';
  readonly path: string;

  constructor(path: string) {
    super('it is not a regular file');
    this.path = path;
  }
}

/** Returns the words that follow a file's path in a message. */
export function describeReadError(error: unknown): string {
  if (errorCode(error) === 'ENOENT') return 'does not exist';
  if (errorCode(error) === 'EACCES')
    return `is not readable by ${processUser()}; give that user read access with chown or chmod`;
  return `cannot be used: ${messageOf(error)}`;
}

const binaryHints: Partial<Record<FileKind, string>> = {
  secret: ', or in base64 if it is binary',
  template: ', or give it an entry with source if it is binary',
};

/** Decodes UTF-8 or UTF-16, and converts line endings to LF. @throws ProfileError */
export function decodeProfileText(name: string, bytes: Buffer, kind: FileKind): string {
  try {
    return decodeText(bytes, { strictEncoding: true }).replaceAll(/(?<!\r)\r+\n/g, '\n');
  } catch (cause) {
    const hint = binaryHints[kind] ?? '';
    throw cause instanceof TextFileError
      ? new ProfileError(`${name} ${cause.message}${hint}`, { cause })
      : cause;
  }
}
