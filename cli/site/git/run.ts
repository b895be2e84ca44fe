// Runs git in a directory, without a prompt and without the network.

import { spawnSync } from 'node:child_process';
import { lstatSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { errorCode, ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { clip } from '../../../shared/text.ts';

/** One call of git by a command such as `profiles diff`. @limit profiles The command fails. */
const timeoutMs = 60_000;
const maxOutputBytes = 256 * 2 ** 20;
/** With paths of 1,024 bytes, this stays below the kernel's limit for arguments. */
const pathsPerCall = 100;

const variables = {
  // Git hooks set these, and they would then also apply in a subdirectory or a submodule.
  GIT_DIR: undefined,
  GIT_WORK_TREE: undefined,
  GIT_INDEX_FILE: undefined,
  GIT_DISCOVERY_ACROSS_FILESYSTEM: '1',
  GIT_LITERAL_PATHSPECS: '1',
  GIT_TERMINAL_PROMPT: '0',
  LC_ALL: 'C',
};

/** Git is missing, or has failed. The message can contain control characters. */
export class GitError extends Error {
  override readonly name = 'GitError';
  readonly reason = 'GIT_FAILED';
}

/** Returns true if the directory has .git, in whatever state. */
export function hasRepository(directory: string): boolean {
  return ignoreErrors(() => lstatSync(join(directory, '.git'))) !== undefined;
}

/** Returns the top of the work tree around a real path. It needs no git, which takes a damaged repository for none. */
export function repositoryAround(path: string, env: NodeJS.ProcessEnv): string | undefined {
  if (hasRepository(path)) return path;
  const parent = dirname(path);
  const ceilings = env.GIT_CEILING_DIRECTORIES?.split(':') ?? [];
  const isCeiling = ceilings.some((each) => each.startsWith('/') && resolve(each) === parent);
  return parent === path || isCeiling ? undefined : repositoryAround(parent, env);
}

export interface RunOptions {
  readonly input?: string;
  readonly maxBytes?: number;
  readonly env?: NodeJS.ProcessEnv;
  readonly failsOnWarning?: boolean;
}

/** Methods throw a GitError. */
export class Git {
  readonly directory: string;
  readonly env: NodeJS.ProcessEnv;

  constructor(directory: string, env: NodeJS.ProcessEnv) {
    this.directory = directory;
    this.env = env;
  }

  /** Returns the runner for another directory, such as that of a submodule. */
  at(directory: string): Git {
    return new Git(directory, this.env);
  }

  /** Returns the standard output. */
  run(args: readonly string[], options: RunOptions = {}): Buffer {
    const { status, stdout, stderr } = this.#spawn(args, options);
    if (status !== 0 || (options.failsOnWarning && stderr.length > 0)) throw this.#failure(stderr);
    return stdout;
  }

  /** Returns the trimmed output of a command that exits with 1 to answer "no", or undefined in that case. */
  query(...args: string[]): string | undefined {
    // A partial clone would ask its remote for a commit that it lacks.
    const { status, stdout, stderr } = this.#spawn(args, { env: { GIT_NO_LAZY_FETCH: '1' } });
    if (status === 1) return undefined;
    if (status !== 0) throw this.#failure(stderr);
    return stdout.toString().trim();
  }

  /** Returns the full hash of a commit, or undefined if the repository does not have it. @param name HEAD or a hash */
  findCommit(name: string): string | undefined {
    return this.query('rev-parse', '--quiet', '--verify', `${name}^{commit}`);
  }

  /** Returns HEAD's hash, or undefined before the first commit. Fails if the repository is damaged. */
  findHead(): string | undefined {
    const top = this.run(['rev-parse', '--show-toplevel']).toString().slice(0, -1);
    // Git skips a damaged repository, and uses the one around it.
    const nearest = repositoryAround(this.directory, this.env);
    if (top !== nearest) throw new GitError(`${nearest}/.git is damaged, or belongs to another directory`);
    const head = this.findCommit('HEAD');
    if (head !== undefined) return head;
    const isUnborn = this.query('rev-parse', '--quiet', '--verify', 'HEAD') === undefined;
    if (isUnborn && this.query('symbolic-ref', '--quiet', 'HEAD') !== undefined) return undefined;
    throw new GitError(`the repository ${top} lacks the commit that HEAD names`);
  }

  /** Returns the items of an output in which each ends with `terminator`. */
  list(args: readonly string[], terminator = '\0', options: RunOptions = {}): string[] {
    return this.run(args, options).toString().split(terminator).slice(0, -1);
  }

  /** Lists the index. In a hook of this repository, that is the temporary index of the commit in progress. */
  listIndex(flags: readonly string[]): string[] {
    const file = this.env.GIT_INDEX_FILE;
    const isOwn = file !== undefined && dirname(file) === this.query('rev-parse', '--absolute-git-dir');
    return this.list(['ls-files', ...flags], '\0', isOwn ? { env: { GIT_INDEX_FILE: file } } : {});
  }

  /** Like {@link list}, for any number of paths. It runs nothing if there are none. */
  listFor(
    args: readonly string[],
    paths: readonly string[],
    terminator?: string,
    options?: RunOptions,
  ): string[] {
    const items: string[] = [];
    for (let first = 0; first < paths.length; first += pathsPerCall)
      items.push(
        ...this.list([...args, '--', ...paths.slice(first, first + pathsPerCall)], terminator, options),
      );
    return items;
  }

  #spawn(args: readonly string[], { input = '', maxBytes = maxOutputBytes, env }: RunOptions) {
    const result = spawnSync('git', args, {
      cwd: this.directory,
      env: { ...this.env, ...variables, ...env },
      input,
      timeout: timeoutMs,
      maxBuffer: maxBytes,
    });
    const code = errorCode(result.error);
    if (code === 'ENOENT') throw new GitError('git is not installed, or is not on the PATH');
    if (code === 'ENOBUFS') throw new GitError(`git's output exceeds the limit of ${maxBytes} bytes`);
    if (code === 'ETIMEDOUT') throw new GitError(`git ${args[0]} took longer than ${timeoutMs / 1000} s`);
    // Git can fail before it reads its input.
    if (result.error && code !== 'EPIPE') throw new GitError(`cannot run git: ${messageOf(result.error)}`);
    return result;
  }

  #failure(stderr: Buffer): GitError {
    const text = clip(
      stderr
        .toString()
        .trim()
        .replaceAll(/\s*\n\s*/g, ' '),
      2_000,
    );
    return new GitError(`git failed in ${this.directory}: ${text}`);
  }
}
