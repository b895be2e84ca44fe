// Replaces a set of files all together or not at all. Each step can be repeated after a crash.
//
// The operations are synchronous: the agent serves no calls during an activation, and a stop signal is then
// handled between two steps and not within one.
//
// A backup is a hard link if the file is on the file system of state_dir, so a rollback restores the file itself.
// Otherwise it is a copy with the same owner, mode, times, ACL, attributes and label, but without chattr flags or other
// hard links.
//
// If a file becomes a directory or the reverse, the old entry waits beside it as `.slipway-*.old` until the transaction
// ends. If a rollback finds other files than Slipway's in the new directory, it keeps that directory as
// `.slipway-*.new`.

import { createHash } from 'node:crypto';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  unlinkSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { stagedPath, stateDirectory } from '../../../shared/agent/state/layout.ts';
import type { CommittedConfiguration, ManifestFile } from '../../../shared/agent/state/node-state.ts';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { withoutGroupAccess } from '../../../shared/files/metadata.ts';
import {
  type Attributes,
  createFile,
  createSuccessor,
  duplicateFile,
  setDirectoryAttributes,
  syncDirectory,
  type Warn,
  withPinnedParent,
  withRegularFile,
} from '../../../shared/files/safe-fs.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { defaultDirectoryMode, defaultFileMode } from '../../../shared/model/node-files.ts';
import type { Journal, Original, Override, Transaction } from './journal.ts';
import { readOriginal } from './originals.ts';
import { planOverrides, resetValues } from './overrides.ts';
import { lstatIfExists, missingDirectories } from './paths.ts';
import type { Targets } from './targets.ts';

/** Returns the function that receives the reasons why a file lost some of its metadata. */
export type WarnAbout = (path: string) => Warn;

/**
 * Lists the changes that install a configuration. Changes nothing.
 *
 * @param keepsOthers true if the files that the configuration lacks are not obsolete
 * @param originals each is restored if the configuration lacks its file
 * @throws Error if a target may no longer be written
 */
export function planTransaction(
  configuration: CommittedConfiguration,
  targets: Targets,
  keepsOthers: boolean,
  originals: Original[],
  journal: Journal,
): Transaction {
  const { runId, files, directories = [] } = configuration;
  for (const { path } of [...files, ...directories]) {
    if (targets.policy.resolve(path) !== path) throw new Error(`${path} now leads through a symbolic link`);
  }
  const restored = originals.filter(
    (original) =>
      ![...files, ...directories].some(({ path }) => isWithin(path, original.path)) &&
      !files.some(({ path }) => isWithin(original.path, path)),
  );
  const obstacles = [
    ...[...files, ...restored].map((file) => targets.check(file, 'file')),
    ...directories.map((directory) => targets.check(directory, 'directory')),
  ];
  const displaced = [...new Set(obstacles)].filter((path) => path !== undefined);
  const write = (path: string) =>
    ({ path, action: lstatIfExists(path)?.isFile() ? 'REPLACE' : 'CREATE' }) as const;
  const writes = [
    ...files.map(({ path }) => write(path)),
    ...restored.map((original) => ({ ...write(original.path), original })),
  ];
  const removals = (keepsOthers ? [] : targets.obsoleteFiles(files))
    .filter((path) => !displaced.some((obstacle) => isWithin(path, obstacle)))
    .map((path) => ({ path, action: 'REMOVE' }) as const);
  const needed = [...writes.map(({ path }) => dirname(path)), ...directories.map(({ path }) => path)];
  const replacingFiles = displaced.filter((path) => lstatSync(path).isFile());
  const { overrides, resets: allResets } = planOverrides(configuration, { ...journal, originals }, targets);
  const resets = allResets.filter(({ path }) => !displaced.some((obstacle) => isWithin(path, obstacle)));
  const adjusted = new Set([...directories.map(({ path }) => path), ...directoriesOf(resets)]);
  return {
    run_id: runId,
    phase: 'PREPARING',
    changes: [...writes, ...removals],
    directories: [...new Set([...replacingFiles, ...needed.flatMap(missingDirectories)])],
    adjusted: [...adjusted].flatMap((path) => {
      const stats = lstatIfExists(path);
      return stats?.isDirectory()
        ? [{ path, mode: stats.mode & 0o7777, uid: stats.uid, gid: stats.gid }]
        : [];
    }),
    displaced,
    overrides,
    resets,
  };
}

