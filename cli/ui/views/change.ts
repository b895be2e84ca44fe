// Builds the page of one change, or of a rollout without a change.

import {
  type Change,
  LeftOutCounts,
  WaitingMachines,
} from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { ChangeResult } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { type Rollout, RolloutState } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { counted } from '../../../shared/text.ts';
import { failedProfile, failedProfileAdvice } from '../../presentation/describe/attention.ts';
import { changeTitle, undoCaution, undoChangeCommand } from '../../presentation/describe/changes.ts';
import { shortCommit } from '../../presentation/describe/revisions.ts';
import { stopCause } from '../../presentation/describe/rollouts.ts';
import { joinLines } from '../../presentation/text/multiline.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import { formatTime } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import { leftOutReasons } from '../../rollout/left-out.ts';
import type { ChangeDetails, Fact } from '../protocol.ts';
import { changeRow, type Subject } from './changes.ts';
import { failuresOf, nodeGroups, type ShownResults, skippedOf } from './node-results.ts';
import { factsOf } from './tones.ts';

/** @param others the site's changes, if the subject is an undo */
export function changeDetails(
  subject: Subject,
  shown: ShownResults,
  others: readonly Change[],
  view: View,
): ChangeDetails {
  const { change, rollout } = subject;
  return {
    ...changeRow(subject, view),
    rollout: rollout?.id ?? '',
    next: rollout ? nextStep(rollout, change) : 'none',
    notes: notesOf(subject),
    undoneBy: change?.undoneBy ?? '',
    undoCommand: change && canUndo(change) ? undoChangeCommand(change.id) : '',
    withdrawn: change?.undoes ? withdrawnBy(change, others) : [],
    edits: change ? editsOf(change) : [],
    failures: failuresOf(subject, shown),
    groups: nodeGroups(subject, shown, view),
    skipped: skippedOf(subject, shown),
    leftOut: leftOutOf(change, shown),
    facts: detailsOf(subject, view),
  };
}

function notesOf({ change, rollout }: Subject): string[] {
  const isStopping = rollout?.endedAt === undefined;
  return [
    rollout?.stopReason && `The rollout ${isStopping ? 'is stopping' : 'stopped'}. ${stopCause(rollout)}`,
    change && capitalise(joinLines(change.stopMessage)),
    change?.rollout && !rollout && 'The results of its nodes are no longer stored',
    change?.undoDeclined && `It was not undone automatically: ${joinLines(change.undoDeclined)}`,
    change?.undoRevision ? failedProfile.title : servedFailureOf(rollout),
    undoCaution(change?.undoFailedOn),
  ].flatMap((note) => (note ? sentence(note.trimEnd()) : []));
}

function servedFailureOf(rollout: Rollout | undefined): string {
  return rollout?.servesFailedProfile ? `${failedProfile.title} ${failedProfileAdvice(rollout)}` : '';
}

function nextStep(rollout: Rollout, change: Change | undefined): ChangeDetails['next'] {
  const { state, stopReason, untouched, absent, catchUpUntil, canResume } = rollout;
  if (state === RolloutState.RUNNING) return 'stop';
  if (state !== RolloutState.STOPPED) return catchUpUntil ? 'cancel' : 'none';
  if (change?.undoneBy) return 'none';
  if (stopReason === 'PROFILES_CHANGED') return 'plan';
  if (untouched === 0 && !absent) return 'none';
  return canResume === false ? 'plan' : 'resume';
}

/** Only the provisioner knows whether an earlier revision helps a failed change. An undo's own undo is never offered. */
function canUndo({ undoRevision, result, published, previousRevision, undoes, undoneBy }: Change): boolean {
  if (undoRevision !== '') return true;
  if (result === ChangeResult.FAILED || undoes !== '' || undoneBy !== '') return false;
  return published && previousRevision !== '';
}

/** An undo also withdraws the changes after the one that it names, which may no longer be stored. */
function withdrawnBy(undo: Change, changes: readonly Change[]): ChangeDetails['withdrawn'] {
  const later = changes.filter(({ id, undoneBy }) => undoneBy === undo.id && id !== undo.undoes);
  const named = changes.find(({ id }) => id === undo.undoes) ?? { id: undo.undoes };
  return [...later, named].map((change) => ({ id: change.id, title: changeTitle(change) }));
}

function editsOf({ paths, pathCount, files, fileCount }: Change): Fact[] {
  return factsOf([
    ['on nodes', listOf(paths, pathCount)],
    ['edited files', listOf(files, fileCount)],
  ]);
}

function listOf(first: readonly string[], total: number): string[] {
  const more = total > first.length ? [`and ${(total - first.length).toLocaleString('en')} more`] : [];
  return [...first.map((name) => printable(name)), ...more];
}

function leftOutOf(change: Change | undefined, shown: ShownResults): string[] {
  const { leftOut = LeftOutCounts.create(), outOfScope = 0 } = change ?? {};
  const { awaited, configured, failed, unfinished } = change?.machines ?? WaitingMachines.create();
  const reasons = leftOutReasons({
    ...leftOut,
    unchanged: leftOut.unchanged + shown.unchanged,
    // The provisioner also counts the change's waiting machines as unconfirmed.
    unconfirmed: Math.max(leftOut.unconfirmed - awaited - configured - failed - unfinished, 0),
  });
  return outOfScope > 0 ? [...reasons, `${counted(outOfScope, 'node')} outside its scope`] : reasons;
}

function detailsOf({ change, rollout }: Subject, view: View): Fact[] {
  const { startedAt, revision } = change ?? rollout;
  return factsOf([
    ['started', formatTime(startedAt, view)],
    ['ended', change?.active ? '' : formatTime(rollout?.endedAt, view)],
    ['resumed by', printable(rollout?.resumedBy ?? '')],
    ['nodes at once', rollout ? String(rollout.batchSize) : ''],
    ['stops after', rollout ? counted(rollout.maxFailures, 'failure') : ''],
    ['on failure', change?.undoOnFailure ? 'undo automatically' : ''],
    ['change', printable(shortChange(change?.id ?? rollout?.change ?? ''))],
    ['commit', printable(shortCommit(change?.commit ?? ''))],
    ['revision', printable(shortRevision(revision))],
    ['replaced', change?.published ? printable(shortRevision(change.previousRevision)) : ''],
    ['rollout', printable(rollout?.id ?? '')],
  ]);
}
