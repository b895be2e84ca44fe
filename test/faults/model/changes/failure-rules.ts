// Checks that every failure that a node reports about the content counts: a rejected payload, a failed hook, and the first
// configuration of a waiting machine that the review listed.

import type { ListedChange } from '../../../../services/provisioner/updates/changes/change-history.ts';
import { failsOn, isRejected } from './content.ts';
import { type Delivery, type Intent, type Ledger, nameOf, resultLagMs } from './ledger.ts';

/** Call it when a waiting machine has a result. Its change must still be running, unless it has a reason to end. */
export function checkAwaited(ledger: Ledger, delivery: Delivery, change: Intent): void {
  if (!isAwaited(ledger, delivery, change)) return;
  const hasOtherFailure = [...ledger.deliveriesOf(change), ...ledger.failedMachinesOf(change)].some(
    (each) => each !== delivery && each.hook?.hasPassed === false,
  );
  const mayHaveEnded =
    hasOtherFailure ||
    change.stoppedAt !== undefined ||
    change.stopReason !== undefined ||
    ledger.current !== change ||
    ledger.isDisturbedSince(change.at);
  ledger.require(
    change.endedAt === undefined || mayHaveEnded,
    `${nameOf(change)} has not waited for the first configuration of ${delivery.identity}`,
  );
  ledger.reach('a change configures a waiting machine', delivery.hook?.hasPassed === true);
}

/** Checks the result of a change that has ended. */
export function checkFailuresCount(ledger: Ledger, change: Intent, { result }: ListedChange): void {
  const subject = `${nameOf(change)} is ${result}`;
  for (const { identity, content } of reportedFailures(ledger, change)) {
    ledger.require(result === 'FAILED', `${subject}, although its content has failed on ${identity}`);
    ledger.reach('a node rejects the payload of a change', isRejected(content.config));
  }
  for (const delivery of ledger.failedMachinesOf(change)) {
    const { identity, hook } = delivery;
    if (!isAwaited(ledger, delivery, change) || (hook?.at ?? 0) > (change.endedAt ?? 0)) continue;
    ledger.require(
      result === 'FAILED' || result === 'INCOMPLETE',
      `${subject}, although the first configuration of ${identity} failed while it ran`,
    );
    ledger.reach(
      'a change without updates fails on a waiting machine',
      ledger.deliveriesOf(change).length === 0,
    );
  }
}

/** Returns the failures that the site knew in time, and that no secret can explain. */
export function reportedFailures(ledger: Ledger, change: Intent): Delivery[] {
  const machines = ledger
    .failedMachinesOf(change)
    .filter((each) => isAwaited(ledger, each, change) && isReportedInTime(ledger, each, change));
  return [...ledger.deliveriesOf(change), ...machines].filter(
    ({ identity, content, reportedAt }) =>
      reportedAt !== undefined && failsOn(identity, { ...content, password: undefined }),
  );
}

function isReportedInTime(ledger: Ledger, { reportedAt }: Delivery, change: Intent): boolean {
  if (reportedAt === undefined || reportedAt > waitEndOf(ledger, change)) return false;
  // A stop or a later publication ends the wait at a time that the order of the events decides.
  const endedAt = change.endedAt ?? ledger.now;
  const next = ledger.publications.find(({ at }) => at > (ledger.publishedAt(change) ?? 0))?.intent;
  const isInterrupted = change.stoppedAt !== undefined || (next !== undefined && next.undo?.of !== change.id);
  return reportedAt <= endedAt - (isInterrupted ? resultLagMs : 0);
}

/** Returns true if the review listed the machine, and this is its first attempt since, with a result within the wait. */
function isAwaited(ledger: Ledger, delivery: Delivery, change: Intent): boolean {
  const { identity, hook } = delivery;
  const { review } = change;
  if (hook === undefined || !review?.admitted.includes(identity)) return false;
  const first = ledger.deliveriesTo(identity).find(({ at }) => at >= review.at);
  return first === delivery && ledger.isOnSince(identity, review.at) && hook.at <= waitEndOf(ledger, change);
}

function waitEndOf(ledger: Ledger, change: Intent): number {
  return (ledger.publishedAt(change) ?? 0) + change.options.waitMs - resultLagMs;
}