function directoriesOf(resets: readonly Override[]): string[] {
  return resets.filter(({ path }) => path.endsWith('/')).map(({ path }) => resolve(path));
}

/**
 * Sets up the directories, backs up the old files and writes each new one beside its target. This is the step that
 * needs disk space.
 */
export function prepareFiles(
  transaction: Transaction,
  configuration: CommittedConfiguration,
  { stateDir, targets, warnAbout }: { stateDir: string; targets: Targets; warnAbout: WarnAbout },
): void {
  prepareDirectories(transaction, configuration, targets);
  mkdirSync(backupDirectory(stateDir), { recursive: true, mode: 0o700 });
  for (const [index, { path, action }] of transaction.changes.entries()) {
    if (action !== 'CREATE')
      withPinnedParent(path, (pinned) => duplicateFile(pinned, backupPath(stateDir, index), warnAbout(path)));
  }
  syncDirectory(backupDirectory(stateDir));
  syncDirectory(stateDirectory(stateDir));
  for (const [index, file] of configuration.files.entries()) {
    const content = readFileSync(stagedPath(stateDir, configuration.staging, index));
    if (createHash('sha256').update(content).digest('hex') !== file.sha256) {
      throw new Error(`the staged copy of ${file.path} is damaged`);
    }
    const earlier = resetValues(transaction.resets ?? [], file.path);
    prepareFile({ ...file, earlier }, index, content, targets, warnAbout(file.path));
  }
  for (const [index, { path, original }] of transaction.changes.entries()) {
    if (original === undefined) continue;
    const content = readOriginal(stateDir, path);
    prepareFile({ ...original, earlier: original }, index, content, targets, warnAbout(path));
  }
  syncParents(transaction);
}

function prepareDirectories(
  transaction: Transaction,
  { directories: declared = [] }: CommittedConfiguration,
  targets: Targets,
): void {
  for (const [index, path] of transaction.displaced.entries()) {
    withPinnedParent(path, (pinned) => {
      const aside = asidePath(pinned, transaction, index);
      if (!existsSync(aside)) renameSync(pinned, aside);
    });
  }
  const { resets = [], adjusted } = transaction;
  const attributesOf = (path: string) =>
    withFallback(declared.find((each) => each.path === path) ?? {}, resetValues(resets, `${path}/`));
  // A directory inherits its default group and setgid bit, so parents are set first, and new directories last.
  const resetDirectories = directoriesOf(resets);
  for (const path of adjusted.map((each) => each.path).sort()) {
    if (resetDirectories.some((each) => isWithin(each, path)))
      withPinnedParent(path, (pinned) => setDirectoryAttributes(pinned, attributesOf(path)));
  }
  for (const path of transaction.directories) {
    const attributes = attributesOf(path);
    withPinnedParent(path, (pinned) => {
      mkdirSync(pinned, { recursive: true, mode: 0o700 });
      // Another user may have created it first.
      targets.assertTrustedDirectory(path, attributes.uid);
      // By default, a setgid bit that was inherited from the parent is kept.
      const mode = attributes.mode ?? defaultDirectoryMode | (lstatSync(pinned).mode & 0o2000);
      setDirectoryAttributes(pinned, { ...attributes, mode });
    });
  }
  for (const each of declared) withPinnedParent(each.path, (pinned) => setDirectoryAttributes(pinned, each));
}

function withFallback({ mode, uid, gid }: Attributes, fallback: Attributes): Attributes {
  return { mode: mode ?? fallback.mode, uid: uid ?? fallback.uid, gid: gid ?? fallback.gid };
}

