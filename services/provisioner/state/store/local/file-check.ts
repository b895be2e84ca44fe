// Validates the header of the event log's data file before LMDB maps it, because LMDB crashes on a foreign or
// truncated file.

import { open, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';

const fileName = 'data.mdb';

export type FileCheck =
  | { readonly kind: 'NEW' }
  /** The meta pages are valid. The other pages have not been checked. */
  | { readonly kind: 'USABLE'; readonly usedBytes: number }
  | { readonly kind: 'DAMAGED'; readonly why: string };

/** Field offsets in an LMDB meta page (MDB_meta, version 2, 64-bit). */
const metaOffsets = {
  magic: 24,
  version: 28,
  pageSize: 48,
  freeListFlags: 52,
  freeListRoot: 88,
  lastPage: 144,
  transaction: 152,
  end: 160,
} as const;
const magic = 0xbeefc0de;
const version = 2;
const duplicateKeysFlag = 0x04;
const noPage = 2n ** 64n - 1n;
/** LMDB does not write pages that a transaction adds and frees again, so a few may be missing from the file's end. */
const maxMissingPages = 1_024n;

/**
 * Checks the header without modifying the file.
 *
 * @throws the file system's error if the file cannot be read
 */
export async function checkFile(folder: string): Promise<FileCheck> {
  const path = join(folder, fileName);
  await using file = await open(path, 'r').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw error;
  });
  if (file === undefined) return { kind: 'NEW' };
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
  if (pageSize < metaOffsets.end) return damaged('the page size in data.mdb is damaged');
  const other = await pageAt(pageSize);
  if (!isMetaPage(other)) return damaged('the second meta page of data.mdb is damaged');
  const meta = newerOf(one, other);
  if (meta.readUInt32LE(metaOffsets.pageSize) !== pageSize) {
    return damaged('the meta pages of data.mdb have different page sizes');
  }
  const pages = 1n + meta.readBigUInt64LE(metaOffsets.lastPage);
  const present = BigInt(Math.floor(size / pageSize));
  if (pages > present + maxMissingPages) {
    return damaged(`the header of data.mdb declares ${pages} pages, but the file has ${present}`);
  }
  // The inspection does not read the free list, but the first write does.
  const freeListRoot = meta.readBigUInt64LE(metaOffsets.freeListRoot);
  if (freeListRoot !== noPage && (freeListRoot >= pages || freeListRoot >= present)) {
    return damaged('the free list of data.mdb is outside the file');
  }
  if (meta.readUInt16LE(metaOffsets.freeListFlags) & duplicateKeysFlag) {
    return damaged('the free list of data.mdb has invalid flags');
  }
  return { kind: 'USABLE', usedBytes: Number(pages) * pageSize };
}

/**
 * Appends the unused pages that are missing from the file's end, so that all mapped pages are backed by the file. Call
 * it only on a verified log that no other process has open.
 */
export async function appendMissingPages(folder: string, usedBytes: number): Promise<void> {
  const path = join(folder, fileName);
  if ((await stat(path)).size < usedBytes) await truncate(path, usedBytes);
}

function isMetaPage(page: Buffer): boolean {
  return page.readUInt32LE(metaOffsets.magic) === magic && page.readUInt32LE(metaOffsets.version) === version;
}

function newerOf(one: Buffer, other: Buffer): Buffer {
  const transactionOf = (page: Buffer) => page.readBigUInt64LE(metaOffsets.transaction);
  return transactionOf(one) >= transactionOf(other) ? one : other;
}

function damaged(why: string): FileCheck {
  return { kind: 'DAMAGED', why };
}
