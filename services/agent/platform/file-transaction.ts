// Replaces a set of files all together or not at all. Each step can be repeated after a crash.
//
// The operations are synchronous: the agent serves no calls during an activation, and a stop signal is then
// handled between two steps and not within one.

import { createHash } from 'node:crypto';
import { existsSync, lstatSync, mkdirSync, readFileSync, renameSync, rmdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { stagedPath, stateDirectory } from '../../../shared/agent/state/layout.js';
import type { CommittedConfiguration } from '../../../shared/agent/state/node-state.js';
import { errorCode, messageOf } from '../../../shared/errors.js';
import { defaultFileMode } from '../../../shared/model/node-files.js';
import type { Transaction } from './journal.js';
import { missingDirectories } from './paths.js';
import { createFile, duplicateFile, setDirectoryMode, syncDirectory, withPinnedParent } from './safe-fs.js';
import type { WritePolicy } from './write-policy.js';

const directoryMode = 0o755;

/**
 * Lists the changes that install a configuration. Changes nothing.
 *
 * @param created the files that earlier configurations created; those that this one lacks are removed
 * @throws Error if a target may no longer be written
 */
export function planTransaction(
  { runId, files }: CommittedConfiguration,
  created: readonly string[],
  policy: WritePolicy,
): Transaction {
  const statOf = (path: string) => lstatSync(path, { throwIfNoEntry: false });
  const paths = new Set(files.map(({ path }) => path));
  const writes = [...paths].map((path) => {
    if (policy.resolve(path) !== path || statOf(path)?.isFile() === false) {
      throw new Error(`${path} is no longer a regular file`);
    }
    return { path, action: statOf(path) === undefined ? 'CREATE' : 'REPLACE' } as const;
  });
  const removals = created
    .filter((path) => !paths.has(path) && policy.allows(path) && statOf(path)?.isFile())
    .map((path) => ({ path, action: 'REMOVE' }) as const);
  return {
    run_id: runId,
    phase: 'PREPARING',
    changes: [...writes, ...removals],
    directories: [...new Set(writes.flatMap(({ path }) => missingDirectories(dirname(path))))],
  };
}

/** Backs up the old files and writes each new one beside its target. This is the step that needs disk space. */
export function prepareFiles(
  transaction: Transaction,
  configuration: CommittedConfiguration,
  stateDir: string,
): void {
  for (const directory of transaction.directories) {
    withPinnedParent(directory, (pinned) => {
      mkdirSync(pinned, { recursive: true, mode: directoryMode });
      setDirectoryMode(pinned, directoryMode);
    });
  }
  mkdirSync(backupDirectory(stateDir), { recursive: true, mode: 0o700 });
  for (const [index, { path, action }] of transaction.changes.entries()) {
    if (action !== 'CREATE')
      withPinnedParent(path, (pinned) => duplicateFile(pinned, backupPath(stateDir, index)));
  }
  syncDirectory(backupDirectory(stateDir));
  syncDirectory(stateDirectory(stateDir));
  for (const [index, { path, sha256, mode = defaultFileMode, uid, gid }] of configuration.files.entries()) {
    const content = readFileSync(stagedPath(stateDir, configuration.staging, index));
    if (createHash('sha256').update(content).digest('hex') !== sha256) {
      throw new Error(`the staged copy of ${path} is damaged`);
    }
    withPinnedParent(temporaryPath(path, index), (temporary) => {
      rmSync(temporary, { force: true });
      createFile(temporary, content, { mode, uid, gid });
    });
  }
  syncParents(transaction);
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

/**
 * Restores the files as they were before the transaction. A file that cannot be restored does not stop the
 * others, because the node must still return to provisioning mode.
 *
 * @returns a description of each file that could not be restored
 */
export function restoreFiles(transaction: Transaction, stateDir: string): string[] {
  const problems: string[] = [];
  const attempt = (path: string, action: (pinned: string) => void, ignored: readonly string[]) => {
    try {
      withPinnedParent(path, action);
    } catch (error) {
      if (!ignored.includes(errorCode(error) ?? '')) problems.push(`${path}: ${messageOf(error)}`);
    }
  };
  const remove = (pinned: string) => rmSync(pinned, { force: true });
  const changes = [...transaction.changes.entries()];
  const targetsChanged = transaction.phase !== 'PREPARING';

  // Removals come first, because they free the space that restoring may need.
  for (const [index, { path, action }] of changes) {
    attempt(temporaryPath(path, index), remove, ['ENOENT']);
    if (targetsChanged && action === 'CREATE') attempt(path, remove, ['ENOENT']);
  }
  for (const [index, { path, action }] of changes) {
    if (!targetsChanged || action === 'CREATE') continue;
    attempt(
      path,
      (target) => restoreFile(backupPath(stateDir, index), target, temporaryPath(target, index)),
      [],
    );
  }
  // A directory that a hook has put other files into stays.
  for (const directory of transaction.directories.toReversed())
    attempt(directory, rmdirSync, ['ENOENT', 'ENOTEMPTY']);
  try {
    syncParents(transaction);
  } catch (error) {
    problems.push(messageOf(error));
  }
  return problems;
}

/** Returns the directory with the previous versions of the files. It is only needed during a transaction. */
export function backupDirectory(stateDir: string): string {
  return join(stateDirectory(stateDir), 'backup');
}

function restoreFile(backup: string, target: string, temporary: string): void {
  try {
    duplicateFile(backup, temporary);
    renameSync(temporary, target);
  } finally {
    // rename leaves both names if they are links to the same file.
    rmSync(temporary, { force: true });
  }
}

function backupPath(stateDir: string, index: number): string {
  return join(backupDirectory(stateDir), String(index));
}

/** The file is created in the target's directory so that it gets that directory's SELinux label and ACLs. */
function temporaryPath(target: string, index: number): string {
  return join(dirname(target), `.slipway-${index}.tmp`);
}

function syncParents({ changes, directories }: Transaction): void {
  const parents = new Set([...changes.map(({ path }) => path), ...directories].map((path) => dirname(path)));
  for (const parent of parents) {
    if (lstatSync(parent, { throwIfNoEntry: false })?.isDirectory()) syncDirectory(parent);
  }
}
