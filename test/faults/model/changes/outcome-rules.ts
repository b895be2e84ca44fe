// Checks a site that has come to rest: the nodes have the latest change, and each publication has its events.

import type { ProvisioningEvent } from '../../../../services/provisioner/model/event.ts';
import { failsOn, hasProfile, isSame } from './content.ts';
import { mayHaveWithdrawn } from './delivery-rules.ts';
import { type Delivery, type Intent, type Ledger, nameOf, resultLagMs } from './ledger.ts';
import { isUnreviewed } from './review-rules.ts';

/** Checks the disks, unless a failure, an operator or a fault may have ended the latest change early. */
export function checkLatestChange(ledger: Ledger, resultOf: (id: string) => string | undefined): void {
  const change = ledger.accepted.at(-1);
  if (change === undefined || change.revisionId !== ledger.current?.revisionId) return;
  const hasFailure = ledger.deliveries.some(
    ({ update, admittedBy, hook }) =>
      (update || admittedBy === change) && hook?.hasPassed === false && hook.at >= change.at - resultLagMs,
  );
  if (hasFailure || change.stoppedAt !== undefined || ledger.isDisturbedSince(change.at)) return;

  const result = resultOf(change.id);
  const outdated = [...ledger.disks.keys()].filter((identity) => lacksContent(ledger, change, identity));
  const unreviewed = outdated.filter((identity) => isUnreviewed(ledger, change, identity));
  for (const identity of outdated)
    ledger.require(
      unreviewed.includes(identity) && change.review?.upToDate.includes(identity) === true,
      `${identity} has "${ledger.onDisk(identity).config}" after ${nameOf(change)}, which gives it "${ledger.wanted(change.revision, identity).config}"`,
    );
  if (unreviewed.length > 0) {
    ledger.require(
      result === 'INCOMPLETE',
      `${nameOf(change)} is ${result}, although it has left out ${unreviewed}`,
    );
    ledger.reach('a change leaves out a node that became outdated after its review');
    return;
  }
  ledger.require(
    result === 'SUCCEEDED' ||
      result === 'NO_UPDATES' ||
      (result === 'INCOMPLETE' && (hasLateMachine(ledger, change) || hasBusyNode(ledger, change))),
    `${nameOf(change)} is ${result}, although nothing has failed`,
  );
  ledger.reach('a filtered change succeeds', result === 'SUCCEEDED' && change.scope !== undefined);
  ledger.reach(
    'a change succeeds although a waiting machine has gone',
    change.review?.admitted.some((identity) => !ledger.isOnSince(identity, ledger.now)) === true,
  );
}

/** Returns true if the change has no reason to leave the node with other content than its revision gives it. */
function lacksContent(ledger: Ledger, change: Intent, identity: string): boolean {
  const { revision, undo, scope } = change;
  const wanted = ledger.wanted(revision, identity);
  const isNew = !ledger.deliveriesTo(identity).some(({ hook }) => hook?.hasPassed);
  if (!hasProfile(revision, identity) || !ledger.isOnSince(identity, ledger.now)) return false;
  if (isSame(ledger.onDisk(identity), wanted) || (isNew && failsOn(identity, wanted))) return false;
  if (revision.frozen.includes(identity)) {
    ledger.reach('a change leaves a frozen node behind');
    return false;
  }
  if (undo && !mayHaveWithdrawn(ledger, identity, change)) {
    ledger.reach('an undo leaves an outdated node alone');
    return false;
  }
  return scope?.includes(identity) !== false;
}

/** Returns true if a waiting machine had begun its configuration, and was not confirmed when the change's wait ended. */
function hasLateMachine(ledger: Ledger, change: Intent): boolean {
  const { endedAt = 0, at, options } = change;
  const isLate = ({ identity, admittedBy, at: sentAt }: Delivery) =>
    admittedBy === change && sentAt <= endedAt && (ledger.confirmedAt.get(identity) ?? endedAt) >= endedAt;
  return endedAt >= at + options.waitMs && ledger.deliveries.some(isLate);
}

/** Returns true if an earlier change has started to update a node since the review, so that its content was unknown. */
function hasBusyNode(ledger: Ledger, change: Intent): boolean {
  const { review, endedAt = 0 } = change;
  return ledger.deliveries.some(
    ({ identity, update, at }) =>
      update !== undefined &&
      at >= (review?.at ?? 0) &&
      at <= endedAt &&
      isUnreviewed(ledger, change, identity),
  );
}

/** A crash can repeat an event, but must not lose one. */
export function checkEvents(ledger: Ledger, events: readonly ProvisioningEvent[]): void {
  const announced = events.filter((event) => event.type === 'PROFILES_PUBLISHED');
  const undone = events.filter((event) => event.type === 'CHANGE_UNDONE');
  for (const { intent } of ledger.publications) {
    const { id, revisionId, undo } = intent;
    ledger.require(
      announced.some(({ change, revision }) => change === id && revision === revisionId),
      `${nameOf(intent)} has no PROFILES_PUBLISHED`,
    );
    const event = undone.find((each) => each.undo === id);
    ledger.require(
      event?.change === undo?.of && event?.automatic === undo?.isAutomatic,
      `${nameOf(intent)} has a wrong CHANGE_UNDONE, or lacks one`,
    );
  }
  if (ledger.isDisturbedSince(0, 'RESTORE')) return;
  for (const { change = '' } of announced)
    ledger.require(
      ledger.publications.some(({ intent }) => intent.id === change),
      `${nameOf({ id: change })} was announced, but has not published`,
    );
}
