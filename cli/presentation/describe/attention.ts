// Describes the nodes and rollouts that need an operator, for the commands and the dashboard.

import { type Rollout, RolloutState } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { printable } from '../../../shared/telemetry/printable.js';

/** Each title continues a count of nodes. */
export const problemTitles: Readonly<Record<string, readonly [title: string, tone: 'bad' | 'warning']>> = {
  ROLLBACK_FAILED: ['could not roll back an update, so the workload may be down', 'bad'],
  CREDENTIALS_EXPIRED: ['with expired credentials', 'bad'],
  CREDENTIALS_UNUSABLE: ['with an unusable credential', 'bad'],
  CLONE_RUNNING: ['with a running clone', 'bad'],
  UPDATE_FAILED: ['failed an update or a renewal', 'bad'],
  PROFILE_LOST: ['no longer matched by a profile', 'bad'],
  OUTDATED: ['outdated', 'warning'],
  CONDITION_UNKNOWN: ['in an unknown condition', 'warning'],
  CREDENTIALS_EXPIRING: ['with credentials near expiry', 'warning'],
  NOT_CHECKING_IN: ['stopped checking in', 'warning'],
};

export const shownNames = 3;

export const failedProfile = {
  title: 'New machines still receive the failed profile.',
  text: 'Revert or fix it, or repair the failed nodes and update them.',
} as const;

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
