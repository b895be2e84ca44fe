// Validates the event log's data file before LMDB maps it, because LMDB crashes on a foreign or truncated file.

import { open, truncate } from 'node:fs/promises';
import { join } from 'node:path';

const fileName = 'data.mdb';

export type FileCheck =
  | { readonly kind: 'NEW' }
  /** The meta pages are valid. The other pages have not been checked. */
  | { readonly kind: 'USABLE' }
  | { readonly kind: 'DAMAGED'; readonly why: string };

/** Field offsets in an LMDB meta page (MDB_meta, version 2, 64-bit). */
const metaOffsets = {
  magic: 24,
  version: 28,
  pageSize: 48,
  lastPage: 144,
  transaction: 152,
  end: 160,
} as const;
const magic = 0xbeefc0de;
const version = 2;

/** @throws the file system's error if the file cannot be read */
export async function checkFile(folder: string): Promise<FileCheck> {
  const path = join(folder, fileName);
  const file = await open(path, 'r').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  });
  if (file === undefined) return { kind: 'NEW' };
  try {
    const { size } = await file.stat();
    if (size === 0) return { kind: 'NEW' };
    const pageAt = async (position: number) => {
      const page = Buffer.alloc(metaOffsets.end);
      await file.read(page, 0, page.length, position);
      return page;
    };
    const one = await pageAt(0);
    if (!isMetaPage(one)) return damaged('data.mdb is not an LMDB file of a supported version');
    const pageSize = one.readUInt32LE(metaOffsets.pageSize);
    const other = await pageAt(pageSize);
    if (!isMetaPage(other)) return damaged('the second meta page of data.mdb is damaged');
    const pages = 1n + lastPageOf(one, other);
    if (BigInt(size) >= pages * BigInt(pageSize)) return { kind: 'USABLE' };
    // Unused pages at the end may legitimately be missing. Extend the file, so that reading a missing page returns
    // zeros instead of crashing the process.
    await truncate(path, Number(pages) * pageSize);
    return { kind: 'USABLE' };
  } finally {
    await file.close();
  }
}

function isMetaPage(page: Buffer): boolean {
  return page.readUInt32LE(metaOffsets.magic) === magic && page.readUInt32LE(metaOffsets.version) === version;
}

/** Returns the last page number from the newer of the two meta pages. */
function lastPageOf(one: Buffer, other: Buffer): bigint {
  const newer =
    one.readBigUInt64LE(metaOffsets.transaction) > other.readBigUInt64LE(metaOffsets.transaction)
      ? one
      : other;
  return newer.readBigUInt64LE(metaOffsets.lastPage);
}

function damaged(why: string): FileCheck {
  return { kind: 'DAMAGED', why };
}
