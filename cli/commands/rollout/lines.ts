// Formats `slipway rollout list`, and the lines of `slipway rollout show` that surround a rollout's report.

import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import type { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import type { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import type { Resolved } from '../../connection/changes.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import { changeEffects, failedProfile } from '../../presentation/describe/attention.ts';
import {
  changeAuthor,
  changeIds,
  changeTitle,
  styledChangeResult,
} from '../../presentation/describe/changes.ts';
import { rolloutResult, rolloutTitle, totalsOf } from '../../presentation/describe/rollouts.ts';
import { joinLines, printableLines } from '../../presentation/text/multiline.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import { colourise } from '../../presentation/text/style.ts';
import { type Column, tableWithNotes } from '../../presentation/text/table.ts';
import { formatAge, formatClock } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import { indented, wrap } from '../../presentation/text/wrap.ts';
import { undoCommand, undoLines } from '../../rollout/report.ts';

const columns: readonly Column[] = [
  { title: 'ID', noTruncate: true },
  { title: 'TITLE', wrapsTo: 20 },
  { title: 'BY', noTruncate: true },
  { title: 'AGE', noTruncate: true },
  { title: 'NODES', noTruncate: true, alignRight: true },
  { title: 'RESULT', noTruncate: true },
];

/** This much of a rollout's ID is its start time in milliseconds. */
const shortRolloutLength = 13;

/** Returns the newest first. A change without a rollout is listed if it runs, or has had another effect. */
export function listItems(rollouts: readonly Rollout[], changes: readonly Change[]): Resolved[] {
  const items: Resolved[] = rollouts.map((rollout) => ({
    rollout,
    change: changes.find(({ id }) => id === rollout.change),
  }));
  for (const change of changes) {
    const isNotable = change.active || change.stopReason !== '' || changeEffects(change).length > 0;
    if (isNotable && change.rollout === '') items.push({ rollout: undefined, change });
  }
  return items.sort((a, b) => Number(startOf(b).startedAt ?? 0) - Number(startOf(a).startedAt ?? 0));
}

/** @param verbose adds the full ID of each rollout, and the revision and the commit of each change */
export function listLines(items: readonly Resolved[], view: View, verbose = false): string[] {
  const rows = items.map((item) => {
    const { rollout, change } = item;
    const { startedBy, startedAt } = startOf(item);
    const totals = rollout && rollout.succeeded < rollout.nodes ? sentence(totalsOf(rollout)) : '';
    return {
      cells: [
        printable(shortId(item, items)),
        titleOf(item),
        printable(startedBy),
        formatAge(startedAt, view),
        String(rollout?.nodes ?? 0),
        styledChangeResult(resultOf(item)),
      ],
      notes: [
        totals,
        ...(change ? [...changeEffects(change), undoneNote(change)] : []),
        verbose ? idsOf(item) : '',
      ].filter(Boolean),
    };
  });
  return tableWithNotes(columns, rows, view);
}

/** Names the change or the rollout, and who started it. */
export function headingLines(item: Resolved, view: View, verbose = false): string[] {
  const { rollout, change } = item;
  const name = change ? `Change ${shortChange(change.id)}` : `Rollout ${rollout?.id}`;
  const { startedBy, startedAt } = change ?? startOf(item);
  const by = change ? changeAuthor(change) : printable(startedBy);
  const at = startedAt ? ` at ${formatClock(startedAt, view)}` : '';
  const resumed = rollout?.resumedBy ? `, resumed by ${printable(rollout.resumedBy)}` : '';
  return [
    change?.title || !change ? `${printable(name)}: ${titleOf(item)}` : titleOf(item),
    `Started${at} by ${by}${resumed}.`,
    ...(verbose && change ? [sentence(capitalise(changeIds(change)))] : []),
  ].flatMap((line) => wrap(line, view.columns));
}

/** Returns what a change has done besides its rollout, and the result. */
export function resultLines(item: Resolved, connection: ConnectionOptions, view: View): string[] {
  const result = colourise(styledChangeResult(resultOf(item)), view);
  return [
    ...(item.change ? changeLines(item.change, item.rollout, connection, view) : []),
    `Result: ${result}`,
  ];
}

function changeLines(
  change: Change,
  rollout: Rollout | undefined,
  connection: ConnectionOptions,
  view: View,
): string[] {
  const { id, machines, stopMessage, undoRevision, undoFailedOn } = change;
  const failures = (machines?.failures ?? []).flatMap(({ identity, reason, message }) => [
    ...wrap(printable(`${identity} failed: ${reason}`), view.columns),
    ...printableLines(message).flatMap((line) => indented(line, 2, view.columns)),
  ]);
  // A rollout's summary has its own advice, and says why an undo was declined.
  const needsAdvice = undoRevision !== '' && !rollout?.undoRevision;
  const undo = needsAdvice ? undoCommand({ undoChange: id }, connection) : undefined;
  const undoDeclined = rollout ? undefined : change.undoDeclined;
  const paragraphs = [
    ...changeEffects(change),
    stopMessage && failures.length === 0 ? `Stopped: ${joinLines(stopMessage)}` : '',
    undoneNote(change),
    needsAdvice ? failedProfile.title : '',
  ];
  return [
    ...failures,
    ...paragraphs.filter(Boolean).flatMap((line) => wrap(line, view.columns)),
    ...undoLines({ undo, undoDeclined, undoFailedOn }, view),
  ];
}

function undoneNote({ undoneBy }: Change): string {
  return undoneBy && `Undone by change ${printable(shortChange(undoneBy))}.`;
}

function startOf({ rollout, change }: Resolved): Pick<Change, 'startedBy' | 'startedAt'> {
  return rollout ?? change;
}

function resultOf({ rollout, change }: Resolved): ChangeResult {
  return rollout ? rolloutResult(rollout, change) : change.result;
}

function titleOf({ rollout, change }: Resolved): string {
  if (rollout === undefined) return changeTitle(change);
  return change ? changeTitle(change) : rolloutTitle(rollout);
}

function idsOf({ rollout, change }: Resolved): string {
  return change ? changeIds(change) : printable(`rollout ${rollout?.id}`);
}

/** Returns an ID that names only this item. */
function shortId({ rollout, change }: Resolved, all: readonly Resolved[]): string {
  if (rollout === undefined) return shortChange(change.id);
  if (change?.rollout === rollout.id) return shortChange(change.id);
  const prefix = rollout.id.slice(0, shortRolloutLength);
  const isUnique = all.filter((each) => each.rollout?.id.startsWith(prefix)).length === 1;
  return isUnique ? prefix : rollout.id;
}
