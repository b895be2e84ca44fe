// Compares files with git's index and with a commit, also inside submodules.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { isStrayName } from '../../../services/provisioner/offline/profiles.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { ignoredAmong } from './ignored.ts';
import { type Git, GitError, hasRepository } from './run.ts';

export interface WorkFile {
  /**
   * Relative to the directory in which git runs, and without a symbolic link among its parents. A directory's path ends with a
   * slash, or is empty.
   */
  readonly path: string;
  /** The target, for a link. Undefined if the file could not be read. */
  readonly content: Buffer | undefined;
  /** A source reaches the nodes byte for byte, whereas the loader converts the line endings of a text. */
  readonly kind: 'SOURCE' | 'TEXT' | 'LINK' | 'DIRECTORY';
  /** As in FileChecks. */
  readonly refusesIgnored?: boolean;
  readonly allowsConflictMarkers?: boolean;
}

export interface Finding {
  /** Absolute. */
  readonly path: string;
  /** STALE is a warning that the file may be older than the commit. DIRTY means that it differs from the commit, or is not in it. */
  readonly level: 'REFUSAL' | 'STALE' | 'WARNING' | 'DIRTY';
  /** Follows the path. */
  readonly message: string;
}

interface IndexEntry {
  readonly mode: string;
  readonly id: string;
  readonly isUnmerged: boolean;
  readonly isSparse: boolean;
}

type Index = ReadonlyMap<string, IndexEntry>;
/** The ID of each file's blob, and of each submodule's commit. */
type Tree = ReadonlyMap<string, string>;
type ReadFile = WorkFile & { readonly content: Buffer };

const modes = { link: '120000', submodule: '160000' };
const updateSubmodules = 'run "git submodule update --init --recursive"';
const unmerged = 'has a merge conflict; resolve it, and run "git add"';

/**
 * @param commit the commit that the files should come from, or undefined if there is none
 * @throws GitError
 */
export function inspectWorkTree(git: Git, commit: string | undefined, files: readonly WorkFile[]): Finding[] {
  const index = readIndex(git);
  const tree = readTree(git, commit);
  const own: WorkFile[] = [];
  const nested = new Map<string, WorkFile[]>();
  for (const file of files) {
    const root = nestedRootOf(git, index, file.path);
    if (root === undefined) {
      own.push(file);
      continue;
    }
    nested.getOrInsert(root, []).push({ ...file, path: file.path.slice(root.length + 1) });
  }
  const read = own.filter((file): file is ReadFile => file.content !== undefined);
  return [
    ...own.flatMap((file) => findingAt(git, file.path, 'REFUSAL', indexProblem(file, index.get(file.path)))),
    ...findAbsent(git, index, tree, own, new Set(nested.keys())),
    ...findIgnored(git, index, files),
    ...findUnfiltered(git, index, read),
    ...findConvertedSources(git, read),
    ...findDirty(git, tree, read),
    ...[...nested].flatMap(([root, inner]) =>
      inspectNested(git, root, index.get(root), tree.get(root), inner),
    ),
  ];
}

function readIndex(git: Git): Index {
  const entries = git.listIndex(['-z', '-t', '--stage']).map((line): [string, IndexEntry] => {
    const [[tag, mode = '', id = '', stage], path] = splitLine(line);
    return [path, { mode, id, isUnmerged: stage !== '0', isSparse: tag === 'S' }];
  });
  return new Map(entries);
}

function readTree(git: Git, commit: string | undefined): Tree {
  const lines = commit === undefined ? [] : git.list(['ls-tree', '-r', '-z', commit]);
  return new Map(lines.map(splitLine).map(([[, , id = ''], path]) => [path, id]));
}

function splitLine(line: string): [fields: string[], path: string] {
  const tab = line.indexOf('\t');
  return [line.slice(0, tab).split(/ +/), line.slice(tab + 1)];
}

/** Returns the outermost parent of a path that is a submodule or an untracked repository. */
function nestedRootOf(git: Git, index: Index, path: string): string | undefined {
  if (index.has(path)) return undefined;
  return parentsOf(path).find(
    (parent) => index.get(parent)?.mode === modes.submodule || hasRepository(join(git.directory, parent)),
  );
}

