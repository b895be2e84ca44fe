// Groups the nodes that have the same change, and formats the text diff of two profile sets.

import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { ProfileInput, ProfileSet } from '../../../services/provisioner/offline/profiles.ts';
import { formatDuration } from '../../../shared/config/durations.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError } from '../../command-error.ts';
import { compareNode, type NodeChange, type Verdict } from './node-change.ts';

export type DiffInput = ProfileInput | { readonly identity: string; readonly missingReason: string };

/** `oldSet` replaces the old profiles for this node. */
export type ComparedInput = DiffInput & { readonly oldSet?: ProfileSet | undefined };

export type DiffGroup = NodeChange & { readonly nodes: string[] };

export interface DiffReport {
  readonly changed: number;
  readonly unchanged: number;
  /** The nodes for which the new profiles fail, even if the old ones failed too. */
  readonly failed: number;
  /** Largest first. Each has the change of its first node. */
  readonly groups: readonly DiffGroup[];
  readonly skipped: readonly { readonly reason: string; readonly nodes: readonly string[] }[];
}

export interface DiffLimits {
  readonly ms: number;
  readonly bytes: number;
  /** The nodes of further groups are only counted. */
  readonly groups?: number | undefined;
}

/** One run of `profiles diff`. @limit profiles The command fails. */
const maxRunMs = 600_000;
/** The distinct diffs in one run of `profiles diff`. @limit profiles The command fails. */
const maxDiffsBytes = 32 * 2 ** 20;

export const defaultLimits: DiffLimits = { ms: maxRunMs, bytes: maxDiffsBytes };
const maxListedNames = 10;

export class DiffLimitError extends CommandError {
  override readonly name = 'DiffLimitError';
  readonly limit: string;

  constructor(limit: string) {
    super(`the diff exceeds its limit of ${limit}; select fewer nodes with --match`);
    this.limit = limit;
  }
}

/** Keeps one diff for each group, and no inputs. @throws DiffLimitError */
export async function compareNodes(
  oldSet: ProfileSet,
  newSet: ProfileSet,
  inputs: AsyncIterable<ComparedInput> | Iterable<ComparedInput>,
  limits = defaultLimits,
): Promise<DiffReport> {
  const totals = { changed: 0, unchanged: 0, failed: 0 };
  const groups = new Map<string, DiffGroup>();
  const skipped = new Map<string, string[]>();
  const endsAt = performance.now() + limits.ms;
  let bytes = 0;
  for await (const input of inputs) {
    if (performance.now() >= endsAt) throw new DiffLimitError(formatDuration(limits.ms));
    if ('missingReason' in input) {
      skipped.getOrInsert(input.missingReason, []).push(input.identity);
      continue;
    }
    const change = compareNode(input.oldSet ?? oldSet, newSet, input);
    const text = changeText(change);
    if (text === '') {
      totals.unchanged++;
      continue;
    }
    totals[change.new.result === 'FAILED' ? 'failed' : 'changed']++;
    // The key omits line numbers and context lines, including a context line's note about a missing newline.
    const key = hash('sha256', text.replaceAll(/\n[ @][^\n]*(?:\n\\[^\n]*)?/g, ''));
    if (!groups.has(key) && groups.size !== limits.groups) {
      bytes += Buffer.byteLength(JSON.stringify(change));
      if (bytes > limits.bytes) throw new DiffLimitError(`${limits.bytes / 2 ** 20} MiB`);
      groups.set(key, { nodes: [], ...change });
    }
    groups.get(key)?.nodes.push(input.identity);
  }
  return {
    ...totals,
    groups: [...groups.values()].sort((a, b) => b.nodes.length - a.nodes.length),
    skipped: [...skipped].map(([reason, nodes]) => ({ reason, nodes })),
  };
}

/** Formats the report, and escapes all control characters but tabs and its own line breaks. */
export function reportText({ changed, unchanged, failed, groups, skipped }: DiffReport): string {
  const missing = skipped.reduce((sum, { nodes }) => sum + nodes.length, 0);
  const others = `${failed > 0 ? `, ${failed} failed` : ''}${missing > 0 ? `, ${missing} not compared` : ''}`;
  const sections = [
    ...groups.map((group) => `${listNames(group.nodes)}\n${changeText(group)}`),
    ...skipped.map(({ reason, nodes }) => `${listNames(nodes)}\nnot compared: no stored input (${reason})\n`),
    `${count(changed, 'node')} changed, ${unchanged} unchanged${others}\n`,
  ];
  return sections.map(printableText).join('\n');
}

/**
 * Formats only the settings and files of a change, escaped like the report. If the old profiles do not configure the node,
 * they do not show which files it has, so no file is called new.
 */
export function contentText(change: NodeChange): string {
  return printableText(patchText(change, change.old.result === 'CONFIGURED' ? '/dev/null' : '(not known)'));
}

function printableText(text: string): string {
  return text.replaceAll(/[^\t\n]+/g, printable);
}

function listNames(nodes: readonly string[]): string {
  const more = nodes.length > maxListedNames ? ', … (--json lists all)' : '';
  return `${count(nodes.length, 'node')}: ${nodes.slice(0, maxListedNames).join(', ')}${more}`;
}

/** Returns empty text if nothing changes. A failure is always shown, because it can hide a change. */
function changeText(change: NodeChange): string {
  const { old, new: next } = change;
  const isSame = isDeepStrictEqual(old, next) && next.result !== 'FAILED';
  const verdicts = isSame ? '' : `old: ${describe(old)}\nnew: ${describe(next)}\n`;
  return verdicts + patchText(change, '/dev/null');
}

/** @param origin the old name of an added file */
function patchText({ settings, files }: NodeChange, origin: string): string {
  const patches = files.map(({ path, change, diff }) => {
    const from = change === 'ADDED' ? origin : printable(path);
    const to = change === 'REMOVED' ? '/dev/null' : printable(path);
    return `--- ${from}\n+++ ${to}\n${diff}`;
  });
  return [settings && `--- (settings)\n+++ (settings)\n${settings}`, ...patches].join('');
}

function describe({ result, profile, message }: Verdict): string {
  if (result === 'NO_PROFILE') return 'no profile matches';
  if (result === 'FAILED') return printable(`failed: ${message}`);
  const action = result === 'CONFIGURED' ? '' : `, ${result.toLowerCase()}: ${message}`;
  return printable(`profile ${profile}${action}`);
}
