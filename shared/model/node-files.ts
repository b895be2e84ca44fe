// Defines the files and directories that a helper can deliver to a node, and the rules that the provisioner and agents
// both apply to them.

import { posix } from 'node:path';
import { isWithin } from './file-rules.ts';
import { secretNamePattern } from './secret-name.ts';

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

/** A directory to create or adjust on a node. The defaults are those of a file, but a new directory gets 0755. */
export type NodeDirectory = Omit<NodeFile, 'content'>;

/** The parts of a configuration that contain secrets. node.proto documents the properties. */
export interface SecretUse {
  readonly paths: readonly string[];
  readonly standardFiles: boolean;
  /** Undefined if the node does not receive the values. */
  readonly values?: readonly NamedSecret[] | undefined;
}

const othersMayRead = 0o004;
const othersMayEnter = 0o001;

/** Returns the files that others cannot read, because of their own mode or that of one of the directories. */
export function privateFiles(files: readonly NodeFile[], directories: readonly NodeDirectory[]): NodeFile[] {
  const denies = (mode: number | undefined, permission: number) => ((mode ?? permission) & permission) === 0;
  const closed = directories
    .filter(({ mode }) => denies(mode, othersMayEnter))
    .map(({ path }) => posix.join(path, '.'));
  return files.filter(
    ({ path, mode }) =>
      denies(mode, othersMayRead) || closed.some((directory) => isWithin(posix.normalize(path), directory)),
  );
}

export interface NamedSecret {
  readonly name: string;
  /** A `Secret`, which is never printed. */
  readonly value: { reveal(): string };
}

/** The limits of {@link SecretUse.values}. */
const maxSecretValues = {
  /**
   * The secret values that an agent receives at once, for [masking](agent.md#hooks-and-secrets).
   * @limit agent The agent does not receive the values, so the site keeps only the summary of a failure.
   */
  count: 256,
  /**
   * The total size of the secret values that an agent receives at once, for masking.
   * @limit agent The agent does not receive the values, so the site keeps only the summary of a failure.
   */
  totalBytes: 256 * 1_024,
};

/** Returns true if the list is within the limits of `configurations` Configure calls. */
export function fitsSecretLimits(secrets: readonly NamedSecret[], configurations = 1): boolean {
  if (secrets.length > configurations * maxSecretValues.count) return false;
  if (secrets.some(({ name }) => !secretNamePattern.test(name))) return false;
  const bytes = secrets.reduce((sum, { value }) => sum + Buffer.byteLength(value.reveal()), 0);
  return bytes <= configurations * maxSecretValues.totalBytes;
}

/** A broken rule. The description never contains file content. */
export interface FileViolation {
  /** `files` or `directories`, or one field of one entry such as `files[2].path`. */
  readonly field: string;
  readonly description: string;
}

export const defaultFileMode = 0o644;
export const defaultDirectoryMode = 0o755;
/**
 * The files that one node receives, and separately its directories, and the files in one directory source.
 * @limit profiles The profiles, the helper's reply or the Configure call are rejected.
 */
export const maxFiles = 1_000;
/**
 * A source file, or all files that one node receives.
 * @limit profiles The profiles, the helper's reply or the Configure call are rejected.
 */
export const maxFilesBytes = 16 * 2 ** 20;

const maxPathBytes = 1_024;
const maxNameBytes = 255;
const accountPattern = /^[\p{L}\p{N}_][\p{L}\p{N}_.@$\\ -]{0,63}$/u;

/**
 * Checks the rules that do not depend on the node: limits, path syntax, modes and account names.
 *
 * @returns an empty list if the files are valid
 */
export function checkNodeFiles(
  files: readonly NodeFile[],
  directories: readonly NodeDirectory[] = [],
): FileViolation[] {
  for (const [field, { length }] of Object.entries({ files, directories })) {
    if (length > maxFiles)
      return [{ field, description: `has ${length} ${field}; the limit is ${maxFiles}` }];
  }
  const bytes = files.reduce((sum, { content }) => sum + content.length, 0);
  if (bytes > maxFilesBytes) {
    return [{ field: 'files', description: `has ${bytes} bytes of content; the limit is 16 MiB` }];
  }
  const violations = [
    ...files.flatMap((file, index) => checkEntry(file, 'files', index)),
    ...directories.flatMap((directory, index) => checkEntry(directory, 'directories', index)),
  ];
  if (violations.length > 0) return violations;
  const normalize = ({ path }: NodeDirectory) => posix.join(path, '.');
  const conflict = findPathConflict(files.map(normalize), directories.map(normalize));
  return conflict === undefined ? [] : [{ field: 'files', description: conflict }];
}

/**
 * Finds a path that occurs twice, or that is both a file and a directory.
 *
 * @param files normalised paths, as are `directories`
 * @returns a description of the first conflict, or undefined if there is none
 */
export function findPathConflict(
  files: readonly string[],
  directories: readonly string[] = [],
): string | undefined {
  const paths = [...files, ...directories];
  const filePaths = new Set(files);
  const seen = new Set<string>();
  for (const path of paths) {
    if (seen.has(path)) return `${path} would be written twice`;
    seen.add(path);
  }
  for (const path of paths) {
    for (let end = path.indexOf('/', 1); end !== -1; end = path.indexOf('/', end + 1)) {
      const parent = path.slice(0, end);
      if (filePaths.has(parent)) return `${parent} would be both a file and the directory of ${path}`;
    }
  }
  return undefined;
}

function checkEntry(
  { path, mode, owner, group }: NodeDirectory,
  list: 'files' | 'directories',
  index: number,
): FileViolation[] {
  const problems = {
    path: findPathProblem(path, list === 'files'),
    mode: mode !== undefined && mode > 0o7777 ? 'must be between 0000 and 7777' : undefined,
    owner: findAccountProblem(owner),
    group: findAccountProblem(group),
  };
  return Object.entries(problems).flatMap(([name, description]) =>
    description === undefined ? [] : [{ field: `${list}[${index}].${name}`, description }],
  );
}

/** Returns undefined if the path has a valid syntax. */
export function findPathProblem(path: string, isFile: boolean): string | undefined {
  if (path === '') return 'is required';
  if (/\p{Cc}/u.test(path)) return 'must not contain control characters';
  if (Buffer.byteLength(path) > maxPathBytes) return `is longer than ${maxPathBytes} bytes`;
  const names = path.split('/');
  if (names.includes('..')) return `${path} must not contain ".."`;
  if (names[0] === '~') return `${path} starts with "~", which is not expanded; use an absolute path`;
  if (isFile && (names.at(-1) === '' || names.at(-1) === '.')) return `${path} names a directory, not a file`;
  if (names.some((name) => Buffer.byteLength(name) > maxNameBytes)) {
    return `has a component that is longer than ${maxNameBytes} bytes`;
  }
  return undefined;
}

function findAccountProblem(account: string): string | undefined {
  if (account === '' || accountPattern.test(account)) return undefined;
  return 'must be one name or decimal ID of at most 64 characters';
}