function parentsOf(path: string): string[] {
  return [...path.matchAll(/\//g)].map((slash) => path.slice(0, slash.index));
}

function inspectNested(
  git: Git,
  root: string,
  entry: IndexEntry | undefined,
  recorded: string | undefined,
  files: readonly WorkFile[],
): Finding[] {
  if (entry?.isUnmerged) return findingAt(git, root, 'REFUSAL', unmerged);
  const inner = git.at(join(git.directory, root));
  if (!hasRepository(inner.directory)) {
    // A copy of a checkout can have a submodule's files without its repository, which alone knows the ignored ones.
    const wanted = files.filter(({ kind }) => kind !== 'DIRECTORY');
    const isUsable = ({ content, refusesIgnored }: WorkFile) => content !== undefined && !refusesIgnored;
    if (wanted.length > 0 && wanted.every(isUsable)) return dirtyAt(git, root);
    return findingAt(git, root, 'REFUSAL', `is a submodule that is not checked out; ${updateSubmodules}`);
  }
  const head = inner.findHead();
  const findings = inspectWorkTree(inner, recorded && inner.findCommit(recorded), files);
  const differs = findings.some(({ level }) => level === 'DIRTY');
  if (!differs || entry === undefined || head === entry.id) return findings;
  const message = `is a submodule at another commit than the repository records, as after "git pull"; unless you intend that, ${updateSubmodules}`;
  return [...findings, ...findingAt(git, root, 'STALE', message)];
}

function indexProblem(
  { content, kind }: Pick<WorkFile, 'content' | 'kind'>,
  entry: IndexEntry | undefined,
): string | undefined {
  if (entry === undefined) return undefined;
  if (entry.isUnmerged) return unmerged;
  if (content === undefined && entry.isSparse)
    return 'is outside the sparse checkout; include it with "git sparse-checkout add", or run "git sparse-checkout disable"';
  if (entry.mode === modes.link && kind !== 'LINK' && content !== undefined && isBlob(content, entry.id))
    return 'is a symbolic link that git has checked out as a text file; clone again with "git clone -c core.symlinks=true"';
  return undefined;
}

/** Finds the files that git has below a listed directory, but that the work tree lacks. The nodes would lose them. */
function findAbsent(
  git: Git,
  index: Index,
  tree: Tree,
  files: readonly WorkFile[],
  nestedRoots: ReadonlySet<string>,
): Finding[] {
  const directories = new Set(files.flatMap(({ path, kind }) => (kind === 'DIRECTORY' ? path : [])));
  if (directories.size === 0) return [];
  const present = new Set([...files.map(({ path }) => path), ...nestedRoots]);
  return [...new Set([...index.keys(), ...tree.keys()])].flatMap((path) => {
    const prefixes = ['', ...parentsOf(path).map((parent) => `${parent}/`)];
    const directory = prefixes.findLast((prefix) => directories.has(prefix));
    if (directory === undefined || present.has(path)) return [];
    if (path.slice(directory.length).split('/').some(isStrayName)) return [];
    const problem = indexProblem({ content: undefined, kind: 'SOURCE' }, index.get(path));
    return [...findingAt(git, path, 'REFUSAL', problem), ...(tree.has(path) ? dirtyAt(git, path) : [])];
  });
}

/** Refuses the ignored files of a directory source, because nobody has named or reviewed them, and they may be secret. */
function findIgnored(git: Git, index: Index, files: readonly WorkFile[]): Finding[] {
  const untracked = files
    .filter(
      ({ path, content, refusesIgnored }) => refusesIgnored && content !== undefined && !index.has(path),
    )
    .map(({ path }) => ({ path, root: nestedRootOf(git, index, path) }));
  // Git does not look into another repository, but can ignore it as a whole.
  const ignored = ignoredAmong(git, [...new Set(untracked.map(({ path, root }) => root ?? path))]);
  const message =
    'is ignored by git, but is in a directory that the nodes receive; move it out of that directory, or add it to git. If the directory is build output, give its entry "allow_ignored: true"';
  return untracked
    .filter(({ path }) => ignored.has(path) || parentsOf(path).some((parent) => ignored.has(`${parent}/`)))
    .flatMap(({ path }) => findingAt(git, path, 'REFUSAL', message));
}

/** Finds the files that have the form in which git stores them, although a filter should have converted them. */
function findUnfiltered(git: Git, index: Index, files: readonly ReadFile[]): Finding[] {
  const stored = files.filter(
    ({ path, content, kind }) => kind !== 'LINK' && isStoredForm(content, index.get(path)?.id),
  );
  const input = stored.map(({ path }) => `${path}\0`).join('');
  const fields = git.run(['check-attr', '-z', '--stdin', 'filter'], { input }).toString().split('\0');
  return stored.flatMap((file, position) => {
    const filter = fields[3 * position + 2] ?? '';
    // The content shows whether a file of LFS is a pointer, also without git-lfs.
    if (['unspecified', 'unset', 'set', 'lfs'].includes(filter)) return [];
    return findingAt(
      git,
      file.path,
      'REFUSAL',
      filterProblem(git, filter, file, index.get(file.path)?.id ?? ''),
    );
  });
}

function filterProblem(
  git: Git,
  filter: string,
  { path, content }: ReadFile,
  id: string,
): string | undefined {
  const has = (key: string) => git.query('config', '--get', `filter.${filter}.${key}`) !== undefined;
  const convertsOnCheckout = has('smudge') || has('process');
  if (!convertsOnCheckout && !has('clean'))
    return `needs the git filter ${filter}, which this clone lacks; set it up and check the file out again, or run "git config ${quoteWord(`filter.${filter}.smudge`)} cat" if the file is correct as it is`;
  // Otherwise git passes the content through if the filter fails.
  const required = ['-c', `filter.${filter}.required=true`];
  try {
    const isConverted = convertsOnCheckout
      ? git.run([...required, 'cat-file', '--filters', `:./${path}`]).equals(content)
      : git.query(...required, 'hash-object', '--', path) === id;
    if (isConverted) return undefined;
  } catch (error) {
    if (!(error instanceof GitError)) throw error;
    return `needs the git filter ${filter}, which fails; repair it, and check the file out again: ${error.message}`;
  }
  return `was checked out without its git filter ${filter}; set that up, delete the file, and restore it with "git checkout"`;
}

/** The attribute `eol=crlf` has the same effect in every clone, so it is the author's choice. */
function findConvertedSources(git: Git, files: readonly ReadFile[]): Finding[] {
  const paths = files.flatMap(({ path, content, kind }) =>
    kind === 'SOURCE' && content.includes('\r\n') ? path : [],
  );
  const message =
    'has CRLF line endings here, but LF in git, and nodes receive it as it is; clone with "git clone -c core.autocrlf=false -c core.eol=lf", or give it eol=lf or eol=crlf in .gitattributes, delete it, and restore it with "git checkout"';
  return git
    .listFor(['ls-files', '-z', '--eol'], paths)
    .map(splitLine)
    .filter(([fields]) => fields[0] === 'i/lf' && fields[1] === 'w/crlf' && !fields.includes('eol=crlf'))
    .flatMap(([, path]) => [...findingAt(git, path, 'WARNING', message), ...dirtyAt(git, path)]);
}

/** Compares the content, because "git diff" skips a file that is marked as unchanged, and counts a mode. */
function findDirty(git: Git, tree: Tree, files: readonly ReadFile[]): Finding[] {
  const differing = files.filter(({ path, content }) => !isBlob(content, tree.get(path)));
  const convertible = differing.flatMap(({ path, kind }) => (kind !== 'LINK' && tree.has(path) ? path : []));
  // A file counts as changed if its filter fails, as that of LFS does without git-lfs.
  const ids = ignoreErrors(() => git.listFor(['hash-object'], convertible, '\n')) ?? [];
  const clean = new Set(convertible.filter((path, position) => ids[position] === tree.get(path)));
  return differing.filter(({ path }) => !clean.has(path)).flatMap(({ path }) => dirtyAt(git, path));
}

/** Git converts line endings even if a filter is missing. */
function isStoredForm(content: Buffer, id: string | undefined): boolean {
  if (isBlob(content, id)) return true;
  if (!content.includes('\r\n')) return false;
  return isBlob(Buffer.from(content.toString('latin1').replaceAll('\r\n', '\n'), 'latin1'), id);
}

function isBlob(content: Buffer, id: string | undefined): boolean {
  if (id === undefined) return false;
  const hash = createHash(id.length === 40 ? 'sha1' : 'sha256');
  return hash.update(`blob ${content.length}\0`).update(content).digest('hex') === id;
}

function findingAt(git: Git, path: string, level: Finding['level'], message: string | undefined): Finding[] {
  return message === undefined ? [] : [{ path: join(git.directory, path), level, message }];
}

function dirtyAt(git: Git, path: string): Finding[] {
  return findingAt(git, path, 'DIRTY', 'differs from the commit');
}
