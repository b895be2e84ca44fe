// Defines and writes a backup: a .tar.gz with a manifest, the store's snapshot, and the site's files below site/.

import { pipeline } from 'node:stream';
import { createGzip } from 'node:zlib';
import { Header, type HeaderData, Pax } from 'tar';
import * as z from 'zod';
import type { ReportBytes } from '../../../services/provisioner/offline/restore.ts';
import { tryParseJson } from '../../../shared/json.ts';
import type { Spooled } from '../../files/spool.ts';
import { batched, type Chunks, metered } from '../../files/streams.ts';
import { services } from '../file-table.ts';
import { assertWithinLimits, type BackupSize } from './limits.ts';

export const archivePaths = { manifest: 'slipway-backup.json', store: 'store.jsonl', site: 'site' } as const;

const format = 1;
const blockBytes = 512;
const chunkBytes = 256 << 10;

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
  /** Set if the store's content may be older than `created`; see ./offline-read.ts. Missing before 0.7.0. */
  offlineRead: z.object({ lastEntryAt: z.iso.datetime().optional() }).optional(),
  /** The site's absolute path. */
  directory: z.string().startsWith('/'),
  leftOut: z.array(z.string()),
  directories: z.array(entrySchema),
  files: z.array(entrySchema.extend({ size: z.int().min(0), sha256: z.string() })),
});

export type Manifest = z.output<typeof manifestSchema>;

/** Measures the entries of an archive. */
export function sizeOf(
  files: readonly { readonly path: string; readonly size: number }[],
  directories: readonly unknown[],
): BackupSize {
  const own = files.filter(({ path }) => path !== archivePaths.store);
  return {
    files: own.length,
    directories: directories.length,
    siteBytes: own.reduce((sum, { size }) => sum + size, 0),
    storeBytes: files.find(({ path }) => path === archivePaths.store)?.size ?? 0,
  };
}

export type ArchiveEntry = z.output<typeof entrySchema> & Spooled;

/** Returns the bytes of an archive that has the manifest, and then the entries in their order. */
export function packArchive(
  entries: readonly ArchiveEntry[],
  about: Omit<Manifest, 'format' | 'files'>,
  report: ReportBytes,
): Chunks {
  const total = entries.reduce((sum, { size }) => sum + size, 0);
  const tar = metered(batched(tarOf(entries, about), chunkBytes), (bytes) =>
    report(Math.min(bytes, total), total),
  );
  return pipeline(tar, createGzip({ chunkSize: chunkBytes }), () => {});
}

async function* tarOf(entries: readonly ArchiveEntry[], about: Omit<Manifest, 'format' | 'files'>): Chunks {
  const files = entries.map(({ path, mode, readers, size, sha256 }) => ({
    path,
    mode,
    readers,
    size,
    sha256,
  }));
  const text = Buffer.from(JSON.stringify({ format, ...about, files }, null, 1));
  const manifest = { path: archivePaths.manifest, mode: 0o644, size: text.length, read: () => [text] };
  const owner = { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 };
  for (const { path, mode, size, read } of [manifest, ...entries]) {
    yield headerOf({ ...owner, path, mode, size, type: 'File', mtime: new Date(about.created) });
    yield* read();
    yield Buffer.alloc((blockBytes - (size % blockBytes)) % blockBytes);
  }
  yield Buffer.alloc(2 * blockBytes);
}

function headerOf(entry: HeaderData): Buffer {
  const block = Buffer.alloc(blockBytes);
  const needsPax = new Header(entry).encode(block);
  return needsPax ? Buffer.concat([new Pax(entry).encode(), block]) : block;
}

/** @throws Error if the archive is invalid */
export function parseManifest(text: string): Manifest {
  const { data, error } = manifestSchema.safeParse(tryParseJson(text));
  if (data === undefined) throw new Error(`its manifest is unusable: ${error.issues[0]?.message}`);
  assertWithinLimits(sizeOf(data.files, data.directories));
  const paths = new Set(data.files.map(({ path }) => path));
  if (paths.size < data.files.length) throw new Error('its manifest lists a file twice');
  if (!paths.has(archivePaths.store)) throw new Error('it has no store');
  return data;
}
