// Compares a candidate with the current revision: their files, and the text that each gives the nodes.

import { pageSize } from '../../../client/pages.js';
import { type Bundle, loadBundle } from '../../../services/provisioner/offline/profiles.js';
import { ConfigError } from '../../../shared/config-error.js';
import { NodeFilter, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { type NodePlan, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { CommandError } from '../../command-error.js';
import type { Connection } from '../../connection/connect.js';
import { profileInputPages } from '../../connection/profile-inputs.js';
import { fetchBundle } from '../../connection/revisions.js';
import {
  compareNodes,
  type DiffInput,
  DiffLimitError,
  type DiffReport,
  defaultLimits,
  reportText,
} from '../../presentation/diff/report.js';
import {
  type ProgressTerminal,
  type ReportNodes,
  withNodeProgress,
} from '../../presentation/text/progress.js';

import type { Candidate } from './proposal.js';
import type { ChangePlan } from './runner.js';

export interface FileChange {
  readonly path: string;
  readonly change: 'ADDED' | 'CHANGED' | 'REMOVED';
}

export interface Comparison {
  readonly files: readonly FileChange[];
  /** Undefined if there is no current revision to compare with. */
  readonly diff: DiffReport | undefined;
}

const maxListedFiles = 20;
const maxListedGroups = 10;
/** A line with the node's name gives each node a group of its own. */
const diffLimits = { ...defaultLimits, groups: 1_000 };

/**
 * A current revision that cannot be compared only causes a warning, because the candidate may be its repair.
 *
 * @param currentId empty if there is none
 */
export async function compareWithCurrent(
  connection: Connection<unknown>,
  currentId: string,
  candidate: Pick<Candidate, 'bundle' | 'set'>,
  { plan, omitted }: ChangePlan,
  terminal: ProgressTerminal,
): Promise<Comparison> {
  let files = changedFiles([], candidate.bundle.files);
  if (currentId === '') return { files, diff: undefined };
  try {
    const current = await fetchBundle(connection, currentId);
    files = changedFiles(current.files, candidate.bundle.files);
    const { set } = await loadBundle(current);
    const affected = plan.nodes.filter(wasEvaluated).map(({ identity }) => identity);
    const diff = await withNodeProgress(terminal, 'Comparing the text', (report) =>
      compareNodes(set, candidate.set, inputsOf(connection, affected, report), diffLimits),
    );
    const unaffected = omitted + plan.nodes.length - affected.length;
    return { files, diff: { ...diff, unchanged: diff.unchanged + unaffected } };
  } catch (error) {
    if (!(error instanceof CommandError || error instanceof ConfigError)) throw error;
    const why = error instanceof DiffLimitError ? `it exceeds its limit of ${error.limit}` : error.message;
    terminal.err(`warning: there is no text diff: ${printable(why)}\n`);
    return { files, diff: undefined };
  }
}

export function fileLines(files: readonly FileChange[], isFull: boolean): string[] {
  const shown = isFull ? files : files.slice(0, maxListedFiles);
  const hidden = files.length - shown.length;
  return [
    ...shown.map(({ change, path }) => `  ${change.toLowerCase().padEnd(7)}  ${printable(path)}`),
    ...(hidden > 0 ? [`  … and ${count(hidden, 'more file')} (--full lists all)`] : []),
  ];
}

export function diffLines(diff: DiffReport | undefined, isFull: boolean): string[] {
  if (diff === undefined || diff.groups.length === 0) return [];
  const groups = isFull ? diff.groups : diff.groups.slice(0, maxListedGroups);
  const hidden = diff.changed + diff.failed - groups.reduce((sum, { nodes }) => sum + nodes.length, 0);
  const more = isFull ? '"slipway profiles diff" has no such limit' : '--full shows more';
  return [
    reportText({ ...diff, groups }).trimEnd(),
    ...(hidden > 0 ? [`The diffs of ${count(hidden, 'node')} are not shown; ${more}.`] : []),
  ];
}

function changedFiles(old: Bundle['files'], next: Bundle['files']): FileChange[] {
  const before = new Map(old.map(({ path, content }) => [path, content]));
  const after = new Map(next.map(({ path, content }) => [path, content]));
  const paths = [...new Set([...before.keys(), ...after.keys()])].sort();
  return paths.flatMap((path): FileChange[] => {
    const oldContent = before.get(path);
    const newContent = after.get(path);
    if (oldContent === undefined) return [{ path, change: 'ADDED' }];
    if (newContent === undefined) return [{ path, change: 'REMOVED' }];
    return oldContent.equals(newContent) ? [] : [{ path, change: 'CHANGED' }];
  });
}

/** The plan skips the current nodes whose inputs the candidate does not change, and gives them no fingerprint. */
function wasEvaluated({ result, fingerprint }: NodePlan): boolean {
  return result !== PlanResult.UNCHANGED || fingerprint !== undefined;
}

async function* inputsOf(
  connection: Connection<unknown>,
  names: readonly string[],
  report: ReportNodes,
): AsyncGenerator<DiffInput> {
  for (let first = 0; first < names.length; first += pageSize) {
    const identities = names.slice(first, first + pageSize);
    const filter = NodeFilter.create({ states: [NodeState.CONFIRMED], identities });
    for await (const page of profileInputPages(connection, filter)) yield* page;
    report(identities.length, names.length);
  }
}
