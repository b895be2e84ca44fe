// Checks a site that has come to rest: the nodes have the latest change, and each publication has its events.

import type { ProvisioningEvent } from '../../../../services/provisioner/model/event.js';
import { failsOn, isSame } from './content.js';
import { mayHaveWithdrawn } from './delivery-rules.js';
import { type Intent, type Ledger, nameOf, resultLagMs } from './ledger.js';

/** Checks the disks, unless a failure, an operator or a fault may have ended the latest change early. */
export function checkLatestChange(ledger: Ledger, resultOf: (id: string) => string | undefined): void {
  const change = ledger.accepted.at(-1);
  if (change === undefined || change.revisionId !== ledger.current?.revisionId) return;
  const hasFailure = ledger.deliveries.some(
    ({ update, hook }) => update && hook?.hasPassed === false && hook.at >= change.at - resultLagMs,
  );
  if (hasFailure || change.stoppedAt !== undefined || ledger.isDisturbedSince(change.at)) return;

  for (const identity of ledger.disks.keys()) checkNode(ledger, change, identity);
  const result = resultOf(change.id);
  ledger.require(
    result === 'SUCCEEDED' || result === 'NO_UPDATES',
    `${nameOf(change)} is ${result}, although nothing has failed`,
  );
  ledger.reach('a filtered change succeeds', result === 'SUCCEEDED' && change.scope !== undefined);
}

function checkNode(ledger: Ledger, change: Intent, identity: string): void {
  const installed = ledger.onDisk(identity);
  const wanted = ledger.wanted(change.revision, identity);
  const isNew = !ledger.deliveriesTo(identity).some(({ hook }) => hook?.hasPassed);
  if (isSame(installed, wanted) || (isNew && failsOn(identity, wanted))) return;
  if (change.revision.frozen.includes(identity)) ledger.reach('a change leaves a frozen node behind');
  else if (change.undo && !mayHaveWithdrawn(ledger, identity, change))
    ledger.reach('an undo leaves an outdated node alone');
  else
    ledger.require(
      change.scope?.includes(identity) === false,
      `${identity} has "${installed.config}" after ${nameOf(change)}, which gives it "${wanted.config}"`,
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
