// Describes the nodes and rollouts that need an operator, for the commands and the dashboard.

import type { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import { type Rollout, RolloutState } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { printable } from '../../../shared/telemetry/printable.js';

const shownNames = 3;

export const failedProfile = {
  title: 'New machines still receive the failed profile.',
  text: 'Revert or fix it, or repair the failed nodes and update them.',
} as const;

/** Returns the advice for a rollout whose failed profile is still served. */
export function failedProfileAdvice({ undoRevision }: Rollout): string {
  const undo =
    undoRevision === undefined
      ? ''
      : ` To revert it, run "slipway apply --revision ${printable(undoRevision)}".`;
  return failedProfile.text + undo;
}

/** An older provisioner does not decide this, so all of its stopped rollouts count. */
export function needsFollowUp(rollout: Rollout): boolean {
  return rollout.needsFollowUp ?? rollout.state === RolloutState.STOPPED;
}

/** Returns, for example, `a, b, c and 4 more`. */
export function examples(names: readonly string[], total: number): string {
  const shown = names.slice(0, shownNames);
  const more = total > shown.length ? ` and ${(total - shown.length).toLocaleString('en')} more` : '';
  return printable(shown.join(', ')) + more;
}

/** Returns the machines that wait for approval. A claim on a bound name is a finding of that node instead. */
export function waitingMachines(response: ListPendingMachinesResponse | undefined): string[] {
  return (response?.machines ?? [])
    .filter(({ boundKey }) => !boundKey)
    .map(({ refusal }) => refusal?.identity ?? '');
}
