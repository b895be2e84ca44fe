// Writes and verifies a backup: a .tar.gz with a manifest, the store's snapshot, and the site's files below site/.

import { createHash } from 'node:crypto';
import {
  appendFileSync,
  createReadStream,
  createWriteStream,
  mkdirSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { constants, createGunzip, createGzip, gunzipSync } from 'node:zlib';
import { create, Parser, type ReadEntry } from 'tar';
import { z } from 'zod';
import { errorCode, messageOf } from '../../../shared/errors.js';
import { tryParseJson } from '../../../shared/json.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { CommandError } from '../../command-error.js';
import { services } from '../file-table.js';

export const archivePaths = { manifest: 'slipway-backup.json', store: 'store.jsonl', site: 'site' } as const;

const format = 1;
const limits = { files: 20_000, siteBytes: 2 ** 30, storeBytes: 16 * 2 ** 30, manifestBytes: 16 << 20 };
/** An allowance for an entry's headers and padding. */
const overheadBytes = 8 << 10;

const isSitePath = (path: string) =>
  path.startsWith(`${archivePaths.site}/`) && !/\0|\/\.{0,2}(\/|$)/.test(path);
const entrySchema = z.object({
  path: z.string().refine((path) => path === archivePaths.store || isSitePath(path), {
    error: ({ input }) => `${input} is outside the site`,
  }),
  mode: z.int().min(0).max(0o777),
  /** The services that could read it. Missing if that was unknown, and in backups from before 0.5.0. */
  readers: z.array(z.enum(services)).readonly().optional(),
});
const manifestSchema = z.object({
  format: z.literal(format, 'it needs a later release of Slipway'),
  release: z.string(),
  created: z.iso.datetime(),
  /** The site's absolute path. */
  directory: z.string().startsWith('/'),
  leftOut: z.array(z.string()),
  directories: z.array(entrySchema).max(limits.files),
  files: z.array(entrySchema.extend({ size: z.int().min(0), sha256: z.string() })),
});

export type Manifest = z.output<typeof manifestSchema>;

/** @throws CommandError if a backup cannot hold these files */
export function assertWithinLimits(files: readonly { readonly path: string; readonly size: number }[]): void {
  const own = files.filter(({ path }) => path !== archivePaths.store);
  if (own.length > limits.files || own.reduce((sum, { size }) => sum + size, 0) > limits.siteBytes)
    throw new CommandError(`the site's directory exceeds the limit of ${limits.files} files or 1 GiB`);
  if (files.some(({ size }) => size > limits.storeBytes))
    throw new CommandError('the store exceeds the limit of 16 GiB');
}

/** Packs files of `staging` into a new file with mode 0600. */
export async function writeArchive(
  file: string,
  staging: string,
  entries: readonly Pick<Manifest['files'][number], 'path' | 'readers'>[],
  about: Omit<Manifest, 'format' | 'files'>,
): Promise<void> {
  const files: Manifest['files'] = [];
  for (const { path, readers } of entries) {
    const [hash, { size, mode }] = [createHash('sha256'), statSync(join(staging, path))];
    for await (const chunk of createReadStream(join(staging, path))) hash.update(chunk);
    files.push({ path, mode: mode & 0o777, readers, size, sha256: hash.digest('hex') });
  }
  writeFileSync(join(staging, archivePaths.manifest), JSON.stringify({ format, ...about, files }, null, 1));
  await pipeline(
    create({ cwd: staging, strict: true }, [archivePaths.manifest, ...files.map(({ path }) => path)]),
    createGzip(),
    createWriteStream(file, { flags: 'wx', mode: 0o600, flush: true }),
  );
}

/** Returns true if the file begins like a backup. */
export async function isArchive(path: string): Promise<boolean> {
  try {
    const start = gunzipSync(await buffer(createReadStream(path, { end: 1_023 })), {
      finishFlush: constants.Z_SYNC_FLUSH,
    });
    return start.subarray(0, 100).includes(archivePaths.manifest);
  } catch {
    return false;
  }
}

/**
 * Checks every entry against the manifest, which is the first one.
 *
 * @param into an empty directory that receives the files, with mode 0600
 * @throws CommandError, or a system error
 */
export async function readArchive(file: string, into?: string): Promise<Manifest> {
  const [reader, gunzip] = [new EntryReader(into), createGunzip({ chunkSize: 1 << 20 })];
  // The parser calls its listeners synchronously, so `write` throws their errors.
  const read = (entry: ReadEntry) => reader.read(entry);
  const parser = new Parser({ strict: true }).on('entry', read).on('ignoredEntry', read);
  const input = createReadStream(file).on('error', (error) => gunzip.destroy(error));
  try {
    let bytes = 0;
    for await (const chunk of input.pipe(gunzip)) {
      parser.write(chunk);
      bytes += chunk.length;
      if (bytes > reader.expectedBytes) throw new Error('it has data outside its entries');
    }
    if (gunzip.bytesWritten !== statSync(file).size) throw new Error('it has data after its end');
    return reader.finish();
  } catch (cause) {
    if (cause instanceof Error && 'syscall' in cause) throw cause;
    const why = /^(Z|TAR)_/.test(errorCode(cause) ?? '')
      ? `it is truncated, altered or not a backup (${messageOf(cause)})`
      : messageOf(cause);
    throw new CommandError(printable(`cannot use ${file}: ${why}. Nothing was changed.`), { cause });
  } finally {
    input.destroy();
  }
}

class EntryReader {
  /** An upper bound on the size of the entries so far, and of the end of the archive. */
  expectedBytes = 2 * overheadBytes;
  readonly #into: string | undefined;
  readonly #missing = new Map<string, Manifest['files'][number]>();
  #manifest: Manifest | undefined;

  constructor(into: string | undefined) {
    this.#into = into;
  }

  read(entry: ReadEntry): void {
    this.expectedBytes += entry.size + overheadBytes;
    if (entry.type !== 'File') throw new Error(`its entry ${entry.path} is not a regular file`);
    if (this.#manifest === undefined) this.#readManifest(entry);
    else this.#readFile(entry);
  }

  finish(): Manifest {
    const [missing] = this.#missing.keys();
    if (this.#manifest !== undefined && missing === undefined) return this.#manifest;
    throw new Error(`it lacks ${missing ?? archivePaths.manifest}`);
  }

  #readManifest(entry: ReadEntry): void {
    if (entry.path !== archivePaths.manifest || entry.size > limits.manifestBytes)
      throw new Error('it does not start with the manifest of "slipway backup"');
    const chunks: Buffer[] = [];
    entry.on('end', () => {
      const { data, error } = manifestSchema.safeParse(tryParseJson(Buffer.concat(chunks).toString()));
      if (data === undefined) throw new Error(`its manifest is unusable: ${error.issues[0]?.message}`);
      assertWithinLimits(data.files);
      for (const each of data.files) this.#missing.set(each.path, each);
      if (this.#missing.size < data.files.length) throw new Error('its manifest lists a file twice');
      if (!this.#missing.has(archivePaths.store)) throw new Error('it has no store');
      this.#manifest = data;
    });
    entry.on('data', (chunk) => chunks.push(chunk));
  }

  #readFile(entry: ReadEntry): void {
    const { path, size } = entry;
    const [listed, hash] = [this.#missing.get(path), createHash('sha256')];
    if (listed === undefined) throw new Error(`its entry ${path} is repeated, or is not in the manifest`);
    if (size !== listed.size) throw new Error(`${path} was altered: its size differs from the manifest's`);
    const target = this.#into && join(this.#into, path);
    if (target) {
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, '', { flag: 'wx', mode: 0o600 });
    }
    entry.on('end', () => {
      if (hash.digest('hex') !== listed.sha256)
        throw new Error(`${path} was altered: its checksum differs from the manifest's`);
      this.#missing.delete(path);
    });
    entry.on('data', (chunk) => {
      hash.update(chunk);
      if (target) appendFileSync(target, chunk);
    });
  }
}
