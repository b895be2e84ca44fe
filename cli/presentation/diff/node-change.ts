// Compares the replies that two profile sets give one node.

import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { posix } from 'node:path';
import { formatPatch, OMIT_HEADERS, structuredPatch } from 'diff';
import { LRUCache } from 'lru-cache';
import {
  evaluateProfiles,
  ProfileError,
  type ProfileInput,
  type ProfileSet,
  RenderError,
} from '../../../services/provisioner/offline/profiles.js';
import { isMap } from '../../../shared/config/freeze.js';
import type { NodeDirectory } from '../../../shared/model/node-files.js';
import { count } from '../../../shared/text.js';

export interface Verdict {
  readonly result: 'CONFIGURED' | 'REFUSED' | 'DEFERRED' | 'SHUTDOWN' | 'FAILED' | 'NO_PROFILE';
  readonly profile: string;
  readonly message: string;
}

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

type Entry = NodeDirectory & { readonly content?: Buffer };

interface Rendering {
  readonly verdict: Verdict;
  readonly settings: Readonly<Record<string, unknown>>;
  readonly entries: ReadonlyMap<string, Entry>;
}

const maxTextBytes = 2 ** 20;
const maxDiffMs = 2_000;
const empty: Buffer = Buffer.alloc(0);
/** Many nodes have identical files. */
const diffCache = new LRUCache<string, string>({
  max: 1_000,
  maxSize: 2 ** 24,
  sizeCalculation: (text) => text.length,
});

/** Renders both sets. A template that fails is a verdict, not an error. */
export function compareNode(oldSet: ProfileSet, newSet: ProfileSet, input: ProfileInput): NodeChange {
  const [before, after] = [render(oldSet, input), render(newSet, input)];
  const verdicts = { old: before.verdict, new: after.verdict };
  // The profiles send such a node nothing, so its files must not appear as removed.
  if (after.verdict.result !== 'CONFIGURED') return { ...verdicts, settings: '', files: [] };
  const text = ({ settings }: Rendering) => {
    const key = settings.key && (settings.key === before.settings.key ? '(not shown)' : '(new, not shown)');
    return Buffer.from(settingLines({ ...settings, key }, []).join(''));
  };
  const paths = [...new Set([...before.entries.keys(), ...after.entries.keys()])].sort();
  const files = paths.flatMap((path) => compareFile(path, before.entries.get(path), after.entries.get(path)));
  return { ...verdicts, settings: diffContent(text(before), text(after)), files };
}

function render(set: ProfileSet, input: ProfileInput): Rendering {
  const only = (result: Verdict['result'], profile = '', message = ''): Rendering => ({
    verdict: { result, profile, message },
    settings: {},
    entries: new Map(),
  });
  try {
    const evaluation = evaluateProfiles(set, input);
    if (evaluation === undefined) return only('NO_PROFILE');
    const { profile, msg, refuse, defer, shutdown, files, directories } = evaluation.reply;
    const { files: _, directories: __, ...settings } = JSON.parse(evaluation.text) as Rendering['settings'];
    const reason = settings.retry_after ? `${msg} (retry after ${settings.retry_after})` : msg;
    if (refuse) return only('REFUSED', profile.name, reason);
    if (defer) return only('DEFERRED', profile.name, reason);
    if (shutdown) return only('SHUTDOWN', profile.name, reason);
    const entries = new Map<string, Entry>(files.map((file) => [posix.normalize(file.path), file]));
    for (const directory of directories) entries.set(posix.join(directory.path, '/'), directory);
    return { ...only('CONFIGURED', profile.name), settings, entries };
  } catch (error) {
    if (!(error instanceof ProfileError)) throw error;
    return only('FAILED', error instanceof RenderError ? error.profile : '', error.message);
  }
}

/** Every line starts with its setting's name, so that a changed line is clear without its context. */
function settingLines(value: unknown, path: readonly string[]): string[] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value))
    return value.flatMap((item) => settingLines(item, isMap(item) ? [...path, certificateName(item)] : path));
  if (typeof value !== 'object')
    return String(value)
      .split('\n')
      .map((line) => `${path.join('.')}: ${line}\n`);
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  // An empty map can request something, as in `ssh_host_certificate: {}`.
  if (entries.length === 0 && path.length > 1) return settingLines('{}', path);
  return entries.flatMap(([key, inner]) => settingLines(inner, [...path, key]));
}

/** Certificates are the only maps in a list. With an index, removing one would seem to change all the later ones. */
function certificateName({ directory, bundle, cert_file: file }: Readonly<Record<string, unknown>>): string {
  const name = String(bundle ?? file ?? '');
  return posix.join(posix.isAbsolute(name) ? '' : String(directory ?? ''), name);
}

function compareFile(path: string, before: Entry | undefined, after: Entry | undefined): FileChange[] {
  const show = (value: number | string | undefined) =>
    typeof value === 'number' ? value.toString(8).padStart(4, '0') : value || '(not set)';
  const attributes = (['mode', 'owner', 'group'] as const).map((name) => {
    const [from, to] = [show(before?.[name]), show(after?.[name])];
    return from === to ? '' : `${name} ${from} -> ${to}\n`;
  });
  const diff = attributes.join('') + diffContent(before?.content, after?.content);
  if (before && after) return diff === '' ? [] : [{ path, change: 'CHANGED', diff }];
  return [{ path, change: after ? 'ADDED' : 'REMOVED', diff }];
}

function diffContent(before = empty, after = empty): string {
  if (before.equals(after)) return '';
  const both = [before, after];
  const summary = both
    .map((bytes) => `${count(bytes.length, 'byte')} (sha256 ${hash('sha256', bytes).slice(0, 32)})`)
    .join(' -> ');
  if (both.some((bytes) => !isUtf8(bytes) || bytes.includes(0))) return `binary: ${summary}\n`;
  if (both.some(({ length }) => length > maxTextBytes)) return `too large to show: ${summary}\n`;
  const cached = diffCache.get(summary);
  if (cached !== undefined) return cached;
  const patch = structuredPatch('', '', `${before}`, `${after}`, '', '', { context: 3, timeout: maxDiffMs });
  const diff = patch ? formatPatch(patch, OMIT_HEADERS) : `too many changes to show: ${summary}\n`;
  diffCache.set(summary, diff);
  return diff;
}
