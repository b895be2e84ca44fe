// Writes a command's files. It keeps the metadata of a replaced file, and guards against overwriting one by accident.

import { randomUUID } from 'node:crypto';
import { chownSync, constants, type Stats, statSync } from 'node:fs';
import { type FileHandle, lstat, open, readlink, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { errorCode, messageOf } from '../../shared/errors.ts';
import { copyMetadata } from '../../shared/files/metadata.ts';
import { withStagedFile } from '../../shared/files/replace-file.ts';
import { CommandError, UsageError } from '../command-error.ts';

export interface NewFile<Text = string> {
  readonly path: string;
  readonly text: Text;
  /** Gives a new file mode 0600 instead of 0644. */
  readonly isPrivate: boolean;
  /** Adds an execute bit for each read bit, unless the file has one. */
  readonly isProgram?: boolean;
}

/** A large text can come in parts, which may be iterated twice. */
type AnyFile = NewFile<Iterable<string>>;

/**
 * Writes a temporary file, syncs it and renames it, so that readers never see a partial file. A replaced file
 * keeps its owner, group, mode, ACL, extended attributes and links, but a private one never stays open to all users.
 *
 * @param force allows replacing an existing file
 * @throws CommandError if the file exists and `force` is false, or if the write fails
 */
export async function writeAtomically(file: AnyFile, force: boolean): Promise<void> {
  let claimed = false;
  try {
    if (!force) await claim(file.path);
    claimed = !force;
    const { path, old } = force ? await findTarget(file.path) : { path: file.path, old: undefined };
    await replace({ ...file, path }, old);
  } catch (error) {
    if (error instanceof CommandError) throw error;
    // The empty placeholder would block the next attempt and could be mistaken for a key.
    if (claimed) await rm(file.path, { force: true });
    throw new CommandError(`cannot write ${file.path}: ${messageOf(error)}`, {
      cause: error,
    });
  }
}

/** The kernel's limit. */
const maxLinks = 40;

/** Follows symbolic links. `old` describes the file whose metadata is to be kept, if there is one. */
async function findTarget(path: string, links = 0): Promise<{ path: string; old: Stats | undefined }> {
  if (!(await exists(path))) return { path, old: undefined };
  const [old, folder] = await Promise.all([lstat(path), stat(dirname(path))]);
  const isOurs = old.uid === 0 || old.uid === process.geteuid?.();
  if (old.isFile()) {
    // In a directory such as /tmp, another user may have created the file in order to own its next content.
    return { path, old: isOurs || (folder.mode & 0o002) === 0 ? old : undefined };
  }
  if (!old.isSymbolicLink()) throw new Error('it is not a regular file');
  if (links === maxLinks) throw new Error('it leads through too many symbolic links');
  const target = await findTarget(resolve(await realpath(dirname(path)), await readlink(path)), links + 1);
  if (isOurs || ((folder.mode & 0o002) === 0 && old.uid === target.old?.uid)) return target;
  throw new Error(`it is a symbolic link that belongs to user ${old.uid}; remove it, or name its target`);
}

async function replace(file: AnyFile, old: Stats | undefined): Promise<void> {
  const mode = modeOf(file, old);
  await withStagedFile(file.path, { mode: 0o600, suffix: randomUUID() }, async (staged, commit) => {
    const isCopy = old !== undefined && old.nlink === 1 && (await makeAlike(file.path, old, staged));
    if (isCopy || old === undefined) await staged.chmod(mode);
    await writeFile(staged, file.text);
    const { size } = await staged.stat();
    if (old !== undefined && !isCopy) {
      // This shows that there is room for the content before the existing file is changed.
      await staged.sync();
      return overwrite(file, old, { mode, size });
    }
    await commit().catch((error: unknown) => {
      if (old === undefined || errorCode(error) !== 'EBUSY') throw error;
      return overwrite(file, old, { mode, size });
    });
  });
}

function modeOf({ isPrivate, isProgram }: AnyFile, old: Stats | undefined): number {
  const kept = old === undefined ? 0o644 : old.mode & 0o7777;
  // A group that is not the default one was chosen for the file, and a service may depend on it.
  if (isPrivate && (kept & 0o007) !== 0)
    return old === undefined || old.gid === process.getegid?.() ? 0o600 : kept & ~0o007;
  return isProgram && (kept & 0o111) === 0 ? kept | ((kept & 0o444) >> 2) : kept;
}

/** Gives `to` the owner and the other metadata of the file at `path`. Returns false if anything is missing. */
async function makeAlike(path: string, old: Stats, to: FileHandle): Promise<boolean> {
  try {
    await to.chown(old.uid, old.gid);
  } catch {
    return false;
  }
  const from = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  const { problem } = copyMetadata(from.fd, to.fd);
  await from.close();
  return problem === undefined;
}

/** Writes in place, if a rename cannot keep everything: for a hard link, a bind mount or incomplete metadata. */
async function overwrite(
  { path, text }: AnyFile,
  old: Stats,
  { mode, size }: Pick<Stats, 'mode' | 'size'>,
): Promise<void> {
  const handle = await open(path, constants.O_WRONLY | constants.O_NOFOLLOW);
  try {
    if (mode !== (old.mode & 0o7777)) await handle.chmod(mode);
    await writeFile(handle, text);
    await handle.truncate(size);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Creates an empty placeholder exclusively, so that the rename cannot replace another process's file. */
async function claim(path: string): Promise<void> {
  try {
    await (await open(path, 'wx', 0o600)).close();
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
    throw new CommandError(`${path} already exists; use --force to replace it`);
  }
}

/**
 * Keeps a mistyped command from overwriting one of its inputs, such as a key, even with `--force`.
 *
 * @throws UsageError if two of the paths resolve to the same file
 */
export function assertDistinctPaths(paths: readonly (string | undefined)[]): void {
  const seen = new Set<string>();
  for (const path of paths) {
    if (path === undefined || path === '-') continue;
    const full = identityOf(path);
    if (seen.has(full)) throw new UsageError(`${path} is named twice: use a different path for each file`);
    seen.add(full);
  }
}

/** A write follows links, so different paths can name one file. */
function identityOf(path: string): string {
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    return `${dev}:${ino}`;
  } catch {
    return resolve(path);
  }
}

/**
 * Lets a command that writes several files fail before it writes the first.
 *
 * @throws CommandError naming the files that exist
 */
export async function assertNoneExist(paths: readonly string[]): Promise<void> {
  const existing: string[] = [];
  for (const path of paths) if (await exists(path)) existing.push(path);
  if (existing.length === 0) return;
  throw new CommandError(
    `${existing.join(' and ')} already ${existing.length === 1 ? 'exists' : 'exist'}; nothing was changed (use --force to overwrite)`,
  );
}

/** Also true for directories and dangling symlinks. */
async function exists(path: string): Promise<boolean> {
  try {
    await lstat(path);
    return true;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return false;
    throw error;
  }
}

/** Gives `to` the owner of `from` if this process is root, so that a site's user can access the entries that root adds. */
export function copyOwner(from: string, to: string): void {
  const stats = statSync(from, { throwIfNoEntry: false });
  if (stats !== undefined && process.geteuid?.() === 0) chownSync(to, stats.uid, stats.gid);
}
