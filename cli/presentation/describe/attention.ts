// Describes the nodes and rollouts that need an operator, for the commands and the dashboard.

import { type Rollout, RolloutState } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { undoCaution, undoChangeCommand } from './changes.js';

const shownNames = 3;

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

/** An older provisioner names only the revision to go back to. */
function revertCommand({ undoChange, undoRevision }: Rollout): string | undefined {
  if (undoChange) return undoChangeCommand(undoChange);
  return undoRevision && `slipway apply --revision ${printable(shortRevision(undoRevision))}`;
}

/** An older provisioner does not decide this, so all of its stopped rollouts count. */
export function needsOperator({ state, needsFollowUp, servesFailedProfile }: Rollout): boolean {
  return (needsFollowUp ?? state === RolloutState.STOPPED) || servesFailedProfile === true;
}

/** Returns, for example, `a, b, c and 4 more`. */
export function examples(names: readonly string[], total: number): string {
  const shown = names.slice(0, shownNames);
  const more = total > shown.length ? ` and ${(total - shown.length).toLocaleString('en')} more` : '';
  return printable(shown.join(', ')) + more;
}
