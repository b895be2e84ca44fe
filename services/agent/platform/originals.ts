// Stores private copies of the machine's own files that Slipway replaces. A copy counts only while the journal lists it.
//
// With keep_originals, the agent copies a file just before Slipway first replaces it. When a configuration drops the
// file, the activation restores the copy like any other change: the file's services run their hooks, and a rollback
// brings Slipway's version back. For example, a profile replaces the package's nginx.conf twice and then drops it, and
// nginx reloads the package's file. An agent that is not root restores the file as its own user.
//
// The activation fails before it replaces anything if a copy cannot be made: the file exceeds the size limit, is
// unreadable or is another user's in a shared directory, or the disk is full.
//
// The copies outlast a reset, a reprovisioning and a new name, and are still restored after keep_originals is turned
// off. If a copy is damaged, or its path can no longer be written, the dropped file stays in place and the copy is
// deleted. After `reset --forget` has deleted the copies, the remaining files count as the machine's own.

import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { stateDirectory } from '../../../shared/agent/state/layout.ts';
import type { ManifestFile } from '../../../shared/agent/state/node-state.ts';
import { errorCode, ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { withoutGroupAccess } from '../../../shared/files/metadata.ts';
import {
  assignableOwner,
  createFile,
  createSuccessor,
  syncDirectory,
  withPinnedParent,
  withRegularFile,
} from '../../../shared/files/safe-fs.ts';
import type { Journal, Original, Transaction } from './journal.ts';
import { lstatIfExists } from './paths.ts';
import type { Targets } from './targets.ts';

/** For all originals of a node together. */
const maxMiB = 16;

/**
 * Durably copies the files that the transaction replaces for the first time. Call it before any of them is replaced.
 *
 * @param files the configuration's files
 * @throws Error if an original cannot be kept, with the cause
 */
export function saveOriginals(
  { changes }: Transaction,
  files: readonly ManifestFile[],
  journal: Journal,
  stateDir: string,
  targets: Targets,
): Original[] {
  const { created, replaced = [], originals = [] } = journal;
  const delivered = new Set([...created, ...replaced, ...originals.map(({ path }) => path)]);
  let freeBytes = originals.reduce((left, { size }) => left - size, maxMiB * 2 ** 20);
  const saved: Original[] = [];
  for (const { path, action } of changes) {
    if (action !== 'REPLACE' || delivered.has(path)) continue;
    const file = mayLackReplacedFiles(journal)
      ? 'an older agent may have written it'
      : readTarget(path, files.find((each) => each.path === path)?.uid, freeBytes, targets);
    if (typeof file === 'string') {
      throw new Error(
        `the original of ${path} cannot be kept, because ${file}; move the file away, or set keep_originals to false`,
      );
    }
    const { content, ...attributes } = file;
    const copy = copyPath(stateDir, path);
    mkdirSync(dirname(copy), { recursive: true, mode: 0o700 });
    rmSync(copy, { force: true });
    // A hard link would share the file's permissions, and change with writes through its other names.
    createFile(copy, content, { mode: 0o600 });
    saved.push({ path, ...attributes, size: content.length, sha256: hash('sha256', content) });
    freeBytes -= content.length;
  }
  if (saved.length > 0)
    for (const each of [directoryOf(stateDir), stateDirectory(stateDir)]) syncDirectory(each);
  return saved;
}

/**
 * Recognises a journal that was stored before agents listed replaced files, and that no manifest has completed. An update
 * or a renewal, which sets `run_kind`, always has a manifest.
 */
function mayLackReplacedFiles({ originals, replaced, run_kind, has_activated, created }: Journal): boolean {
  return !originals && !replaced && !run_kind && (has_activated || created.length > 0);
}

/** Returns the content with the attributes that the agent can restore, or the reason why the file cannot be kept. */
function readTarget(path: string, newOwner: number | undefined, maxBytes: number, targets: Targets) {
  try {
    return withPinnedParent(path, (pinned) =>
      withRegularFile(pinned, (descriptor, stats) => {
        if (stats.size > maxBytes) return `the node's originals would exceed ${maxMiB} MiB`;
        if (targets.isPlanted({ path, uid: newOwner }, stats))
          return `it belongs to user ${stats.uid} in a shared directory`;
        const { uid = process.geteuid?.(), gid } = assignableOwner(stats);
        const bits = stats.mode & (uid === stats.uid && gid === stats.gid ? 0o7777 : 0o777);
        const mode = gid === undefined ? withoutGroupAccess(bits) : bits;
        return { content: readFileSync(descriptor), mode, uid, gid };
      }),
    );
  } catch (error) {
    if (errorCode(error) === 'EACCES') return "the agent's user may not read it";
    throw error;
  }
}

/** Returns the originals whose copy is intact, and whose path may be written and is a regular file or absent. */
export function restorableOriginals(
  { originals = [] }: Journal,
  stateDir: string,
  targets: Targets,
): Original[] {
  return originals.filter(
    ({ path, uid, sha256 }) =>
      targets.policy.allows(path) &&
      targets.accepts({ path, uid }) &&
      lstatIfExists(path)?.isFile() !== false &&
      existsSync(copyPath(stateDir, path)) &&
      hash('sha256', readOriginal(stateDir, path)) === sha256,
  );
}

/** @throws file system errors */
export function readOriginal(stateDir: string, path: string): Buffer {
  return readFileSync(copyPath(stateDir, path));
}

/**
 * Puts an original back outside an activation, unless it has a private key, which clones must not share. The caller syncs
 * the directory.
 *
 * @param pinned the original's path, from `withPinnedParent`
 * @returns false if the original has a private key
 * @throws file system errors, as on a full disk. The file is then unchanged.
 */
export function restoreOriginal(original: Original, pinned: string, stateDir: string): boolean {
  const temporary = join(dirname(pinned), '.slipway-original.tmp');
  try {
    const content = readOriginal(stateDir, original.path);
    if (content.includes('PRIVATE KEY-----')) return false;
    rmSync(temporary, { force: true });
    withRegularFile(pinned, (current) => createSuccessor(temporary, content, original, current, () => {}));
    renameSync(temporary, pinned);
    return true;
  } catch (cause) {
    ignoreErrors(() => rmSync(temporary));
    throw new Error(`cannot restore the original of ${original.path}: ${messageOf(cause)}`, { cause });
  }
}

/** Deletes the copies that the journal does not list. Call it only when no transaction can still be committed. */
export function pruneOriginals({ originals = [] }: Journal, stateDir: string): void {
  const directory = directoryOf(stateDir);
  const listed = new Set(originals.map(({ path }) => copyPath(stateDir, path)));
  for (const name of existsSync(directory) ? readdirSync(directory) : [])
    if (!listed.has(join(directory, name))) rmSync(join(directory, name), { recursive: true });
}

function directoryOf(stateDir: string): string {
  return join(stateDirectory(stateDir), 'originals');
}

function copyPath(stateDir: string, path: string): string {
  return join(directoryOf(stateDir), hash('sha256', path));
}
