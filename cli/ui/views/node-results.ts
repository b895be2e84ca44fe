// Collects the results of a rollout's nodes, and formats them for the page of a change.

import type { Change, NodeNames } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import {
  type Rollout,
  type RolloutEntry,
  type RolloutNode,
  RolloutResult,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { operations, resultOf } from '../../presentation/describe/rollouts.ts';
import { joinLines, printableLines } from '../../presentation/text/multiline.ts';
import { capitalise } from '../../presentation/text/sentence.ts';
import { formatClock } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { NodeGroup, ResultList, ResultRow, Tone } from '../protocol.ts';
import type { Subject } from './changes.ts';

/** The results of a rollout that the page shows, oldest first. It only counts the others. */
export interface ShownResults {
  readonly failures: readonly RolloutNode[];
  readonly absent: readonly RolloutNode[];
  readonly succeeded: readonly RolloutNode[];
  /** Without the unchanged nodes. */
  readonly skipped: readonly RolloutNode[];
  readonly unchanged: number;
}

export const noResults: ShownResults = { failures: [], absent: [], succeeded: [], skipped: [], unchanged: 0 };

const limits = {
  /** The failed nodes on a rollout's page in the dashboard. @limit commands The others are omitted. */
  failures: 200,
  /**
   * The nodes with each result other than a failure on a rollout's page in the dashboard.
   * @limit commands The others are omitted.
   */
  others: 50,
};

const tones: Readonly<Partial<Record<RolloutResult, Tone>>> = {
  [RolloutResult.FAILED]: 'bad',
  [RolloutResult.UNFINISHED]: 'warning',
};

/** Keeps the first failures, and the latest of the other results. */
export function addResults(shown: ShownResults, entries: readonly RolloutEntry[]): ShownResults {
  const nodes = entries.flatMap(({ node }) => node ?? []);
  const withResult = (...results: string[]) => nodes.filter((node) => results.includes(resultOf(node)));
  const skipped = withResult('skipped').filter(({ reason }) => reason !== 'UNCHANGED');
  // A later entry replaces that of an absent node.
  const newest = new Map([...shown.absent, ...nodes].map((node) => [node.identity, node]));
  return {
    failures: [...shown.failures, ...withResult('failed', 'unfinished')].slice(0, limits.failures),
    absent: [...newest.values()].filter((node) => resultOf(node) === 'absent'),
    succeeded: [...shown.succeeded, ...withResult('succeeded')].slice(-limits.others),
    skipped: [...shown.skipped, ...skipped].slice(-limits.others),
    unchanged: shown.unchanged + withResult('skipped').length - skipped.length,
  };
}

/** Lists the failed nodes and waiting machines, and the nodes whose result is unknown. */
export function failuresOf({ change, rollout }: Subject, shown: ShownResults): ResultList {
  const machines = (change?.machines?.failures ?? []).map(({ identity, reason, message }) => {
    const row = resultRow({ identity, reason, message, result: RolloutResult.FAILED });
    return { ...row, detail: `First configuration: ${row.detail}` };
  });
  const rows = [...shown.failures.map(resultRow), ...machines];
  const { failed = 0, unfinished = 0, absent = 0 } = rollout ?? {};
  const total = failed + unfinished - absent + (change?.machines?.failed ?? 0);
  return { rows, more: Math.max(total - rows.length, 0) };
}

export function skippedOf({ rollout }: Subject, { skipped, unchanged }: ShownResults): ResultList {
  const more = (rollout?.skipped ?? 0) - unchanged - skipped.length;
  return { rows: skipped.map(resultRow), more: Math.max(more, 0) };
}

/** Returns the groups that have nodes. */
export function nodeGroups({ change, rollout }: Subject, shown: ShownResults, view: View): NodeGroup[] {
  return [
    ...(rollout ? rolloutGroups(rollout, shown, view) : []),
    ...(change ? freezeGroups(change) : []),
  ].filter(({ names }) => names.length > 0);
}

function rolloutGroups(rollout: Rollout, shown: ShownResults, view: View): NodeGroup[] {
  const { operation, succeeded, absent = 0, catchUpUntil } = rollout;
  const done = Object.values(operations).find(({ wire }) => wire === operation)?.done ?? 'succeeded';
  const namesOf = (nodes: readonly RolloutNode[]) =>
    nodes.slice(0, limits.others).map(({ identity }) => identity);
  const absentNote = catchUpUntil
    ? `A node that returns by ${formatClock(catchUpUntil, view)} receives this update, if its content is still what was planned.`
    : 'These nodes were left unchanged, and nothing is scheduled for their return.';
  return [
    group('Absent nodes', { first: namesOf(shown.absent), count: absent }, absentNote),
    group(`${capitalise(done)} nodes`, { first: namesOf(shown.succeeded).sort(), count: succeeded }),
  ];
}

function freezeGroups({ frozen, unfrozen }: Change): NodeGroup[] {
  return [
    group('Frozen nodes', frozen, 'This change froze these nodes, so updates leave them out.'),
    group(
      'Unfrozen nodes',
      unfrozen,
      'This change ended the freeze of these nodes, so updates reach them again.',
    ),
  ];
}

function group(title: string, { first, count }: NodeNames = { first: [], count: 0 }, note = ''): NodeGroup {
  const names = first.map((name) => printable(name));
  return { title, note, names, more: Math.max(count - names.length, 0) };
}

function resultRow(node: RolloutNode): ResultRow {
  const { identity, result, reason, message, output = '' } = node;
  return {
    identity: printable(identity),
    result: { text: capitalise(resultOf(node)), tone: tones[result] ?? 'neutral' },
    detail: joinLines(message) || printable(reason),
    output: printableLines(output),
  };
}