function prepareFile(
  file: ManifestFile & { readonly earlier: Attributes },
  index: number,
  content: Buffer,
  targets: Targets,
  warn: Warn,
): void {
  withPinnedParent(file.path, (target) => {
    const temporary = temporaryPath(target, index);
    const create = (mode: number) =>
      createFile(temporary, content, withFallback(file, { mode, ...file.earlier }));
    rmSync(temporary, { force: true });
    if (!existsSync(target)) return create(defaultFileMode);
    withRegularFile(target, (original, stats) => {
      if (!targets.isPlanted(file, stats))
        return createSuccessor(temporary, content, file, original, warn, file.earlier);
      warn(
        `it belonged to user ${stats.uid} in a shared directory; set its owner in the profile or the helper's reply`,
      );
      create(withoutGroupAccess(defaultFileMode & stats.mode));
    });
  });
}

/**
 * Returns true if a change creates or removes its file, or changes its content, mode or owner.
 * Call it after {@link prepareFiles} and before {@link installFiles}.
 *
 * @param index the change's position in the transaction
 */
export function changesFile({ path, action }: Transaction['changes'][number], index: number): boolean {
  if (action !== 'REPLACE') return true;
  try {
    return !withPinnedParent(path, (target) => isSameFile(temporaryPath(target, index), target));
  } catch {
    // An agent that is not root may be unable to read a file that it can replace.
    return true;
  }
}

/** Renames the prepared files over their targets and removes the obsolete ones. */
export function installFiles(transaction: Transaction): void {
  for (const [index, { path, action }] of transaction.changes.entries()) {
    withPinnedParent(path, (target) => {
      const temporary = temporaryPath(target, index);
      if (action === 'REMOVE') rmSync(target, { force: true });
      // A missing temporary file was renamed before a crash.
      else if (existsSync(temporary)) renameSync(temporary, target);
    });
  }
  syncParents(transaction);
}

/** Deletes the files and directories that the transaction displaced. Anything that Slipway did not create stays. */
export function discardDisplaced(
  transaction: Transaction,
  { created, created_directories = [] }: Journal,
): void {
  for (const [index, root] of transaction.displaced.entries()) {
    const own = [...created, ...created_directories].filter((path) => isWithin(path, root));
    // The reverse order puts each entry before its directory.
    for (const path of own.sort().reverse()) {
      try {
        withPinnedParent(asidePath(root, transaction, index) + path.slice(root.length), (pinned) =>
          lstatSync(pinned).isDirectory() ? rmdirSync(pinned) : unlinkSync(pinned),
        );
      } catch {
        // It is already gone, or it holds something else by now.
      }
    }
  }
}

/** A path that a rollback could not restore. */
export interface RestoreProblem {
  readonly description: string;
  readonly path?: string;
  /** The backup that holds the previous version, if there is one. */
  readonly backup?: string | undefined;
}

/**
 * Restores the files and directories as they were before the transaction. A path that cannot be restored does not
 * stop the others, because the node must still return to provisioning mode.
 */
export function restoreFiles(
  transaction: Transaction,
  stateDir: string,
  warnAbout: WarnAbout,
): RestoreProblem[] {
  const problems: RestoreProblem[] = [];
  const attempt = (
    path: string,
    action: (pinned: string) => void,
    ignored: readonly string[],
    backup?: string,
  ) => {
    try {
      withPinnedParent(path, action);
    } catch (error) {
      if (!ignored.includes(errorCode(error) ?? ''))
        problems.push({ path, description: `${path}: ${messageOf(error)}`, backup });
    }
  };
  const absent = ['ENOENT', 'ENOTDIR'];
  const remove = (pinned: string) => lstatSync(pinned).isDirectory() || unlinkSync(pinned);
  const changes = [...transaction.changes.entries()];
  const targetsChanged = transaction.phase !== 'PREPARING';

  // Removals come first, because they free the space that restoring may need.
  for (const [index, { path, action }] of changes) {
    attempt(temporaryPath(path, index), remove, absent);
    if (targetsChanged && action === 'CREATE') attempt(path, remove, absent);
  }
  for (const [index, { path, action }] of changes) {
    if (!targetsChanged || action === 'CREATE') continue;
    const backup = backupPath(stateDir, index);
    attempt(
      path,
      (target) => restoreFile(backup, target, temporaryPath(target, index), warnAbout(path)),
      [],
      backup,
    );
  }
  // A directory that a hook has put other files into stays.
  for (const directory of transaction.directories.toReversed())
    attempt(directory, rmdirSync, [...absent, 'ENOTEMPTY']);
  for (const [index, path] of transaction.displaced.entries())
    attempt(path, (pinned) => putBack(asidePath(pinned, transaction, index), pinned), ['ENOENT']);
  for (const previous of transaction.adjusted)
    attempt(previous.path, (pinned) => setDirectoryAttributes(pinned, previous), []);
  try {
    syncParents(transaction);
  } catch (error) {
    problems.push({ description: messageOf(error) });
  }
  return problems;
}

