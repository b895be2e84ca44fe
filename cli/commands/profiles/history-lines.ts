// Formats the table of `slipway profiles history`, which fits 80 columns.

import type { Revision } from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import { shortChange } from '../../../shared/model/change-id.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { styledChangeResult } from '../../presentation/describe/changes.js';
import { shortCommit } from '../../presentation/describe/revisions.js';
import { type Column, table } from '../../presentation/text/table.js';
import type { View } from '../../presentation/text/view.js';

const commitLength = 8;

const columns: readonly Column[] = [
  { title: 'REVISION', noTruncate: true },
  { title: 'CHANGE', noTruncate: true },
  { title: 'PUBLISHED', noTruncate: true },
  { title: 'BY' },
  { title: 'COMMIT', noTruncate: true },
  { title: 'RESULT', noTruncate: true },
  { title: 'STATE', noTruncate: true },
];

/** An older provisioner sends no changes and no results, so their columns are omitted. */
export function historyLines(newestFirst: readonly Revision[], view: View): string[] {
  const rows = newestFirst.map((revision, index) => [
    printable(shortRevision(revision.id)),
    printable(shortChange(revision.change ?? '')),
    shortTime(revision.publishedAt, view),
    printable(revision.publishedBy),
    printable(shortCommit(revision.commit, commitLength)),
    styledChangeResult(revision.result),
    stateOf(revision, index),
  ]);
  return table(columns, rows, view);
}

function stateOf({ undoneBy }: Revision, index: number): string {
  if (index === 0) return 'current';
  return undoneBy ? 'undone' : '';
}

/** Returns `01-31 14:03`, or `2029-01-31` for another year. */
function shortTime(date: Date | undefined, view: View): string {
  if (date === undefined) return '';
  const { day, time } = view.calendar(date.getTime());
  const isThisYear = day.slice(0, 4) === view.calendar(view.now).day.slice(0, 4);
  return isThisYear ? `${day.slice(5)} ${time.slice(0, 5)}` : day;
}
