// Reads a profile set from a git revision, without using the work tree or the index.

import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { ProfileFiles, readBounded } from '../../../services/provisioner/offline/profiles.js';
import { errorCode, messageOf } from '../../../shared/errors.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { quote } from '../../../shared/text.js';
import { UsageError } from '../../command-error.js';
import type { Terminal } from '../../terminal.js';

const timeout = 30_000;
/** Room for git's output around a file's content. */
const headerBytes = 8_192;

/**
 * Returns the files of the set at `file` as they are in a revision of the repository that contains it.
 *
 * @throws UsageError if git, the repository or the revision is missing
 */
export function filesAtRevision(revision: string, file: string, terminal: Terminal): ProfileFiles {
  const cwd = realpathSync(dirname(file));
  // Git hooks set these, and git would then take `cwd` for the top of the repository.
  const env = { ...terminal.env, GIT_DIR: undefined, GIT_WORK_TREE: undefined };
  const git = (args: readonly string[], input = '', limit = 0) => {
    const { error, status, stdout, stderr } = spawnSync('git', args, {
      cwd,
      env,
      input,
      timeout,
      maxBuffer: limit + headerBytes,
    });
    if (errorCode(error) === 'ENOENT') throw new Error('git is not installed, or is not on the PATH');
    if (errorCode(error) === 'ENOBUFS') throw new Error(`it exceeds the limit of ${limit} bytes`);
    if (status !== 0) throw error ?? new Error(`git failed in ${cwd}: ${stderr.toString().trim()}`);
    return stdout;
  };
  // Names go to standard input, so that git never reads one as an option.
  const lookUp = (name: string, mode: '--batch' | '--batch-check', limit?: number) => {
    if (/[\r\n\0]/.test(name)) throw new Error('the name contains a control character');
    const output = git(['cat-file', mode, '--follow-symlinks'], `${name}\n`, limit);
    const end = output.indexOf('\n');
    const [, id, type] = /^([0-9a-f]+) (\w+) \d+$/.exec(output.toString('utf8', 0, end)) ?? [];
    return { id, type, content: output.subarray(end + 1, -1) };
  };
  try {
    const top = git(['rev-parse', '--show-toplevel']).toString().slice(0, -1);
    const { id, type } = lookUp(revision, '--batch-check');
    if (id === undefined || type === 'blob') throw new Error(`${top} has no such revision`);
    return new ProfileFiles(join(cwd, basename(file)), async (path, limit) => {
      const name = relative(top, path);
      if (name.startsWith('../')) {
        terminal.err(`warning: ${printable(path)} is outside the repository, so it is read from disk\n`);
        return await readBounded(path, limit);
      }
      const { type, content } = lookUp(`${id}:${name}`, '--batch', limit);
      if (type !== 'blob') throw new Error(`revision ${revision} has no file ${name}`);
      if (content.length > limit) throw new Error(`it exceeds the limit of ${limit} bytes`);
      return content;
    });
  } catch (cause) {
    const message = `${quote(revision)} is not a file, and cannot be read as a git revision`;
    throw new UsageError(`${message}: ${messageOf(cause)}`, { cause });
  }
}