/**
 * Ends a rollback: moves the backups of the files that were not restored to a directory of their own, and deletes
 * the others.
 *
 * @returns that directory, or undefined if no backup is needed
 */
export function keepNeededBackups(
  stateDir: string,
  runId: string,
  problems: readonly RestoreProblem[],
): string | undefined {
  const directory = backupDirectory(stateDir);
  const needed = problems.flatMap(({ backup }) =>
    backup !== undefined && existsSync(backup) ? [backup] : [],
  );
  if (needed.length === 0) {
    rmSync(directory, { recursive: true, force: true });
    return undefined;
  }
  for (const name of readdirSync(directory))
    if (!needed.includes(join(directory, name))) rmSync(join(directory, name));
  renameSync(directory, `${directory}-${runId}`);
  return `${directory}-${runId}`;
}

/** Returns the directory with the previous versions of the files. It is only needed during a transaction. */
export function backupDirectory(stateDir: string): string {
  return join(stateDirectory(stateDir), 'backup');
}

/** A directory that took a file's place, and that a hook or the workload has written to, is kept beside it. */
function putBack(aside: string, target: string): void {
  if (lstatSync(aside).isFile() && lstatIfExists(target)?.isDirectory())
    renameSync(target, aside.replace(/old$/, 'new'));
  renameSync(aside, target);
}

function restoreFile(backup: string, target: string, temporary: string, warn: Warn): void {
  try {
    duplicateFile(backup, temporary, warn);
    renameSync(temporary, target);
  } catch (error) {
    // A file that cannot be replaced now may have resisted the installation too.
    if (!isSameFile(backup, target)) throw error;
  } finally {
    // rename leaves both names if they are links to the same file.
    rmSync(temporary, { force: true });
  }
}

function isSameFile(first: string, second: string): boolean {
  const read = (path: string) =>
    withRegularFile(path, (descriptor, { mode, uid, gid }) => [mode, uid, gid, readFileSync(descriptor)]);
  return lstatIfExists(second)?.isFile() === true && isDeepStrictEqual(read(first), read(second));
}

/** The run ID keeps other users from creating the name in advance. */
function asidePath(path: string, { run_id: runId }: Transaction, index: number): string {
  return join(dirname(path), `.slipway-${runId}-${index}.old`);
}

function backupPath(stateDir: string, index: number): string {
  return join(backupDirectory(stateDir), String(index));
}

/** The file is created in the target's directory so that a new file gets that directory's SELinux label and ACLs. */
function temporaryPath(target: string, index: number): string {
  return join(dirname(target), `.slipway-${index}.tmp`);
}

/** Returns true for the name of a file that {@link prepareFiles} has written beside its target. */
export function isTemporaryName(name: string): boolean {
  return /^\.slipway-\d+\.tmp$/.test(name);
}

function syncParents({ changes, directories, adjusted }: Transaction): void {
  const parents = new Set([...changes.map(({ path }) => path), ...directories].map((path) => dirname(path)));
  for (const parent of [...parents, ...directories, ...adjusted.map(({ path }) => path)]) {
    if (lstatIfExists(parent)?.isDirectory()) syncDirectory(parent);
  }
}
