// Reads the files of a revision, refuses those that git ignores or has left unfinished, and finds their commit.

import { join, relative } from 'node:path';
import { ConfigError } from '../../../shared/config-error.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { type Checkout, type RequestedFile, readCheckout } from '../checkout.ts';
import { hasConflictMarkers } from './conflict-markers.ts';
import { lfsDigestOf } from './lfs.ts';
import { followLinks } from './links.ts';
import { Git, GitError, repositoryAround } from './run.ts';
import { type Finding, inspectWorkTree, type WorkFile } from './work-tree.ts';

export interface CheckedCheckout extends Checkout {
  /** HEAD's hash, with `-dirty` if a file differs from it or is not tracked. Empty outside a repository, and before its first commit. */
  readonly commit: string;
  /** True if a warning means that the files can be older than the site's, whatever the commit is. */
  readonly mayBeStale: boolean;
  /** They can contain control characters. */
  readonly warnings: readonly string[];
}

interface GitState {
  readonly head: string | undefined;
  readonly findings: readonly Finding[];
  /** Why git cannot read the repository, and what to do. */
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
      if (error instanceof ConfigError && requested[0]?.content)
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
  const unfinished = files.flatMap((file): Finding[] => {
    const message = contentProblem(file);
    return message === undefined ? [] : [{ path: join(directory, file.path), level: 'REFUSAL', message }];
  });
  const refusals = linesOf([...findings, ...unfinished], 'REFUSAL', directory);
  if (failure !== undefined) refusals.unshift(failure);
  if (refusals.length > 0) {
    const problems = refusals.map((line) => ({ path: '', message: printable(line) }));
    throw new ConfigError(`the checkout ${printable(directory)}`, problems);
  }
  const stale = linesOf(findings, 'STALE', directory);
  const suffix = findings.some(({ level }) => level === 'DIRTY') ? '-dirty' : '';
  return {
    commit: head === undefined ? '' : head + suffix,
    mayBeStale: stale.length > 0,
    warnings: [...stale, ...linesOf(findings, 'WARNING', directory)],
  };
}

function workFilesOf({ directory, name: path, kind, ...rest }: RequestedFile): WorkFile[] {
  if (kind !== 'directory')
    return followLinks(directory, { ...rest, path, kind: kind === 'source' ? 'SOURCE' : 'TEXT' });
  return followLinks(directory, { ...rest, path, kind: 'DIRECTORY' }).map((file) =>
    file.kind === 'DIRECTORY' ? { ...file, path: `${file.path}/` } : file,
  );
}

function readGitState(git: Git, files: readonly WorkFile[]): GitState {
  const none = { head: undefined, findings: [] };
  const top = repositoryAround(git.directory, git.env);
  if (top === undefined) return none;
  try {
    const head = git.findHead();
    return { head, findings: inspectWorkTree(git, head, files) };
  } catch (error) {
    if (!(error instanceof GitError)) throw error;
    return { ...none, failure: describeFailure(top, error, git.env) };
  }
}

function describeFailure(top: string, { message }: GitError, env: NodeJS.ProcessEnv): string {
  const problem = `cannot check the files against the repository ${top}. Make "git status" work there for this user without a warning, or use a new clone`;
  const mounts = env._SLIPWAY_MOUNTS?.replaceAll(':', ', ');
  const inContainer =
    mounts === undefined
      ? ''
      : `. The slipway script's container sees only ${mounts}, so the clone, and the main one of a linked work tree, must be there`;
  return `${problem}${inContainer}. The cause: ${message}`;
}

/** Finds the problems that an archive of a repository has too. */
function contentProblem({ content, allowsConflictMarkers }: WorkFile): string | undefined {
  if (content === undefined) return undefined;
  if (lfsDigestOf(content) !== undefined)
    return 'is a Git LFS pointer instead of its content; install git-lfs, and run "git lfs install --local" and "git lfs pull" in its repository';
  if (content.toString('latin1', 0, gitCryptHeader.length) === gitCryptHeader)
    return 'is still encrypted by git-crypt; run "git-crypt unlock"';
  if (!allowsConflictMarkers && hasConflictMarkers(content))
    return 'has the markers of a merge conflict; resolve it. If a file for the nodes needs such lines, give its entry "allow_conflict_markers: true"';
  return undefined;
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
