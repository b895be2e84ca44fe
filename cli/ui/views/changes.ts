// Formats changes, and lists them together with the rollouts.

import type { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.js';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import type { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { shortChange } from '../../../shared/model/change-id.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { counted } from '../../../shared/text.js';
import { examples } from '../../presentation/describe/attention.js';
import { styledChangeResult, undoCaution, undoChangeCommand } from '../../presentation/describe/changes.js';
import { shortCommit } from '../../presentation/describe/revisions.js';
import { joinLines } from '../../presentation/text/multiline.js';
import { capitalise, sentence } from '../../presentation/text/sentence.js';
import { formatTime } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { ChangeDetails, ChangeRow, Link, RolloutListItem } from '../protocol.js';
import { rolloutRow } from './rollouts.js';
import { ago, factsOf, toned } from './tones.js';

/** Returns the newest first. A change and its rollout make one item. */
export function rolloutList(
  rollouts: readonly Rollout[],
  changes: readonly Change[],
  view: View,
): RolloutListItem[] {
  const byId = new Map(changes.map((change) => [change.id, change]));
  const withRollout = rollouts.map((rollout) => {
    const change = byId.get(rollout.change ?? '');
    byId.delete(rollout.change ?? '');
    const item = { rollout: rolloutRow(rollout, view), change: change ? changeRow(change, view) : null };
    return { item, at: (change ?? rollout).startedAt };
  });
  const others = [...byId.values()].map((change) => ({
    item: { rollout: null, change: changeRow(change, view) },
    at: change.startedAt,
  }));
  return [...withRollout, ...others]
    .sort((a, b) => Number(b.at ?? 0) - Number(a.at ?? 0))
    .map(({ item }) => item);
}

function changeRow(change: Change, view: View): ChangeRow {
  const { id, result, commit, files, fileCount, paths, pathCount } = change;
  const label = toned(styledChangeResult(result));
  return {
    id,
    title: titleOf(change),
    result: { text: capitalise(label.text), tone: result === ChangeResult.RUNNING ? 'active' : label.tone },
    isUndone: change.undoneBy !== '',
    started: ago(change.startedAt, view),
    by: (change.automatic ? 'the provisioner, for ' : '') + printable(change.startedBy),
    commit: printable(shortCommit(commit)),
    edits: [
      fileCount > 0 ? `Files: ${examples(files, fileCount)}` : '',
      pathCount > 0 ? `On nodes: ${examples(paths, pathCount)}` : '',
    ].filter(Boolean),
    notes: notesOf(change),
    undoCommand: canUndo(change) ? undoChangeCommand(id) : '',
    needsUndo: change.undoRevision !== '',
  };
}

export function changeDetails(change: Change, view: View): ChangeDetails {
  const { id, rollout, undoes, undoneBy, revision, previousRevision, outOfScope } = change;
  const row = changeRow(change, view);
  const frozen = change.leftOut?.frozen ?? 0;
  return {
    ...row,
    facts: factsOf([
      ['author', row.by],
      ['commit', row.commit],
      ['applied', formatTime(change.startedAt, view)],
      ['revision', printable(shortRevision(revision))],
      ['replaced', change.published ? printable(shortRevision(previousRevision)) : ''],
      ['files', listOf(change.files, change.fileCount)],
      ['on nodes', listOf(change.paths, change.pathCount)],
      [
        'left out',
        [
          outOfScope > 0 ? `${counted(outOfScope, 'node')} outside its scope` : '',
          frozen > 0 ? counted(frozen, 'frozen node') : '',
        ],
      ],
      ['on failure', change.undoOnFailure ? 'undo automatically' : ''],
      ['ID', printable(id)],
    ]),
    links: [
      ...link('View the change that it undoes', 'change', undoes),
      ...link('View its undo', 'change', undoneBy),
      ...link('View its rollout', 'rollout', rollout),
    ],
  };
}

function titleOf({ id, undoes, automatic }: Change): string {
  const title = `Change ${shortChange(id)}`;
  if (undoes === '') return printable(title);
  return printable(`${title}: ${automatic ? 'automatic undo' : 'undo'} of ${shortChange(undoes)}`);
}

function notesOf({ stopMessage, undoDeclined, undoneBy, undoFailedOn }: Change): string[] {
  return [
    capitalise(joinLines(stopMessage)),
    undoDeclined && `It was not undone automatically: ${joinLines(undoDeclined)}`,
    undoCaution(undoFailedOn),
    undoneBy && `It was undone by change ${printable(shortChange(undoneBy))}`,
  ]
    .filter(Boolean)
    .map((note) => sentence(note));
}

/** Only the provisioner knows whether an earlier revision helps a failed change. An undo's own undo is never offered. */
function canUndo({ undoRevision, result, published, previousRevision, undoes, undoneBy }: Change): boolean {
  if (undoRevision !== '') return true;
  if (result === ChangeResult.FAILED || undoes !== '' || undoneBy !== '') return false;
  return published && previousRevision !== '';
}

function listOf(first: readonly string[], total: number): string[] {
  const more = total > first.length ? [`and ${(total - first.length).toLocaleString('en')} more`] : [];
  return [...first.map((name) => printable(name)), ...more];
}

function link(label: string, page: Link['page'], id: string): Link[] {
  return id === '' ? [] : [{ label, page, query: { id } }];
}
