// Reads the files of a revision, refuses those that git has left unfinished, and finds their commit.

import { existsSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { ConfigError } from '../../../shared/config-error.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { type Checkout, type RequestedFile, readCheckout } from '../checkout.ts';
import { lfsDigestOf } from './lfs.ts';
import { followLinks } from './links.ts';
import { Git, GitError } from './run.ts';
import { type Finding, inspectWorkTree, type WorkFile } from './work-tree.ts';

export interface CheckedCheckout extends Checkout {
  /** HEAD's hash, with `-dirty` if a file differs from it or is not tracked. Empty if git names no commit. */
  readonly commit: string;
  /** True if a warning means that the files can be older than the site's, whatever the commit is. */
  readonly mayBeStale: boolean;
  /** They can contain control characters. */
  readonly warnings: readonly string[];
}

interface GitState {
  readonly head: string | undefined;
  readonly findings: readonly Finding[];
  /** Why git cannot read the repository, if there is one. */
  readonly failure?: string;
}

const maxListed = 20;
const gitCryptHeader = '\0GITCRYPT\0';

/**
 * Like {@link readCheckout}, and also checks the files against their repository, if they are in one.
 *
 * @throws ConfigError, UsageError
 */
export async function readCheckedCheckout(path: string, env: NodeJS.ProcessEnv): Promise<CheckedCheckout> {
  const requested: RequestedFile[] = [];
  const checkout = await readCheckout(path, { onRead: (file) => requested.push(file) }).catch(
    (error: unknown) => {
      // A conflict or a missing submodule is the cause of the error that the loader reports.
      if (error instanceof ConfigError && requested[0])
        check(new Git(requested[0].directory, env), requested);
      throw error;
    },
  );
  return { ...checkout, ...check(new Git(checkout.directory, env), requested) };
}

/** @throws ConfigError */
function check(git: Git, requested: readonly RequestedFile[]): Omit<CheckedCheckout, keyof Checkout> {
  const { directory } = git;
  const files = requested.flatMap(workFilesOf);
  const { head, findings, failure } = readGitState(git, files);
  const unfinished = files.flatMap(({ path, content }): Finding[] => {
    const finding = content && contentFinding(content, failure !== undefined);
    return finding === undefined ? [] : [{ ...finding, path: join(directory, path) }];
  });
  const refusals = linesOf([...unfinished, ...findings], 'REFUSAL', directory);
  if (refusals.length > 0) {
    const problems = refusals.map((line) => ({ path: '', message: printable(line) }));
    throw new ConfigError(`the checkout ${printable(directory)}`, problems);
  }
  if (failure !== undefined)
    return {
      commit: '',
      mayBeStale: true,
      warnings: [`cannot compare the files with their repository or find their commit: ${failure}`],
    };
  const stale = linesOf(findings, 'STALE', directory);
  const suffix = findings.some(({ level }) => level === 'DIRTY') ? '-dirty' : '';
  return {
    commit: head === undefined ? '' : head + suffix,
    mayBeStale: stale.length > 0,
    warnings: [...stale, ...linesOf([...unfinished, ...findings], 'WARNING', directory)],
  };
}

function workFilesOf({ directory, name, kind, content, foundIn }: RequestedFile): WorkFile[] {
  if (kind !== 'directory')
    return followLinks(directory, {
      path: name,
      content,
      kind: kind === 'source' ? 'SOURCE' : 'TEXT',
      foundIn,
    });
  return followLinks(directory, { path: name, content, kind: 'DIRECTORY' }).map((file) =>
    file.kind === 'DIRECTORY' ? { ...file, path: `${file.path}/` } : file,
  );
}

function readGitState(git: Git, files: readonly WorkFile[]): GitState {
  const none = { head: undefined, findings: [] };
  if (!isInRepository(git.directory)) return none;
  try {
    const head = git.findCommit('HEAD');
    return { head, findings: inspectWorkTree(git, head, files) };
  } catch (error) {
    if (!(error instanceof GitError)) throw error;
    return error.reason === 'NO_REPOSITORY' ? none : { ...none, failure: error.message };
  }
}

/** Needs no git, so that a plain directory gets no warning on a machine without it. */
export function isInRepository(directory: string): boolean {
  const parent = dirname(directory);
  return existsSync(join(directory, '.git')) || (parent !== directory && isInRepository(parent));
}

/**
 * Finds the problems that an archive of a repository has too.
 *
 * @param lacksIndex true if git cannot list the unmerged files of the repository
 */
function contentFinding(content: Buffer, lacksIndex: boolean): Omit<Finding, 'path'> | undefined {
  const refusal = (message: string) => ({ level: 'REFUSAL', message }) as const;
  if (lfsDigestOf(content) !== undefined)
    return refusal(
      'is a Git LFS pointer instead of its content; install git-lfs, and run "git lfs install --local" and "git lfs pull" in its repository',
    );
  if (content.toString('latin1', 0, gitCryptHeader.length) === gitCryptHeader)
    return refusal('is still encrypted by git-crypt; run "git-crypt unlock"');
  if (!content.includes('<<<<<<< ')) return undefined;
  const text = content.toString('latin1');
  if (![/^<{7} /m, /^={7}\r?$/m, /^>{7} /m].every((marker) => marker.test(text))) return undefined;
  // A file that git considers resolved can have such lines on purpose.
  return {
    level: lacksIndex ? 'REFUSAL' : 'WARNING',
    message: 'has the markers of a merge conflict; resolve it',
  };
}

/** Returns a line for the first finding of each path. */
function linesOf(findings: readonly Finding[], level: Finding['level'], directory: string): string[] {
  const byPath = new Map<string, string>();
  for (const { path, message } of findings.filter((each) => each.level === level))
    if (!byPath.has(path)) byPath.set(path, `${relative(directory, path)} ${message}`);
  const lines = [...byPath.values()];
  if (lines.length <= maxListed) return lines;
  return [...lines.slice(0, maxListed), `${lines.length - maxListed} more files are not listed`];
}
