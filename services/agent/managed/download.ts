// Downloads an agent's tar archive, verifies it and unpacks it.

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../shared/errors.ts';
import { syncDirectory } from '../../../shared/files/safe-fs.ts';
import { counted } from '../../../shared/text.ts';
import { freeBytes, isDiskError, NoSpaceError } from './disk-space.ts';
import { InterruptedError, Transfer, type TransferOptions } from './transfer.ts';
import { downloadDirectoryOf, versionAt } from './versions.ts';

export interface Archive {
  readonly version: string;
  readonly url: string;
  readonly sha256: string;
}

/** The unpacked archive of `agent_release`. @limit agent The activation fails. */
const maxUnpackedBytes = 2 ** 30;

/**
 * Creates `prefix` with the archive's content, completely or not at all. A failure leaves nothing on the disk, except the
 * received part of an interrupted transfer, which the next call resumes.
 *
 * @throws Error with a message for the operator
 */
export async function installArchive(
  archive: Archive,
  prefix: string,
  options: TransferOptions,
): Promise<void> {
  const scratch = downloadDirectoryOf(prefix);
  const file = join(scratch, 'archive');
  const tree = join(scratch, 'tree');
  try {
    await remove(tree);
    await mkdir(tree, { recursive: true, mode: 0o755 });
    await download(archive, file, options);
    await unpack(archive, file, tree);
    await remove(prefix);
    await rename(tree, prefix);
    syncDirectory(dirname(prefix));
  } catch (error) {
    const cause = error instanceof Error ? (error.cause ?? error) : error;
    const mayResume = cause instanceof InterruptedError || options.signal.aborted;
    await remove(mayResume ? tree : scratch).catch(() => {});
    if (!isDiskError(cause)) throw error;
    throw new Error(`cannot store it in ${dirname(prefix)}: ${messageOf(cause)}`, { cause });
  }
  await remove(scratch);
}

function remove(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true });
}

/** Leaves out the query and the user information, which can hold a secret. */
export function nameOf({ url }: Archive): string {
  const { origin, pathname } = new URL(url);
  return origin + pathname;
}

async function download(
  archive: Archive,
  file: string,
  options: TransferOptions,
  mayStartOver = true,
): Promise<void> {
  const transfer = new Transfer(new URL(archive.url), file, options);
  await transfer.run().catch((cause: unknown) => {
    const route = options.proxy ? ` through the proxy ${options.proxy.address}` : '';
    throw new Error(`cannot download ${nameOf(archive)}${route}: ${messageOf(cause)}`, { cause });
  });
  const sha256 = await hashOf(file);
  if (sha256 === archive.sha256) return;
  // A power cut can damage the first part, and the server's file can have been replaced.
  if (transfer.isResumed && mayStartOver) {
    await remove(file);
    return await download(archive, file, options, false);
  }
  // The size reveals a login page or a truncated file.
  const size = counted((await stat(file)).size, 'byte');
  throw new Error(`${nameOf(archive)} (${size}) has the SHA-256 ${sha256} instead of ${archive.sha256}`);
}

async function hashOf(file: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(file)) hash.update(chunk);
  return hash.digest('hex');
}

async function unpack(archive: Archive, file: string, tree: string): Promise<void> {
  const name = nameOf(archive);
  await extractAll(file, tree).catch((cause: unknown) => {
    throw new Error(`cannot unpack ${name}, which must be the agent's .tar.gz: ${messageOf(cause)}`, {
      cause,
    });
  });
  const version = versionAt(tree);
  if (version !== archive.version)
    throw new Error(`${name} contains ${version === undefined ? 'no agent' : `agent ${version}`}`);
}

async function extractAll(file: string, tree: string): Promise<void> {
  const { extract } = await import('tar');
  const free = freeBytes(tree);
  let size = 0;
  await extract({
    file,
    cwd: tree,
    strict: true,
    preserveOwner: false,
    filter: (_path, entry) => {
      size += entry.size;
      return size <= Math.min(maxUnpackedBytes, free);
    },
  });
  if (size > maxUnpackedBytes) throw new Error('its content is larger than 1 GiB');
  if (size > free) throw new NoSpaceError(size, free);
  // After a power cut, the renamed directory must not hold empty files.
  for (const entry of await readdir(tree, { recursive: true, withFileTypes: true })) {
    if (entry.isSymbolicLink()) continue;
    const handle = await open(join(entry.parentPath, entry.name));
    await handle.sync().finally(() => handle.close());
  }
  syncDirectory(tree);
}
