// Defines the files that a helper can deliver to a node, and the rules that the provisioner and agents
// both apply to them.

import { posix } from 'node:path';

/** A regular file to install on a node. */
export interface NodeFile {
  /** Absolute, or relative to the agent's configuration directory. */
  readonly path: string;
  readonly content: Buffer;
  /** Permission bits. Undefined keeps the mode of an existing file; a new file gets 0644. */
  readonly mode: number | undefined;
  /** User name or decimal ID. Empty keeps the owner of an existing file. */
  readonly owner: string;
  /** Group name or decimal ID. Empty keeps the group of an existing file. */
  readonly group: string;
}

/** A broken rule. The description never contains file content. */
export interface FileViolation {
  /** `files`, or one field of one file such as `files[2].path`. */
  readonly field: string;
  readonly description: string;
}

export const defaultFileMode = 0o644;
export const maxFiles = 1_000;
export const maxFilesBytes = 16 * 2 ** 20;

const maxPathBytes = 1_024;
const maxNameBytes = 255;
const accountPattern = /^[\p{L}\p{N}_][\p{L}\p{N}_.@$\\ -]{0,63}$/u;

/**
 * Checks the rules that do not depend on the node: limits, path syntax, modes and account names.
 *
 * @returns an empty list if the files are valid
 */
export function checkNodeFiles(files: readonly NodeFile[]): FileViolation[] {
  if (files.length > maxFiles) {
    return [{ field: 'files', description: `has ${files.length} files; the limit is ${maxFiles}` }];
  }
  const bytes = files.reduce((sum, { content }) => sum + content.length, 0);
  if (bytes > maxFilesBytes) {
    return [{ field: 'files', description: `has ${bytes} bytes of content; the limit is 16 MiB` }];
  }
  const violations = files.flatMap(checkFile);
  if (violations.length > 0) return violations;
  const conflict = findPathConflict(files.map(({ path }) => posix.normalize(path)));
  return conflict === undefined ? [] : [{ field: 'files', description: conflict }];
}

/**
 * Finds a path that occurs twice, or that is both a file and the parent of another file.
 *
 * @param paths normalised paths
 * @returns a description of the first conflict, or undefined if there is none
 */
export function findPathConflict(paths: readonly string[]): string | undefined {
  const seen = new Set<string>();
  for (const path of paths) {
    if (seen.has(path)) return `${path} would be written twice`;
    seen.add(path);
  }
  for (const path of paths) {
    for (let end = path.indexOf('/', 1); end !== -1; end = path.indexOf('/', end + 1)) {
      const parent = path.slice(0, end);
      if (seen.has(parent)) return `${parent} would be both a file and the directory of ${path}`;
    }
  }
  return undefined;
}

function checkFile({ path, mode, owner, group }: NodeFile, index: number): FileViolation[] {
  const problems = {
    path: findPathProblem(path),
    mode: mode !== undefined && mode > 0o7777 ? 'must be between 0000 and 7777' : undefined,
    owner: findAccountProblem(owner),
    group: findAccountProblem(group),
  };
  return Object.entries(problems).flatMap(([name, description]) =>
    description === undefined ? [] : [{ field: `files[${index}].${name}`, description }],
  );
}

function findPathProblem(path: string): string | undefined {
  if (path === '') return 'is required';
  if (/\p{Cc}/u.test(path)) return 'must not contain control characters';
  if (Buffer.byteLength(path) > maxPathBytes) return `is longer than ${maxPathBytes} bytes`;
  const names = path.split('/');
  if (names.includes('..')) return `${path} must not contain ".."`;
  if (names[0] === '~') return `${path} starts with "~", which is not expanded; use an absolute path`;
  if (names.at(-1) === '' || names.at(-1) === '.') return `${path} names a directory, not a file`;
  if (names.some((name) => Buffer.byteLength(name) > maxNameBytes)) {
    return `has a component that is longer than ${maxNameBytes} bytes`;
  }
  return undefined;
}

function findAccountProblem(account: string): string | undefined {
  if (account === '' || accountPattern.test(account)) return undefined;
  return 'must be one name or decimal ID of at most 64 characters';
}
