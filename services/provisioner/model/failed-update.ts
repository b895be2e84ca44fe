// Finds in a node's record the update that has failed, and whether the node ever answered it.

import { type ActivationFailure, activationReason } from '../../../shared/model/activation-failure.ts';
import { findCause, isWithdrawn } from '../../../shared/model/causes.ts';
import type { NodeRecord, RecordedUpdate } from './node-record.ts';

/** Returns the last failed update, unless a later one has succeeded. An attempt that never reached the node is ignored. */
export function lastFailedUpdate(record: NodeRecord): RecordedUpdate | undefined {
  const { update, earlierFailure, installation } = record;
  if (update?.state === 'CONFIRMED' || update?.state === 'UNCHANGED') return undefined;
  const failure = replacesEarlierFailure(record) ? update : earlierFailure;
  const wasConfirmedLate =
    failure?.reason === 'CONFIRMATION_MISSED' && installation?.configurationId === failure.runId;
  return wasConfirmedLate ? undefined : failure;
}

function replacesEarlierFailure(record: NodeRecord): boolean {
  const { update, earlierFailure } = record;
  if (update?.state !== 'FAILED' || isWithdrawn(update.reason) || update.reason === 'UNREACHABLE')
    return false;
  // This refusal changes nothing on the node, so an earlier failure still describes it.
  if (update.reason === 'AGENT_TOO_OLD' && earlierFailure !== undefined) return false;
  return !isUnanswered(record, earlierFailure) || findCause(update.reason)?.isAfterDelivery === true;
}

function isUnanswered({ checkIn }: NodeRecord, failure: RecordedUpdate | undefined): boolean {
  return failure?.reason === 'CONFIRMATION_MISSED' && (checkIn?.at ?? 0) < failure.since;
}

/** Returns the update whose confirmation is overdue, unless the node has checked in since. */
export function unansweredUpdate(record: NodeRecord): RecordedUpdate | undefined {
  const failure = lastFailedUpdate(record);
  return isUnanswered(record, failure) ? failure : undefined;
}

/** Returns true if the node was sent an update, and may have either the old or the new files. */
export function hasUncertainFiles(record: NodeRecord): boolean {
  return record.update?.state === 'SENT' || unansweredUpdate(record) !== undefined;
}

export const uncertainFilesMessage =
  'the node has not answered an update, so it may have the old or the new files';

/** Returns the update or renewal that a reported failure ends. Returns undefined for the repeats in later reports. */
export function failedUpdateOf(
  { update, renewal }: NodeRecord,
  failure: ActivationFailure,
): RecordedUpdate | undefined {
  const run = [update, renewal].find((each) => each?.runId === failure.runId);
  return run?.state === 'CONFIRMED' || run?.reason === activationReason(failure.cause) ? undefined : run;
}
