// Turns a configuration into the list of files to install, and refuses it if installing would fail.

import { lstatSync, type Stats, statfsSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { FilePlanRequest } from '../../../shared/agent/core/platform.js';
import { RefusedError, type Violation } from '../../../shared/agent/core/refusal.js';
import type { FileContent } from '../../../shared/agent/state/files.js';
import { csrFile, csrKeyFile, seedFile } from '../../../shared/agent/state/layout.js';
import { messageOf } from '../../../shared/errors.js';
import { defaultFileMode, findPathConflict, type NodeFile } from '../../../shared/model/node-files.js';
import { Accounts } from './accounts.js';
import { findDirectoryProblem, nearestExisting } from './paths.js';
import { type Directories, WritePolicy } from './write-policy.js';

/** More violations would only lengthen the error message. */
const maxViolations = 10;

/**
 * Returns the files with absolute paths that contain no symbolic links, and with numeric owners.
 *
 * @throws RefusedError if a path, an owner or a group is not acceptable; an ENOSPC error if a disk is too full
 */
export async function planFiles(request: FilePlanRequest, directories: Directories): Promise<FileContent[]> {
  const policy = new WritePolicy(directories);
  const accounts = new Accounts();
  const absolute = (path: string) => resolve(directories.config_dir, path);
  const violations: Violation[] = [];
  const attempt = async <T>(field: string, action: () => T | Promise<T>): Promise<T | undefined> => {
    try {
      return await action();
    } catch (error) {
      violations.push({ field, description: messageOf(error) });
      return undefined;
    }
  };

  const files: FileContent[] = [];
  if ((await attempt('ssl_dir', () => policy.resolve(absolute(request.sslFolder)))) !== undefined) {
    for (const file of await standardFiles(request)) {
      const target = await attempt('config_dir', () => checkTarget(policy.resolve(absolute(file.path))));
      if (target !== undefined) files.push({ ...file, path: target.path });
    }
  }
  for (const [index, file] of request.helperFiles.entries()) {
    const field = `files[${index}]`;
    const target = await attempt(`${field}.path`, () => checkTarget(policy.resolve(absolute(file.path))));
    const uid = await attempt(`${field}.owner`, () => resolveAccount(accounts, 'user', file.owner));
    const gid = await attempt(`${field}.group`, () => resolveAccount(accounts, 'group', file.group));
    if (target !== undefined) files.push(withDefaults(file, target, uid, gid));
  }
  const conflict = findPathConflict(files.map(({ path }) => path));
  if (conflict !== undefined) violations.push({ field: 'files', description: conflict });
  if (violations.length > 0) {
    throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations: violations.slice(0, maxViolations) });
  }
  checkFreeSpace(files, directories.state_dir);
  return files;
}

/** Returns the node's own keys, then the settings, credentials and policies, in Choria Server's layout. */
async function standardFiles({ standardFiles: files, readOwnKeys }: FilePlanRequest): Promise<FileContent[]> {
  const { seed, csrKeyPem, csrPem } = await readOwnKeys();
  const keys: FileContent[] = [];
  if (seed !== undefined) keys.push({ path: seedFile, content: seed, mode: 0o600 });
  // A private key from the helper replaces the one that the node generated.
  if (csrKeyPem !== undefined && csrPem !== undefined && !files.some(({ path }) => path === csrKeyFile)) {
    keys.push(
      { path: csrKeyFile, content: csrKeyPem, mode: 0o600 },
      { path: csrFile, content: csrPem, mode: 0o644 },
    );
  }
  return [
    ...keys,
    ...files.map((file) => ({ ...file, path: file.path.replace(/^opa\//, 'policies/rego/') })),
  ];
}

interface Target {
  readonly path: string;
  readonly existing: Stats | undefined;
}

function checkTarget(path: string): Target {
  const existing = lstatSync(path, { throwIfNoEntry: false });
  if (existing?.isFile() === false) throw new Error(`${path} exists and is not a regular file`);
  const problem = findDirectoryProblem(dirname(path));
  if (problem !== undefined) throw new Error(problem);
  return { path, existing };
}

function isRoot(): boolean {
  return process.geteuid?.() === 0;
}

async function resolveAccount(
  accounts: Accounts,
  kind: 'user' | 'group',
  account: string,
): Promise<number | undefined> {
  if (account === '') return undefined;
  const id = await accounts.resolve(kind, account);
  const ownIds = kind === 'user' ? [process.geteuid?.()] : (process.getgroups?.() ?? []);
  if (isRoot() || ownIds.includes(id)) return id;
  throw new Error(
    `the agent does not run as root, so it cannot give a file to ${kind} ${JSON.stringify(account)}`,
  );
}

/** Defaults the mode and owner to those of the existing file, except for setuid, setgid and sticky bits. */
function withDefaults(file: NodeFile, { path, existing }: Target, uid?: number, gid?: number): FileContent {
  const previousOwner = isRoot() ? existing : undefined;
  return {
    path,
    content: file.content,
    mode: file.mode ?? (existing === undefined ? defaultFileMode : existing.mode & 0o777),
    uid: uid ?? previousOwner?.uid,
    gid: gid ?? previousOwner?.gid,
  };
}

/** Each file needs room twice: staged in the state directory, and at its target beside the old version. */
function checkFreeSpace(files: readonly FileContent[], stateDir: string): void {
  const devices = new Map<number, { readonly directory: string; readonly sizes: number[] }>();
  for (const { path, content } of files) {
    for (const directory of [nearestExisting(dirname(path)), stateDir]) {
      const { dev } = statSync(directory);
      const device = devices.get(dev) ?? { directory, sizes: [] };
      device.sizes.push(Buffer.byteLength(content));
      devices.set(dev, device);
    }
  }
  for (const { directory, sizes } of devices.values()) {
    const { bsize, blocks, bavail, bfree, files: inodes, ffree } = statfsSync(directory);
    const needed = sizes.reduce((sum, size) => sum + Math.ceil(size / bsize) * bsize, 0);
    const available = (isRoot() ? bfree : bavail) * bsize;
    // Some file systems report zero totals, which means that they have no fixed limit.
    if (blocks > 0 && needed > available)
      throw diskFull(directory, `${needed} bytes are needed and ${available} are free`);
    if (inodes > 0 && sizes.length > ffree)
      throw diskFull(directory, `${sizes.length} inodes are needed and ${ffree} are free`);
  }
}

function diskFull(directory: string, detail: string): Error {
  return Object.assign(new Error(`no space left on the disk that holds ${directory}: ${detail}`), {
    code: 'ENOSPC',
  });
}
