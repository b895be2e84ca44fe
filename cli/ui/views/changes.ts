// Formats the list of changes. A change and its rollout make one row, and so does a rollout without a change.

import { type Change, WaitingMachines } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { counted } from '../../../shared/text.ts';
import { examples } from '../../presentation/describe/attention.ts';
import {
  changeAuthor,
  changeTitle,
  styledChangeResult,
  undoChangeCommand,
} from '../../presentation/describe/changes.ts';
import {
  describeWaiting,
  rolloutResult,
  rolloutTitle,
  totalsOf,
} from '../../presentation/describe/rollouts.ts';
import { capitalise } from '../../presentation/text/sentence.ts';
import type { View } from '../../presentation/text/view.ts';
import type { ChangeRow } from '../protocol.ts';
import { ago, toned } from './tones.ts';

/** What one row or page shows. */
export type Subject =
  | { readonly change: Change; readonly rollout?: Rollout | undefined }
  | { readonly change?: undefined; readonly rollout: Rollout };

/** A later rollout that continues a change is a subject of its own. */
export function subjectOf(rollout: Rollout, change: Change | undefined): Subject {
  return change?.rollout === rollout.id ? { change, rollout } : { rollout };
}

/** Returns the newest first. */
export function subjectsOf(rollouts: readonly Rollout[], changes: readonly Change[]): Subject[] {
  const byId = new Map(rollouts.map((rollout) => [rollout.id, rollout]));
  const ofChanges = new Set(changes.map(({ rollout }) => rollout));
  const subjects: Subject[] = [
    ...changes.map((change) => ({ change, rollout: byId.get(change.rollout) })),
    ...rollouts.filter(({ id }) => !ofChanges.has(id)).map((rollout) => ({ rollout })),
  ];
  const startOf = ({ change, rollout }: Subject) => Number((change ?? rollout).startedAt ?? 0);
  return subjects.sort((a, b) => startOf(b) - startOf(a));
}

/** A change can still wait for machines after its first failure, and its rollout can be resumed. */
export function isInProgress({ change, rollout }: Subject): boolean {
  return change?.active === true || (rollout !== undefined && rollout.endedAt === undefined);
}

export function changeRow(subject: Subject, view: View): ChangeRow {
  const { change, rollout } = subject;
  const { id, startedAt } = change ?? rollout;
  const result = change ? change.result : rolloutResult(rollout);
  const label = toned(styledChangeResult(result));
  return {
    id,
    title: change ? changeTitle(change) : rolloutTitle(rollout),
    result: { text: capitalise(label.text), tone: result === ChangeResult.RUNNING ? 'active' : label.tone },
    isUndone: Boolean(change?.undoneBy),
    started: ago(startedAt, view),
    by: change ? authorOf(change) : printable(rollout.startedBy),
    paths: change ? examples(change.paths, change.pathCount) : '',
    neededUndo: change?.undoRevision ? undoChangeCommand(id) : '',
    ...progressOf(subject),
  };
}

function authorOf(change: Change): string {
  return change.automatic ? `the provisioner, for ${printable(change.startedBy)}` : changeAuthor(change);
}

function progressOf({
  change,
  rollout,
}: Subject): Pick<ChangeRow, 'totals' | 'waiting' | 'parts' | 'percent'> {
  const { nodes, succeeded, skipped, failed, unfinished, untouched } = rollout ?? Rollout.create();
  const machines = change?.machines ?? WaitingMachines.create();
  const open = nodes - succeeded - skipped - failed - unfinished - untouched + machines.awaited;
  const parts = [
    { tone: 'good', count: succeeded + machines.configured },
    { tone: 'neutral', count: skipped + machines.skipped },
    { tone: 'bad', count: failed + machines.failed },
    { tone: 'warning', count: unfinished + machines.unfinished },
    { tone: 'active', count: open },
    { tone: 'empty', count: untouched },
  ] as const;
  const total = parts.reduce((sum, { count }) => sum + count, 0);
  return {
    totals: [rollout ? totalsOf(rollout) : '', machineTotals(machines)].filter(Boolean),
    waiting: (rollout && describeWaiting(rollout)) || describeAwaited(machines),
    parts: parts.filter(({ count }) => count > 0),
    percent: Math.floor((100 * (total - open - untouched)) / Math.max(total, 1)),
  };
}

/** Returns, for example, `Waiting machines: 2 configured, 1 failed`. */
function machineTotals({ configured, failed, skipped, unfinished, awaited }: WaitingMachines): string {
  const counts = Object.entries({ configured, failed, skipped, unfinished, 'in progress': awaited })
    .filter(([, machines]) => machines > 0)
    .map(([word, machines]) => `${machines} ${word}`);
  return counts.length === 0 ? '' : `Waiting machines: ${counts.join(', ')}`;
}

function describeAwaited({ awaited }: WaitingMachines): string {
  return awaited === 0 ? '' : `It waits for the first configuration of ${counted(awaited, 'machine')}.`;
}
