// Defines and writes a backup: a .tar.gz with a manifest, the store's snapshot, and the site's files below site/.

import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { create } from 'tar';
import { z } from 'zod';
import { tryParseJson } from '../../../shared/json.js';
import { CommandError } from '../../command-error.js';
import { services } from '../file-table.js';

export const archivePaths = { manifest: 'slipway-backup.json', store: 'store.jsonl', site: 'site' } as const;

const format = 1;
const limits = { files: 20_000, siteBytes: 2 ** 30, storeBytes: 16 * 2 ** 30 };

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

/** @throws Error if the archive is invalid */
export function parseManifest(text: string): Manifest {
  const { data, error } = manifestSchema.safeParse(tryParseJson(text));
  if (data === undefined) throw new Error(`its manifest is unusable: ${error.issues[0]?.message}`);
  assertWithinLimits(data.files);
  const paths = new Set(data.files.map(({ path }) => path));
  if (paths.size < data.files.length) throw new Error('its manifest lists a file twice');
  if (!paths.has(archivePaths.store)) throw new Error('it has no store');
  return data;
}
