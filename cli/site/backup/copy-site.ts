// Copies the files of a site into a spool, where they cannot change between their checksums and the packing.

import { createReadStream, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { errorCode } from '../../../shared/errors.ts';
import { versionOf } from '../../../shared/files/file-version.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import type { Spool, Spooled } from '../../files/spool.ts';
import { findReaders, type Readers } from '../access/grant.ts';
import type { Service } from '../file-table.ts';
import { type ArchiveEntry, archivePaths, type Manifest, sizeOf } from './archive.ts';
import { assertWithinLimits } from './limits.ts';
import { listSite, type SiteContents } from './site-contents.ts';

export interface SiteCopy {
  readonly contents: SiteContents;
  readonly files: readonly ArchiveEntry[];
  readonly directories: Manifest['directories'];
  /** Returns the path of a file of the configuration that has changed since it was copied, if there is one. */
  findChanged(): Promise<string | undefined>;
}

/** A stream costs more time than the content of a file up to this size. */
const maxUnstreamedBytes = 64 << 10;
/** The probe for access has limits on its time and its output. */
const maxProbedEntries = 20_000;

/** @throws CommandError */
export async function copySite(site: string, spool: Spool): Promise<SiteCopy> {
  const contents = await listSite(site);
  const versions = new Map<string, string>();
  for (const path of contents.configuration)
    if (isWithin(path, site)) versions.set(path, await versionOf(path));
  const readers = findAllReaders(site, [...contents.files, ...contents.directories]);
  const describe = (name: string) => {
    const { size, mode } = statSync(join(site, name));
    return {
      name,
      size,
      path: join(archivePaths.site, name),
      mode: mode & 0o777,
      readers: readers.get(name),
    };
  };
  const originals = contents.files.map(describe);
  const directories = contents.directories
    .map(describe)
    .map(({ path, mode, readers }) => ({ path, mode, readers }));
  assertWithinLimits(sizeOf(originals, directories));
  const files: ArchiveEntry[] = [];
  for (const each of originals)
    files.push({ ...each, ...(await copy(join(site, each.name), each.size, spool)) });
  return { contents, files, directories, findChanged: () => findChanged(versions) };
}

async function findChanged(versions: ReadonlyMap<string, string>): Promise<string | undefined> {
  for (const [path, version] of versions) if ((await versionOf(path)) !== version) return path;
  return undefined;
}

function findAllReaders(site: string, names: readonly string[]): Readers {
  const readers = new Map<string, readonly Service[]>();
  for (let start = 0; start < names.length; start += maxProbedEntries)
    for (const [name, services] of findReaders(site, names.slice(start, start + maxProbedEntries)))
      readers.set(name, services);
  return readers;
}

async function copy(from: string, size: number, to: Spool): Promise<Spooled> {
  try {
    return await to.add(size <= maxUnstreamedBytes ? [readFileSync(from)] : createReadStream(from));
  } catch (cause) {
    if (errorCode(cause) !== 'EACCES') throw cause;
    throw new CommandError(
      `no backup was written: this user cannot read ${printable(from)}. Run the command as root.`,
      { cause },
    );
  }
}
