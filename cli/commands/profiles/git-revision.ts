// Reads a profile set from a git revision, without changing the work tree or the index.

import { createHash } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import {
  type DirectoryLister,
  type FileReader,
  listOnDisk,
  ProfileFiles,
  readBounded,
} from '../../../services/provisioner/offline/profiles.ts';
import { messageOf } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { quote } from '../../../shared/text.ts';
import { UsageError } from '../../command-error.ts';
import { lfsDigestOf } from '../../site/git/lfs.ts';
import { Git } from '../../site/git/run.ts';
import type { Terminal } from '../../terminal.ts';

interface GitObject {
  /** Undefined if there is no such object. */
  readonly id: string | undefined;
  readonly type: string | undefined;
  readonly content: Buffer;
}

/** Room for git's output around a file's content. */
const headerBytes = 8_192;

/**
 * Returns the files of the set at `file` as they are in a revision of the repository that contains it.
 *
 * @throws UsageError if git, the repository or the revision is missing
 */
export function filesAtRevision(revision: string, file: string, terminal: Terminal): ProfileFiles {
  const cwd = realpathSync(dirname(file));
  try {
    const top = new Git(cwd, terminal.env).run(['rev-parse', '--show-toplevel']).toString().slice(0, -1);
    const git = new Git(top, terminal.env);
    const { id, type } = lookUp(git, revision, '--batch-check');
    if (id === undefined || type === 'blob') throw new Error(`${top} has no such revision`);
    const list: DirectoryLister = async (path, scope) => {
      const name = relative(top, path);
      return name.startsWith('../') ? await listOnDisk(path, scope) : listTree(git, id, name);
    };
    const read: FileReader = async (path, limit) => {
      const name = relative(top, path);
      if (name.startsWith('../')) {
        terminal.err(`warning: ${printable(path)} is outside the repository, so it is read from disk\n`);
        return await readBounded(path, limit);
      }
      const content = readBlob(git, id, name, limit);
      if (content === undefined) throw new Error(`revision ${revision} has no file ${name}`);
      if (content.length > limit) throw new Error(`it exceeds the limit of ${limit} bytes`);
      return (await unchangedLfsFile(content, path, limit)) ?? content;
    };
    return new ProfileFiles(join(cwd, basename(file)), read, undefined, list);
  } catch (cause) {
    const message = `${quote(revision)} is not a file, and cannot be read as a git revision`;
    throw new UsageError(`${message}: ${messageOf(cause)}`, { cause });
  }
}

/** Names go to standard input, so that git never reads one as an option. */
function lookUp(git: Git, name: string, mode: '--batch' | '--batch-check', limit = 0): GitObject {
  if (/[\r\n\0]/.test(name)) throw new Error('the name contains a control character');
  const options = { input: `${name}\n`, maxBytes: limit + headerBytes };
  const output = git.run(['cat-file', mode, '--follow-symlinks'], options);
  const end = output.indexOf('\n');
  const [, id, type] = /^([0-9a-f]+) (\w+) \d+$/.exec(output.toString('utf8', 0, end)) ?? [];
  return { id, type, content: output.subarray(end + 1, -1) };
}

function readBlob(git: Git, revision: string, name: string, limit: number): Buffer | undefined {
  const { type, content } = lookUp(git, `${revision}:${name}`, '--batch', limit);
  if (type === 'blob') return content;
  const inner = enterSubmodule(git, revision, name);
  return inner && readBlob(inner.git, inner.commit, inner.name, limit);
}

/** Returns the names in a directory, or undefined if the revision has no such directory. */
function listTree(git: Git, revision: string, name: string): string[] | undefined {
  // The reader reports such a name without quoting it, because it may be content.
  if (/[\r\n\0]/.test(name)) return undefined;
  const { id, type } = lookUp(git, `${revision}:${name}`, '--batch-check');
  if (type === 'blob') return undefined;
  if (type === 'tree' && id !== undefined) return git.list(['ls-tree', '-z', '--name-only', id]);
  const inner = enterSubmodule(git, revision, `${name}/`);
  return inner && listTree(inner.git, inner.commit, inner.name.replace(/\/$/, ''));
}

/** Finds the submodule that has a path, and the commit that the revision records for it. */
function enterSubmodule(
  git: Git,
  revision: string,
  name: string,
): { git: Git; commit: string; name: string } | undefined {
  for (const { index } of name.matchAll(/\//g)) {
    const root = name.slice(0, index);
    const [entry = ''] = git.listFor(['ls-tree', '-z', revision], [root]);
    const commit = /^160000 commit (\w+)\t/.exec(entry)?.[1];
    if (commit === undefined) continue;
    const inner = git.at(join(git.directory, root));
    if (!existsSync(join(inner.directory, '.git')) || inner.findCommit(commit) === undefined)
      throw new Error(`the submodule ${root} lacks the commit ${commit}; check it out with its history`);
    return { git: inner, commit, name: name.slice(index + 1) };
  }
  return undefined;
}

/** Returns the file on disk if `stored` is its LFS pointer, so that it does not count as changed. */
async function unchangedLfsFile(stored: Buffer, path: string, limit: number): Promise<Buffer | undefined> {
  const digest = lfsDigestOf(stored);
  if (digest === undefined) return undefined;
  const content = await readBounded(path, limit).catch(() => undefined);
  return content && createHash('sha256').update(content).digest('hex') === digest ? content : undefined;
}
