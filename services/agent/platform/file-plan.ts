// Turns a configuration into the list of files to install, and refuses it if installing would fail.

import { constants, statfsSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { FilePlan, FilePlanRequest } from '../../../shared/agent/core/platform.ts';
import { RefusedError, type Violation } from '../../../shared/agent/core/refusal.ts';
import type { DirectoryPlan, FileContent } from '../../../shared/agent/state/files.ts';
import { keyFilesOf } from '../../../shared/agent/state/key-files.ts';
import { messageOf } from '../../../shared/errors.ts';
import { findPathConflict, type NodeDirectory } from '../../../shared/model/node-files.ts';
import { Accounts, mayAssign } from './accounts.ts';
import { readJournal } from './journal.ts';
import { linksIn, lstatIfExists, nearestExisting } from './paths.ts';
import { Targets } from './targets.ts';
import { type Directories, WritePolicy } from './write-policy.ts';

/** More violations would only lengthen the error message. */
const maxViolations = 10;

/**
 * Returns the files and directories with absolute paths that contain no symbolic links, and with numeric owners.
 *
 * @throws RefusedError if a path, an owner or a group is not acceptable; an ENOSPC error if a disk is too full
 */
export async function planFiles(request: FilePlanRequest, directories: Directories): Promise<FilePlan> {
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

  const locate = async (field: string, { path, mode, owner, group }: NodeDirectory) => {
    const target = await attempt(`${field}.path`, () => policy.resolve(absolute(path)));
    // The index alone is no help if the entry comes from a part or a certificate.
    const withPath = (cause: unknown): never => {
      throw new Error(`${messageOf(cause)} (for ${path})`, { cause });
    };
    const uid = await attempt(`${field}.owner`, () =>
      resolveAccount(accounts, 'user', owner).catch(withPath),
    );
    const gid = await attempt(`${field}.group`, () =>
      resolveAccount(accounts, 'group', group).catch(withPath),
    );
    return target === undefined ? undefined : { path: target, mode, uid, gid };
  };

  const declared = new Map<string, DirectoryPlan>();
  for (const [index, directory] of request.helperDirectories.entries()) {
    const field = `directories[${index}]`;
    const plan = await locate(field, directory);
    if (plan !== undefined) declared.set(field, plan);
    if (!isRoot() && ((directory.mode ?? 0o700) & 0o700) !== 0o700) {
      const description = 'the agent does not run as root, so the mode must give the owner full access';
      violations.push({ field: `${field}.mode`, description });
    }
  }
  const planned = [...declared.values()];
  const targets = new Targets(
    policy,
    readJournal(directories.state_dir),
    request.renewed?.directories ?? planned,
    request.resetAttributes,
  );
  for (const [field, plan] of declared)
    await attempt(`${field}.path`, () => targets.check(plan, 'directory'));

  const files: FileContent[] = [];
  const add = (file: FileContent) => {
    targets.check(file, 'file');
    files.push(file);
  };
  if ((await attempt('ssl_dir', () => policy.resolve(absolute(request.sslFolder)))) !== undefined) {
    for (const file of await standardFiles(request)) {
      await attempt('config_dir', () =>
        add({ ...file, path: policy.resolve(absolute(file.path)), uid: process.geteuid?.() }),
      );
    }
  }
  // A copied tree can have a file under two names, of which one is a link on the node, as in nginx's sites-enabled.
  const byTarget = new Map<string, { readonly name: string; readonly file: FileContent }>();
  const repeats = new Set<FileContent>();
  const addNamed = (name: string, file: FileContent) => {
    const twin = byTarget.get(file.path);
    if (twin !== undefined && !isSameFile(twin.file, file))
      throw new Error(
        `${twin.name} and ${name} are one file on this node, because of a link, but differ; deliver only one of them`,
      );
    add(file);
    if (twin === undefined) byTarget.set(file.path, { name, file });
    else repeats.add(file);
  };
  for (const file of request.keptFiles ?? [])
    await attempt('credentials', () => addNamed(file.path, { ...file, path: policy.resolve(file.path) }));
  for (const [index, file] of request.helperFiles.entries()) {
    const plan = await locate(`files[${index}]`, file);
    if (plan === undefined) continue;
    // A provisioner that has lost the node's delivery does not know the owner of a renewed file.
    const old =
      file.owner || file.group ? undefined : request.renewed?.files.find(({ path }) => path === plan.path);
    // A conflict concerns two entries, so it has no index.
    const field = byTarget.has(plan.path) ? 'files' : `files[${index}].path`;
    // Only a helper's configuration leaves out `resetAttributes`.
    const keepsMode = file.mode === undefined && !request.resetAttributes && !request.renewed;
    await attempt(field, () => {
      const privacy = keepsMode && isPrivateFile(plan.path) && { staysPrivate: true };
      addNamed(file.path, { ...(old ?? plan), ...privacy, content: file.content });
    });
  }
  const distinct = files.filter((file) => !repeats.has(file));
  if (violations.length === 0 && !request.renewed)
    await attempt('files', () => targets.obsoleteFiles(distinct));
  const conflict = findPathConflict(
    distinct.map(({ path }) => path),
    planned.map(({ path }) => path),
  );
  if (conflict !== undefined) violations.push({ field: 'files', description: conflict });
  if (violations.length > 0) {
    throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations: violations.slice(0, maxViolations) });
  }
  checkFreeSpace(distinct, directories.state_dir);
  const requested = [...request.standardFiles, ...request.helperFiles, ...request.helperDirectories];
  const links = linksIn([request.sslFolder, ...requested.map(({ path }) => path)].map(absolute));
  return { files, directories: planned, links: links.map(({ path }) => path) };
}

/** Returns the node's own keys, then the settings, credentials and policies, in Choria Server's layout. */
async function standardFiles({ standardFiles: files, readOwnKeys }: FilePlanRequest): Promise<FileContent[]> {
  return [
    ...keyFilesOf(await readOwnKeys(), files),
    ...files.map((file) => ({ ...file, path: file.path.replace(/^opa\//, 'policies/rego/') })),
  ];
}

function isSameFile(a: FileContent, b: FileContent): boolean {
  const hasSameContent = Buffer.from(a.content).equals(Buffer.from(b.content));
  return hasSameContent && a.mode === b.mode && a.uid === b.uid && a.gid === b.gid;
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
  if (mayAssign(kind, id)) return id;
  throw new Error(
    `the agent does not run as root, so it cannot give a file to ${kind} ${JSON.stringify(account)}`,
  );
}

/** Each file needs room twice: staged in the state directory, and at its target beside the old version. */
function checkFreeSpace(files: readonly FileContent[], stateDir: string): void {
  const devices = new Map<number, { readonly directory: string; readonly sizes: number[] }>();
  for (const { path, content } of files) {
    for (const directory of [nearestExisting(dirname(path)), stateDir]) {
      const { dev } = statSync(directory);
      const device = devices.getOrInsert(dev, { directory, sizes: [] });
      device.sizes.push(Buffer.byteLength(content));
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

function isPrivateFile(path: string): boolean {
  const stats = lstatIfExists(path);
  return stats?.isFile() === true && (stats.mode & constants.S_IROTH) === 0;
}
