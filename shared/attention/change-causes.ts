// Finds the changes and the rollouts that need an operator, with the findings that each has caused.

import type { Change } from '../gen/slipway/provisioner/v1/changes.ts';
import type { Finding, FindingGroup } from '../gen/slipway/provisioner/v1/findings.ts';
import { type Rollout, RolloutOperation } from '../gen/slipway/provisioner/v1/rollouts.ts';
import { withoutSecrets } from '../model/profiles-revision.ts';
import { originOf, take } from './finding-groups.ts';

/** A change that has failed on waiting machines, and whose content new ones still receive. */
export interface ChangeCause {
  readonly topic: 'CHANGE';
  readonly change: Change;
  readonly rollout: Rollout | undefined;
  readonly groups: readonly FindingGroup[];
}

export interface RolloutCause {
  readonly topic: 'ROLLOUT';
  /** The latest of the updates that have failed with one revision, or a single other rollout. */
  readonly rollout: Rollout;
  readonly change: Change | undefined;
  readonly groups: readonly FindingGroup[];
}

/** Both lists have the newest first. It removes the groups that it assigns from `groups`. */
export function changeCauses(
  changes: readonly Change[],
  rollouts: readonly Rollout[],
  groups: Set<FindingGroup>,
): (ChangeCause | RolloutCause)[] {
  const hasFailedUpdate = ({ revision }: Change) =>
    rollouts.some((each) => each.servesFailedProfile && withoutSecrets(each.revision) === revision);
  const failed: ChangeCause[] = [];
  // Each cause takes its groups, so a machine counts only against the latest change that has failed on it.
  for (const change of changes)
    if (!hasFailedUpdate(change) && servesFailedMachines(change, changes[0], groups))
      failed.push(failedMachinesCause(change, rollouts, groups));
  // Resuming the rollout of such a change would spread its content.
  const open = rollouts.filter(
    (each) => needsOperator(each) && !failed.some(({ change }) => change.id === each.change),
  );
  return [...failed, ...rolloutCauses(open, changes, groups)];
}

/** @param rollout an entry of ListRollouts, which alone sets `needsFollowUp` */
export function needsOperator({ needsFollowUp, servesFailedProfile }: Rollout): boolean {
  return needsFollowUp === true || servesFailedProfile === true;
}

/**
 * Returns true for one rollout, or for two that have failed with one revision whose failed content is still served. After a
 * retry, only the later one serves it, because a failure counts against a node's latest update.
 */
export function sharesCause(a: Rollout, b: Rollout): boolean {
  if (a.id === b.id) return true;
  if (a.revision === '' || a.revision !== b.revision) return false;
  const haveFailed = [a, b].every(({ failed, servesFailedProfile }) => failed > 0 || servesFailedProfile);
  return haveFailed && [a, b].some(({ servesFailedProfile }) => servesFailedProfile);
}

/** Returns true if the machines have the finding because their first configuration has failed with the change's content. */
export function isFirstFailureOf(
  { revision, machines }: Change,
  { code, origin = '' }: Pick<Finding, 'code' | 'origin'>,
  identities: readonly string[],
): boolean {
  if (withoutSecrets(origin) === revision) return true;
  // A machine that is retried after an unrelated change fails with that change's revision.
  const names = machines?.failures.map(({ identity }) => identity) ?? [];
  return code === 'PROVISIONING_FAILED' && identities.every((name) => names.includes(name));
}

function servesFailedMachines(
  change: Change,
  latest: Change | undefined,
  groups: Set<FindingGroup>,
): boolean {
  if (!change.machines?.failed || change.undoneBy !== '') return false;
  if (change.undoRevision !== '') return true;
  // The provisioner advises no undo for the first change of a site, or once a later change has kept the failed content.
  return [...groups].some(
    (group) => withoutSecrets(group.first?.origin ?? '') === latest?.revision && failedWith(change, group),
  );
}

function failedWith(change: Change, { code, first, identities }: FindingGroup): boolean {
  return isFirstFailureOf(change, { code, origin: first?.origin }, identities);
}

function failedMachinesCause(
  change: Change,
  rollouts: readonly Rollout[],
  groups: Set<FindingGroup>,
): ChangeCause {
  const rollout = rollouts.find(({ id }) => id === change.rollout);
  const hasStopped = rollout !== undefined && needsOperator(rollout);
  const own = take(groups, (group) => failedWith(change, group) || (hasStopped && group.code === 'OUTDATED'));
  return { topic: 'CHANGE', change, rollout, groups: own };
}

function rolloutCauses(
  open: readonly Rollout[],
  changes: readonly Change[],
  groups: Set<FindingGroup>,
): RolloutCause[] {
  const latestServing = (rollout: Rollout) =>
    open.find((each) => each.servesFailedProfile && sharesCause(each, rollout));
  const byCause = Map.groupBy(open, (rollout) => latestServing(rollout) ?? rollout);
  return [...byCause].map(([rollout, related]) => {
    const origins = related.flatMap(originsOf);
    const own = take(groups, (group) => origins.includes(originOf(group)));
    // A mistake in a template also blocks the updates of the other nodes.
    const reasons = own.map(({ first }) => first?.reason);
    const blocked = take(
      groups,
      ({ code, first }) => code === 'UPDATE_BLOCKED' && reasons.includes(first?.reason),
    );
    const change = changes.find(({ id }) => id === rollout.change);
    return { topic: 'ROLLOUT', rollout, change, groups: [...own, ...blocked] };
  });
}

/** An update that has stopped also leaves its other nodes outdated, and new machines fail with its profile. */
function originsOf({ id, operation, revision, servesFailedProfile }: Rollout): string[] {
  if (operation !== RolloutOperation.UPDATE) return [id];
  return [id, 'OUTDATED', ...(servesFailedProfile ? [revision] : [])];
}
