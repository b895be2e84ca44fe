// Verifies and unpacks a backup, also one that was repacked. Only the manifest decides its files and their modes.
//
// The archive may have any name, may be gunzipped or gzipped again, and may be packed by any tar, also inside a folder. Its
// entries must be plain files and folders, not links or sparse files. A desktop's own files, such as .DS_Store, are ignored.
// Other containers, such as zip, xz and zstd, are not read.

import { createHash } from 'node:crypto';
import { appendFileSync, closeSync, mkdirSync, openSync, readSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { EntryData } from 'tar';
import type { ReportBytes } from '../../../services/provisioner/offline/restore.ts';
import { errorCode, ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { readRange } from '../../../shared/files/chunks.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { type Chunks, isGzip, metered } from '../../files/streams.ts';
import { archivePaths, type Manifest, parseManifest } from './archive.ts';
import { DecryptionError, decrypt, isEncrypted, isEncryptedBackup } from './encryption.ts';
import { type ContentSink, readTar, type TarLimits, type TarSource, type TarVisitor } from './tar-file.ts';

type ListedFile = Manifest['files'][number];

interface FoundManifest {
  /** The enclosing folders with a final slash, or empty. */
  readonly prefix: string;
  readonly text: string;
}

interface StoredFile extends TarSource {
  readonly size: number;
}

/** The keys that decrypt an archive. */
export interface Decryption {
  readonly identities: readonly string[];
}

interface VerifyOptions {
  readonly into?: string | undefined;
  readonly report?: ReportBytes | undefined;
}

// These two leave room for the directories and the metadata files that repacking adds to the largest backup.
/** The entries in a repacked backup. @limit commands `restore` fails and changes nothing. */
const maxEntries = 1_200_000;
/** The total size of the entries in a repacked backup. @limit commands `restore` fails and changes nothing. */
const maxContentBytes = 22 * 2 ** 30;
const tarLimits: TarLimits = { entries: maxEntries, bytes: maxContentBytes };
// Enough for the most files, each with a node's longest name.
/** A backup's manifest. @limit commands `backup` and `restore` fail and change nothing. */
const maxManifestBytes = 256 << 20;
const tarHeaderBytes = 512;
const otherFormatAdvice = 'if it contains a backup, as a zip or xz file might, extract that first';
const regularTypes: readonly string[] = ['File', 'OldFile', 'ContiguousFile'];
/** The files that macOS and Windows add to folders and archives. */
const desktopMetadata = /^(?:\._.*|\.DS_Store|Thumbs\.db|desktop\.ini)$/s;

/** Returns true if the file has a backup's manifest, or if `slipway backup` has encrypted it. */
export async function isArchive(file: string): Promise<boolean> {
  const start = ignoreErrors(() => readStart(file)) ?? Buffer.alloc(0);
  if (isEncryptedBackup(start)) return true;
  // A tar header has zero bytes, so this saves parsing each of a site's text files.
  if (!isGzip(start) && !start.includes(0)) return false;
  return withFile(file, findManifest).then(
    () => true,
    () => false,
  );
}

/**
 * Decrypts the whole file and discards the result, so that a wrong key or a damaged file is found before any write.
 *
 * @returns undefined if the file is not encrypted
 * @throws CommandError, or a system error
 */
export function checkDecryption(
  file: string,
  identities: readonly string[],
  report: ReportBytes,
): Promise<Decryption | undefined> {
  return withFile(file, async ({ size, read }) => {
    if (!(await isEncrypted(read()))) return undefined;
    const ciphertext = metered(read(), (bytes) => report(bytes, size));
    try {
      await ReadableStream.from(decrypt(ciphertext, identities)).pipeTo(new WritableStream());
    } catch (cause) {
      throw cause instanceof DecryptionError ? unusable(file, cause.message, cause) : cause;
    }
    return { identities };
  });
}

/**
 * Checks every entry against the manifest.
 *
 * @param into an empty directory that receives the files, with mode 0600
 * @param decryption the result of {@link checkDecryption}
 * @throws CommandError, or a system error
 */
export function readArchive(
  file: string,
  into?: string,
  report?: ReportBytes,
  decryption?: Decryption,
): Promise<Manifest> {
  return withFile(file, (stored) => {
    const source = decryption === undefined ? stored : decrypted(stored, decryption);
    return verifyArchive(file, source, { into, report });
  });
}

/** Like {@link readArchive}, for any source. @param file its name in messages */
export async function verifyArchive(
  file: string,
  source: TarSource,
  options: VerifyOptions,
): Promise<Manifest> {
  try {
    const { prefix, text } = await findManifest(source);
    const manifest = parseManifest(text);
    const verifier = new EntryVerifier(manifest, prefix, options);
    await readTar(source, tarLimits, verifier);
    verifier.finish();
    return manifest;
  } catch (cause) {
    if (cause instanceof Error && 'syscall' in cause) throw cause;
    const why = /^(Z|TAR)_/.test(errorCode(cause) ?? '')
      ? `it is truncated, altered or not a backup (${messageOf(cause)}); ${otherFormatAdvice}`
      : messageOf(cause);
    throw unusable(file, why, cause);
  }
}

function unusable(file: string, why: string, cause: unknown): CommandError {
  return new CommandError(printable(`cannot use ${file}: ${why}. Nothing was changed.`), { cause });
}

function decrypted(source: TarSource, { identities }: Decryption): TarSource {
  return { read: (): Chunks => decrypt(source.read(), identities) };
}

function readStart(path: string): Buffer {
  const descriptor = openSync(path, 'r');
  try {
    const start = Buffer.allocUnsafe(tarHeaderBytes);
    return start.subarray(0, readSync(descriptor, start));
  } finally {
    closeSync(descriptor);
  }
}

async function withFile<T>(path: string, use: (source: StoredFile) => Promise<T>): Promise<T> {
  await using file = await open(path);
  const { size } = await file.stat();
  return await use({ size, read: () => readRange(file, 0, size) });
}

async function findManifest(source: TarSource): Promise<FoundManifest> {
  const finder = new ManifestFinder();
  await readTar(source, tarLimits, finder);
  if (finder.found !== undefined) return finder.found;
  throw new Error(
    `it lacks ${archivePaths.manifest}, so it is truncated or not a backup; ${otherFormatAdvice}`,
  );
}

/** Finds the outermost manifest, because a site can have a file of the same name. */
class ManifestFinder implements TarVisitor {
  found: FoundManifest | undefined;
  isDone = false;

  visit(path: string, entry: EntryData): ContentSink | undefined {
    const prefix = path.slice(0, -archivePaths.manifest.length);
    const isManifest = basename(path) === archivePaths.manifest && regularTypes.includes(entry.type);
    const isOutermost = this.found === undefined || prefix.length < this.found.prefix.length;
    return isManifest && isOutermost ? this.#read(prefix, entry) : undefined;
  }

  #read(prefix: string, entry: EntryData): ContentSink {
    if (entry.size > maxManifestBytes) throw new Error('its manifest exceeds the limit of 256 MiB');
    const chunks: Uint8Array[] = [];
    return {
      write: (chunk) => chunks.push(chunk),
      end: () => {
        this.found = { prefix, text: Buffer.concat(chunks).toString() };
        this.isDone = !prefix.split('/').includes(archivePaths.site);
      },
    };
  }
}

class EntryVerifier implements TarVisitor {
  readonly #prefix: string;
  readonly #into: string | undefined;
  /** By their paths in the archive. */
  readonly #missing: Map<string, ListedFile>;
  readonly #report: ReportBytes | undefined;
  readonly #totalBytes: number;
  #bytes = 0;
  #hasSeenManifest = false;

  constructor({ files }: Manifest, prefix: string, { into, report }: VerifyOptions) {
    this.#prefix = prefix;
    this.#into = into;
    this.#report = report;
    this.#totalBytes = files.reduce((sum, { size }) => sum + size, 0);
    this.#missing = new Map(files.map((each) => [prefix + each.path, each]));
  }

  visit(path: string, entry: EntryData): ContentSink | undefined {
    const listed = entry.type === 'Directory' ? undefined : this.#claim(path, entry);
    return listed === undefined ? undefined : this.#readFile(listed, entry);
  }

  finish(): void {
    const [missing] = this.#missing.values();
    if (missing !== undefined) throw new Error(`it lacks ${missing.path}, so it is truncated or was edited`);
  }

  /** Returns the file that an entry holds, or undefined if the entry is to be skipped. */
  #claim(path: string, { type }: EntryData): ListedFile | undefined {
    if (!regularTypes.includes(type))
      throw new Error(
        `its entry ${path || '.'} is not a regular file; extract the archive, and pack it again with "tar --hard-dereference -chzf"`,
      );
    if (path === this.#prefix + archivePaths.manifest && !this.#hasSeenManifest) {
      this.#hasSeenManifest = true;
      return undefined;
    }
    // macOS decomposes the accented letters in a name.
    const composed = path.slice(0, this.#prefix.length) + path.slice(this.#prefix.length).normalize('NFC');
    const listed = this.#missing.get(path) ?? this.#missing.get(composed);
    if (listed !== undefined || desktopMetadata.test(basename(path))) return listed;
    throw new Error(`its entry ${path} is repeated, or is not in the manifest`);
  }

  #readFile({ path, size, sha256 }: ListedFile, entry: EntryData): ContentSink {
    if (entry.size !== size) throw new Error(`${path} was altered: its size differs from the manifest's`);
    const target = this.#into === undefined ? undefined : join(this.#into, path);
    if (target !== undefined) {
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, '', { flag: 'wx', mode: 0o600 });
    }
    const hash = createHash('sha256');
    return {
      write: (chunk) => {
        hash.update(chunk);
        if (target !== undefined) appendFileSync(target, chunk);
        this.#bytes += chunk.length;
        this.#report?.(this.#bytes, this.#totalBytes);
      },
      end: () => {
        if (hash.digest('hex') !== sha256)
          throw new Error(`${path} was altered: its checksum differs from the manifest's`);
        this.#missing.delete(this.#prefix + path);
      },
    };
  }
}
