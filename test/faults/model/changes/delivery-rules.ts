// Checks each update as it is sent: its first node, its batch, its scope, its review, and that its node is not frozen.

import { isSame, profileOf } from './content.ts';
import { type Delivery, type Intent, type Ledger, nameOf, reloadMs } from './ledger.ts';
import { hasMissedEarlierChange } from './return-rule.ts';
import { checkReviewedUpdate } from './review-rules.ts';

/** Call it before the ledger has the delivery. */
export function checkUpdate(ledger: Ledger, delivery: Delivery, change: Intent): void {
  const subject = `${nameOf(change)} updates ${delivery.identity}`;
  checkFirstNode(ledger, delivery, change, subject);
  checkBatch(ledger, delivery, change, subject);
  checkReviewedUpdate(ledger, delivery, change);
  ledger.require(change.scope?.includes(delivery.identity) ?? true, `${subject} outside its filter`);
  ledger.require(!isFrozen(ledger, delivery.identity), `${subject}, which is frozen`);
  if (change.undo === undefined) return;
  ledger.reach('an undo updates a node');
  ledger.require(
    mayHaveWithdrawn(ledger, delivery.identity, change) ||
      hasMissedEarlierChange(ledger, delivery.identity, change),
    `${subject}, which lacks what the undo withdraws`,
  );
  const hasKnownFiles = ledger.deliveriesTo(delivery.identity).at(-1)?.hasEnded === true;
  ledger.require(
    !hasKnownFiles || !isSame(ledger.onDisk(delivery.identity), delivery.content),
    `${subject} by force, although the node has kept that content`,
  );
}

/** Returns true if every revision that a member can still be using defers the node. */
export function isFrozen({ publications, now }: Ledger, identity: string): boolean {
  const loaded = publications.findLastIndex(({ at }) => at <= now - reloadMs);
  return publications
    .slice(Math.max(loaded, 0))
    .every(({ intent }) => intent.revision.frozen.includes(identity));
}

/** Returns true if a withdrawn revision has given the node its files, or was being delivered when the undo began. */
export function mayHaveWithdrawn(ledger: Ledger, identity: string, undo: Intent): boolean {
  const withdrawn = ledger.withdrawnBy(undo);
  return ledger.deliveriesTo(identity).some(({ content, at, hook, update, hasEnded }) => {
    const wasRolledBack = hook?.hasPassed === false && hook.at < undo.at && hasEnded;
    if (wasRolledBack || update?.change === undo) return false;
    return withdrawn.some(
      (each) => each.at <= at && ledger.wanted(each.intent.revision, identity).config === content.config,
    );
  });
}

function checkFirstNode(ledger: Ledger, delivery: Delivery, change: Intent, subject: string): void {
  const isSibling = ({ identity }: Delivery) =>
    identity !== delivery.identity && profileOf(identity) === profileOf(delivery.identity);
  const isTested = ledger.deliveries.some(
    ({ content, hook }) => hook?.hasPassed && isSame(content, delivery.content),
  );
  const [other] = ledger.running.filter(isSibling);
  ledger.require(
    isTested || other === undefined,
    `${subject} with untested content while ${other?.identity} is being updated`,
  );
  // A forced update runs no hook on a node that already has its content.
  const hasResult = ({ identity, content, hook }: Delivery) =>
    hook !== undefined ||
    ledger.deliveriesTo(identity).some((each) => each.hook?.hasPassed && isSame(each.content, content));
  const first = ledger.deliveriesOf(change).find((each) => isSibling(each) && hasResult(each));
  ledger.require(
    first?.hook?.hasPassed !== false,
    `${subject} after the profile's first node ${first?.identity} has failed`,
  );
}

/** An update of another change counts if it has the same profile. Either change may have taken the last slot. */
function checkBatch(ledger: Ledger, { identity }: Delivery, change: Intent, subject: string): void {
  const others = ledger.running.filter((each) => each.identity !== identity);
  const own = others.filter(({ update }) => update?.change === change);
  const counted = others.filter(
    (each) => own.includes(each) || profileOf(each.identity) === profileOf(identity),
  );
  const limit = Math.max(
    change.options.batchSize,
    ...counted.map(({ update }) => update?.change.options.batchSize ?? 0),
  );
  ledger.reach('several nodes of a change are updated at once', own.length > 0);
  ledger.require(
    own.length < change.options.batchSize && counted.length < limit,
    `${subject} beyond its batch, beside ${counted.map((each) => each.identity)}`,
  );
}
