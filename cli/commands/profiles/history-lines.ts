// Formats the table of `slipway profiles history`.

import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import {
  changeAuthor,
  changeIds,
  changeTitle,
  styledChangeResult,
} from '../../presentation/describe/changes.ts';
import { type Column, tableWithNotes } from '../../presentation/text/table.ts';
import { formatAge } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';

const columns: readonly Column[] = [
  { title: 'ID', noTruncate: true },
  { title: 'TITLE', wrapsTo: 20 },
  { title: 'AUTHOR', wrapsTo: 21 },
  { title: 'AGE', noTruncate: true },
  { title: 'RESULT', noTruncate: true },
  { title: '', noTruncate: true },
];

/** @param verbose adds the revision, the commit and the rollout of each change */
export function historyLines(newestFirst: readonly Change[], view: View, verbose = false): string[] {
  const rows = newestFirst.map((change) => ({
    cells: [
      printable(shortChange(change.id)),
      changeTitle(change),
      changeAuthor(change),
      formatAge(change.startedAt, view),
      styledChangeResult(change.result),
      change.undoneBy && 'undone',
    ],
    notes: verbose ? [changeIds(change)] : [],
  }));
  return tableWithNotes(columns, rows, view);
}
