// Compares the replies that two profile sets give one node.

import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { posix } from 'node:path';
import { formatPatch, OMIT_HEADERS, structuredPatch } from 'diff';
import { LRUCache } from 'lru-cache';
import {
  type Evaluation,
  evaluateProfiles,
  ProfileError,
  type ProfileInput,
  type ProfileSet,
  RenderError,
} from '../../../services/provisioner/offline/profiles.ts';
import { isMap } from '../../../shared/json.ts';
import type { NodeDirectory } from '../../../shared/model/node-files.ts';
import { count } from '../../../shared/text.ts';

/** The decision of one profile set for a node. */
export interface Verdict {
  readonly result: 'CONFIGURED' | 'REFUSED' | 'DEFERRED' | 'SHUTDOWN' | 'FAILED' | 'NO_PROFILE';
  readonly profile: string;
  readonly message: string;
}

/** The differences between a node's old and new replies. */
export interface NodeChange {
  readonly old: Verdict;
  readonly new: Verdict;
  /** A diff of everything but files and directories, or empty. */
  readonly settings: string;
  readonly files: readonly FileChange[];
}

interface FileChange {
  /** A directory's path ends with a slash. */
  readonly path: string;
  readonly change: 'ADDED' | 'REMOVED' | 'CHANGED';
  /** The changed attributes, followed by the hunks. */
  readonly diff: string;
}

/** A file, or a directory if it has no content. */
type Entry = NodeDirectory & { readonly content?: Buffer };

/** The fields of a reply, apart from its files and directories. */
type Settings = Readonly<Record<string, unknown>>;

interface Rendering {
  readonly verdict: Verdict;
  readonly settings: Settings;
  /** By normalised path. */
  readonly entries: ReadonlyMap<string, Entry>;
}

/** A file that `profiles diff` compares. @limit profiles Only its size and hash are shown. */
const maxTextBytes = 2 ** 20;
/** The time that `profiles diff` takes to compare one file. @limit profiles Only its size and hash are shown. */
const maxDiffMs = 2_000;
const empty: Buffer = Buffer.alloc(0);
/** Caches diffs by the sizes and hashes of both sides, because many nodes have identical files. */
const diffCache = new LRUCache<string, string>({
  max: 1_000,
  maxSize: 2 ** 24,
  sizeCalculation: (text) => text.length,
});

/** Renders both sets for a node and compares the replies. A failing template gives the verdict FAILED. */
export function compareNode(oldSet: ProfileSet, newSet: ProfileSet, input: ProfileInput): NodeChange {
  const before = render(oldSet, input);
  const after = render(newSet, input);
  const verdicts = { old: before.verdict, new: after.verdict };
  // The profiles send such a node nothing, so its files must not appear as removed.
  if (after.verdict.result !== 'CONFIGURED') return { ...verdicts, settings: '', files: [] };

  const paths = [...new Set([...before.entries.keys(), ...after.entries.keys()])].sort();
  const files = paths
    .map((path) => compareFile(path, before.entries.get(path), after.entries.get(path)))
    .filter((change) => change !== undefined);
  return { ...verdicts, settings: diffSettings(before.settings, after.settings), files };
}

function render(set: ProfileSet, input: ProfileInput): Rendering {
  try {
    const evaluation = evaluateProfiles(set, input);
    if (evaluation === undefined) return withoutConfiguration('NO_PROFILE');
    return renderingOf(evaluation);
  } catch (error) {
    if (!(error instanceof ProfileError)) throw error;
    const profile = error instanceof RenderError ? error.profile : '';
    return withoutConfiguration('FAILED', profile, error.message);
  }
}

function renderingOf({ reply, text }: Evaluation): Rendering {
  const profile = reply.profile.name;
  const { files: _files, directories: _directories, ...settings } = JSON.parse(text) as Settings;
  const reason = settings.retry_after ? `${reply.msg} (retry after ${settings.retry_after})` : reply.msg;
  if (reply.refuse) return withoutConfiguration('REFUSED', profile, reason);
  if (reply.defer) return withoutConfiguration('DEFERRED', profile, reason);
  if (reply.shutdown) return withoutConfiguration('SHUTDOWN', profile, reason);

  const entries = new Map<string, Entry>();
  for (const file of reply.files) entries.set(posix.normalize(file.path), file);
  for (const directory of reply.directories) entries.set(posix.join(directory.path, '/'), directory);
  return { verdict: { result: 'CONFIGURED', profile, message: '' }, settings, entries };
}

