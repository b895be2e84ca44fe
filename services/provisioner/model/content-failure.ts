// Derives from a node's record which revision has worked on it, and which content has failed since.

import { findCause } from '../../../shared/model/causes.ts';
import { withoutSecrets } from '../../../shared/model/profiles-revision.ts';
import { currentFallback } from './agent-upgrade.ts';
import { lastFailedUpdate } from './failed-update.ts';
import { installedRun, lastFinishedRun, type NodeRecord, type RecordedUpdate } from './node-record.ts';
import { rejectionCause } from './outcome.ts';

export type ContentFailure = Pick<
  RecordedUpdate,
  'runId' | 'reason' | 'failureCause' | 'revision' | 'rollout' | 'requestedAt'
>;

/**
 * Returns the node's unresolved failure, unless the site, an operator or the node's absence has caused it.
 *
 * @param overdueRun an update that counts as failed while it has no result
 */
export function contentFailureOf(record: NodeRecord, overdueRun?: string): ContentFailure | undefined {
  const { state, update, earlierFailure, revision = '' } = record;
  if (state !== 'CONFIRMED') return failedFirstConfiguration(record);
  const last = lastFailedUpdate(record);
  const failure =
    last && [last, earlierFailure].find((each) => each && concernsContent(each.reason, each.failureCause));
  if (failure !== undefined) return failure;
  const fallback = currentFallback(record);
  if (fallback !== undefined) {
    const origin = update?.runId === fallback.runId ? update : { revision };
    return { ...origin, runId: fallback.runId, reason: 'ACTIVATION_FAILED', failureCause: 'AGENT_FELL_BACK' };
  }
  if (update?.state === 'SENT' && update.runId === overdueRun) return { ...update, reason: 'TIMEOUT' };
  return undefined;
}

/** Returns the ID of the last revision that the node has confirmed and kept, or undefined if it is unknown. */
export function workingRevision(record: NodeRecord): string | undefined {
  const fallback = currentFallback(record);
  const hasFallenBack = fallback !== undefined && (installedRun(record) ?? '') >= fallback.runId;
  return withoutSecrets((hasFallenBack ? record.previousRevision : record.revision) ?? '') || undefined;
}

function failedFirstConfiguration(record: NodeRecord): ContentFailure | undefined {
  const { state, rollbacks, reason, cause, revision } = record;
  const runId = cause === rejectionCause ? lastFinishedRun(record)?.runId : rollbacks?.runId;
  if (state === 'SHUT_DOWN' || runId === undefined || !revision) return undefined;
  return { runId, reason, revision };
}

/** Returns true if a failure counts against its content even after the node's record has dropped it. */
export function isLastingFailure(reason: string, cause?: string): boolean {
  return concernsContent(reason, cause) && !findCause(reason)?.isOverdue;
}

/** Returns false if the site, an operator or the node's absence has caused the failure. */
export function concernsContent(reason: string, cause: string | undefined): boolean {
  return findCause(reason, cause)?.rollout === undefined;
}
