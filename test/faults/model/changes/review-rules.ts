// Checks that a change updates exactly the nodes that its review showed, and the machines that arrive meanwhile.

import type { ChangePage } from '../../../../services/provisioner/updates/changes/change-plan.ts';
import { hasProfile, isSame, isServedByHelper, type Revision } from './content.ts';
import { type Delivery, type Intent, type Ledger, nameOf, type Review, resultLagMs } from './ledger.ts';

type Draft = Pick<Intent, 'id' | 'revision' | 'scope'>;

export function reviewOf(ledger: Ledger, revision: Revision, page: ChangePage, isSent: boolean): Review {
  return {
    at: ledger.now,
    selected: page.selected.map(({ identity }) => identity),
    admitted: page.nodes.filter(({ stage }) => stage === 'ADMITTED').map(({ identity }) => identity),
    upToDate: [...ledger.disks.keys()].filter((identity) =>
      isSame(ledger.onDisk(identity), ledger.wanted(revision, identity)),
    ),
    isSent,
  };
}

/** Checks that the review counts the helper's nodes, and lists the machines that wait for a profile of the revision. */
export function checkReview(ledger: Ledger, draft: Draft, page: ChangePage): void {
  const { revision, scope } = draft;
  const { current, now } = ledger;
  if (current === undefined) return;
  const subject = `the review of ${nameOf(draft)}`;
  const served = [...ledger.confirmedAt.keys()].filter(
    (identity) =>
      isServedByHelper(revision, identity) &&
      ledger.deliveriesTo(identity).every(({ update }) => update === undefined) &&
      scope?.includes(identity) !== false,
  );
  const { helper = 0 } = page.leftOut;
  ledger.require(
    helper === served.length,
    `${subject} counts ${helper} nodes of the helper instead of ${served.length}`,
  );
  const hasOtherReply = served.some((identity) => ledger.onDisk(identity).config !== ledger.helperText);
  const hasFiles = ledger.helperText !== undefined;
  ledger.reach("a change leaves out a node whose helper's reply has changed", hasOtherReply && hasFiles);
  ledger.reach(
    "a change leaves out a node whose helper's reply has lost its files",
    hasOtherReply && !hasFiles,
  );
  for (const [identity, deferredAt] of ledger.deferredAt) {
    const isWaiting = deferredAt <= now - resultLagMs && ledger.deliveriesTo(identity).length === 0;
    const isAdmitted = hasProfile(revision, identity) && !hasProfile(current.revision, identity);
    if (!isWaiting || !isAdmitted || !ledger.isOnSince(identity, deferredAt)) continue;
    ledger.require(
      page.nodes.some((node) => node.identity === identity && node.stage === 'ADMITTED'),
      `${subject} does not list the waiting machine ${identity}`,
    );
  }
}

export function checkReviewedUpdate(ledger: Ledger, { identity, content }: Delivery, change: Intent): void {
  const subject = `${nameOf(change)} updates ${identity}`;
  if (!hasProfile(change.revision, identity)) {
    ledger.require(false, `${subject}, to which its revision gives no profile`);
    return;
  }
  ledger.require(
    content.config === ledger.wanted(change.revision, identity).config,
    `${subject} with the content of another revision`,
  );
  ledger.require(!isUnreviewed(ledger, change, identity), `${subject}, which its review did not show`);
  const { review } = change;
  ledger.reach(
    'a change updates a machine that arrived after its review',
    review?.isSent === true && (ledger.bootedAt.get(identity) ?? 0) >= review.at,
  );
}

/** Returns true if the node was confirmed well before the change's review, which did not show it. */
export function isUnreviewed(ledger: Ledger, { review }: Intent, identity: string): boolean {
  if (!review?.isSent || review.selected.includes(identity)) return false;
  return (ledger.confirmedAt.get(identity) ?? ledger.now) < review.at - resultLagMs;
}