function withoutConfiguration(result: Verdict['result'], profile = '', message = ''): Rendering {
  return { verdict: { result, profile, message }, settings: {}, entries: new Map() };
}

/** The diff shows that the private key has changed, but never the key itself. */
function diffSettings(before: Settings, after: Settings): string {
  const oldPlaceholder = '(not shown)';
  const newPlaceholder = after.key === before.key ? oldPlaceholder : '(new, not shown)';
  return diffContent(formatSettings(before, oldPlaceholder), formatSettings(after, newPlaceholder));
}

function formatSettings(settings: Settings, keyPlaceholder: string): Buffer {
  const redacted = settings.key ? { ...settings, key: keyPlaceholder } : settings;
  return Buffer.from(settingLines(redacted, []).join(''));
}

/** Every line starts with its setting's name, so that a changed line is clear without its context. */
function settingLines(value: unknown, path: readonly string[]): string[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value)) {
    return value.flatMap((item) => {
      const itemPath = isMap(item) ? [...path, certificateName(item)] : path;
      return settingLines(item, itemPath);
    });
  }
  if (typeof value !== 'object') {
    const lines = String(value).split('\n');
    return lines.map((line) => `${path.join('.')}: ${line}\n`);
  }
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  // An empty map can request something, as in `ssh_host_certificate: {}`.
  const isEmptyNestedMap = entries.length === 0 && path.length > 1;
  if (isEmptyNestedMap) return settingLines('{}', path);
  return entries.flatMap(([key, inner]) => settingLines(inner, [...path, key]));
}

/**
 * Names a certificate by its path. Certificates are the only maps in a list. If they were named by their index,
 * removing one would seem to change all the later ones.
 */
function certificateName(certificate: Readonly<Record<string, unknown>>): string {
  const file = String(certificate.bundle ?? certificate.cert_file ?? '');
  if (posix.isAbsolute(file)) return posix.normalize(file);
  const directory = String(certificate.directory ?? '');
  return posix.join(directory, file);
}

/** Returns undefined if the entry is unchanged. At least one side must exist. */
function compareFile(
  path: string,
  before: Entry | undefined,
  after: Entry | undefined,
): FileChange | undefined {
  const diff = diffAttributes(before, after) + diffContent(before?.content, after?.content);
  if (before === undefined) return { path, change: 'ADDED', diff };
  if (after === undefined) return { path, change: 'REMOVED', diff };
  if (diff === '') return undefined;
  return { path, change: 'CHANGED', diff };
}

function diffAttributes(before: Entry | undefined, after: Entry | undefined): string {
  let diff = '';
  for (const name of ['mode', 'owner', 'group'] as const) {
    const from = formatAttribute(before?.[name]);
    const to = formatAttribute(after?.[name]);
    if (from !== to) diff += `${name} ${from} -> ${to}\n`;
  }
  return diff;
}

/** Formats a mode in octal, and an owner or a group as it is. */
function formatAttribute(value: number | string | undefined): string {
  if (typeof value === 'number') return value.toString(8).padStart(4, '0');
  return value || '(not set)';
}

/** Returns the hunks of a unified diff, or a one-line summary if the content cannot be shown. */
function diffContent(before: Buffer = empty, after: Buffer = empty): string {
  if (before.equals(after)) return '';
  const summary = `${sizeAndHash(before)} -> ${sizeAndHash(after)}`;
  if (isBinary(before) || isBinary(after)) return `binary: ${summary}\n`;
  if (Math.max(before.length, after.length) > maxTextBytes) return `too large to show: ${summary}\n`;

  const cached = diffCache.get(summary);
  if (cached !== undefined) return cached;
  const diff = diffText(before.toString(), after.toString()) ?? `too many changes to show: ${summary}\n`;
  diffCache.set(summary, diff);
  return diff;
}

/** Returns undefined if the comparison times out. */
function diffText(before: string, after: string): string | undefined {
  const patch = structuredPatch('', '', before, after, '', '', { context: 3, timeout: maxDiffMs });
  if (patch === undefined) return undefined;
  return formatPatch(patch, OMIT_HEADERS);
}

function sizeAndHash(content: Buffer): string {
  const shortHash = hash('sha256', content).slice(0, 32);
  return `${count(content.length, 'byte')} (sha256 ${shortHash})`;
}

function isBinary(content: Buffer): boolean {
  return !isUtf8(content) || content.includes(0);
}
