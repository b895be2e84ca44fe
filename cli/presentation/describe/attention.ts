// Describes the nodes and rollouts that need an operator, for the commands and the dashboard.

import { isFirstFailureOf } from '../../../shared/attention/change-causes.ts';
import { examples } from '../../../shared/attention/examples.ts';
import type { Change, NodeNames } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import type { NodeRecord } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import type { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { counted, joinSentences } from '../../../shared/text.ts';
import { changeName, undoCaution, undoChangeCommand } from './changes.ts';

export { examples };

/** Each list has the newest first, and is undefined if it is unknown. */
export interface History {
  readonly changes?: readonly Change[] | undefined;
  readonly rollouts?: readonly Rollout[] | undefined;
}

export const failedProfile = {
  title: 'New machines still receive the failed profile.',
  text: 'Revert or fix it, or repair the failed nodes and update them.',
} as const;

/** Returns the advice for a rollout whose failed profile is still served. */
export function failedProfileAdvice(rollout: Rollout): string {
  const command = revertCommand(rollout);
  if (command === undefined) return failedProfile.text;
  return `${failedProfile.text} To revert it, run "${command}". ${undoCaution(rollout.undoFailedOn)}`.trimEnd();
}

/** Returns the advice for a change whose failed content is still served, without a final full stop. */
export function failedChangeAdvice(change: Change): string {
  const fix = 'publish a fix with "slipway apply"';
  if (change.undoRevision === '') return `Correct the profile or the machines, and ${fix}`;
  return joinSentences(
    `Undo the change with "${undoChangeCommand(change.id)}", or ${fix}`,
    undoCaution(change.undoFailedOn),
  );
}

/** Returns a sentence with the command that undoes what has failed on a node, or empty text if there is none. */
export function undoAdviceFor(
  { identity, findings }: NodeRecord,
  { changes = [], rollouts = [] }: History,
): string {
  const causedBy = ({ id, revision }: Rollout) =>
    findings.some(({ origin }) => origin === id || origin === revision);
  const rollout = rollouts.find((each) => each.undoRevision && causedBy(each));
  const change = changes.find((each) =>
    rollout
      ? each.id === rollout.undoChange
      : each.undoRevision !== '' && findings.some((finding) => isFirstFailureOf(each, finding, [identity])),
  );
  const command = change ? undoChangeCommand(change.id) : rollout && revertCommand(rollout);
  if (command === undefined) return '';
  const name = change ? `change ${changeName(change)}` : 'the change';
  return `To undo ${name}, run "${command}". ${undoCaution((rollout ?? change)?.undoFailedOn)}`.trimEnd();
}

/** Returns sentences about what a change has done besides updating nodes: its waiting machines, freezes and unreviewed nodes. */
export function changeEffects({ machines, frozen, unfrozen, leftOut }: Change): string[] {
  const { failed = 0, failures = [], awaited = 0, unfinished = 0, configured = 0 } = machines ?? {};
  const failedNames = failures.map(({ identity }) => identity);
  const waiting = (count: number) => counted(count, 'waiting machine');
  const named = ({ first, count }: NodeNames) => `${counted(count, 'node')}: ${examples(first, count)}`;
  return [
    failed > 0 ? `Failed on ${waiting(failed)}: ${examples(failedNames, failed)}.` : '',
    configured > 0 ? `Configured ${waiting(configured)}.` : '',
    awaited > 0 ? `Waits for the first configuration of ${counted(awaited, 'machine')}.` : '',
    unfinished > 0 ? `${waiting(unfinished)} had no result when the wait ended.` : '',
    frozen?.count ? `Froze ${named(frozen)}.` : '',
    unfrozen?.count ? `Ended the freeze of ${named(unfrozen)}.` : '',
    leftOut?.unreviewed
      ? `Left out ${counted(leftOut.unreviewed, 'node')} that its review did not show.`
      : '',
  ].filter(Boolean);
}

function revertCommand({ undoChange }: Rollout): string | undefined {
  return undoChange ? undoChangeCommand(undoChange) : undefined;
}
