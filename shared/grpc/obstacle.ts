// Finds out from the provisioner's status why it cannot start runs.

import type { GetStatusResponse } from '../gen/slipway/provisioner/v1/provisioner.ts';

export interface Obstacle {
  readonly message: string;
  /** True if it may end without an operator. */
  readonly isBrief: boolean;
}

/**
 * Returns undefined if runs can start.
 *
 * @param forUpdates ignores the helper's breaker, which updates bypass
 */
export function obstacleOf(status: GetStatusResponse, forUpdates = false): Obstacle | undefined {
  const { pause, breaker, ready, notReadyBecause, credentials, cluster, profiles } = status;
  // A member that cannot provision hands its partitions to the others.
  const owners = cluster?.members.filter(({ partitions }) => partitions > 0);
  if (pause?.paused) return { message: 'the provisioner is paused; run slipway resume', isBrief: false };
  const whyNone = profiles?.publication?.whyNone;
  if (whyNone) return { message: `${noRevisionMessage(whyNone)}; run slipway apply`, isBrief: false };
  if (!forUpdates && breaker?.open && (owners?.every((member) => member.status?.breakerOpen) ?? true)) {
    return {
      message: `the helper fails for every node (${breaker.reason}); see slipway status`,
      isBrief: false,
    };
  }
  if (!ready) return { message: `the provisioner is not ready: ${notReadyBecause}`, isBrief: true };
  const unusable = credentials.find(({ usable }) => !usable);
  if (unusable === undefined || owners?.every(({ name }) => name !== cluster?.answeredBy)) return undefined;
  return { message: `${unusable.name} is unusable: ${unusable.message}`, isBrief: true };
}

/** @param why as in PublicationStatus */
export function noRevisionMessage(why: string): string {
  return `no revision of the profiles is in use, because ${why}`;
}

/** Precedes advice whose command a pause would refuse. */
export const pausedAdvice = 'The site is paused, so this must wait for "slipway resume"';
