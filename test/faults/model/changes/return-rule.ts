// Checks that a node that was absent receives what the changes that are still in force gave it.
//
// For example, change 1 edits `db` while db1 is off, and change 2 fails and is undone. db1 must end with the content of
// change 1, whether it returns before, during or after change 2, and whether or not change 2 had other content for it.

import { failsOn } from './content.ts';
import { type Intent, type Ledger, nameOf } from './ledger.ts';

/** Call it when the site is at rest, and every node has had time to catch up. */
export function checkReturnedNodes(ledger: Ledger): void {
  for (const { identity, change } of ledger.absences) {
    if (!isInForceFor(ledger, change, identity) || !isUnhindered(ledger, change, identity)) continue;
    const { config } = ledger.wanted(change.revision, identity);
    ledger.require(
      ledger.onDisk(identity).config === config,
      `${identity} has returned, and lacks "${config}" of ${nameOf(change)}, which is still in force`,
    );
    const received = ledger.deliveriesTo(identity).find(({ content }) => content.config === config);
    const wasUndone = changesAfter(ledger, change).some(({ undo, at }) => undo && at <= (received?.at ?? 0));
    ledger.reach('an absent node receives a change after the undo of a later one', wasUndone);
  }
}

/** Returns true if the node was absent from a change that has given it the same content as the undo does. */
export function hasMissedEarlierChange(ledger: Ledger, identity: string, undo: Intent): boolean {
  const { config } = ledger.wanted(undo.revision, identity);
  return ledger.absences.some(
    (each) =>
      each.identity === identity &&
      each.change.at <= undo.at &&
      ledger.wanted(each.change.revision, identity).config === config,
  );
}

/** Returns true if the change has not been undone, and each later one has been undone or has the same content for the node. */
function isInForceFor(ledger: Ledger, change: Intent, identity: string): boolean {
  const { config } = ledger.wanted(change.revision, identity);
  return (
    !isWithdrawn(ledger, change) &&
    changesAfter(ledger, change).every(
      (later) =>
        isWithdrawn(ledger, later) ||
        (ledger.wanted(later.revision, identity).config === config &&
          !later.revision.frozen.includes(identity)),
    )
  );
}

/** A failure or a stop cancels the update, also that of a later change in force that has taken over the node. */
function isUnhindered(ledger: Ledger, change: Intent, identity: string): boolean {
  const later = changesAfter(ledger, change).filter((each) => !isWithdrawn(ledger, each));
  const responsible = [
    change,
    ...later.filter(({ review }) => review?.selected.includes(identity) !== false),
  ];
  return (
    ledger.isOnSince(identity, ledger.now) &&
    !failsOn(identity, ledger.wanted(change.revision, identity)) &&
    !ledger.isDisturbedSince(change.at) &&
    responsible.every(({ stoppedAt, stopReason }) => stoppedAt === undefined && stopReason === undefined)
  );
}

/** A change that has published nothing is withdrawn with the publication that it continues. */
function isWithdrawn(ledger: Ledger, change: Intent): boolean {
  const { accepted } = ledger;
  const published = accepted
    .slice(0, accepted.indexOf(change) + 1)
    .findLast((each) => ledger.publishedAt(each) !== undefined);
  return changesAfter(ledger, change).some(
    (undo) => undo.undo !== undefined && ledger.withdrawnBy(undo).some(({ intent }) => intent === published),
  );
}

function changesAfter({ accepted }: Ledger, change: Intent): Intent[] {
  return accepted.slice(accepted.indexOf(change) + 1);
}
