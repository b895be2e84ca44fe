// Computes how the progress of an agent's upgrade changes a node's record. Only a fallback has an event, because the
// node's next check-in repeats the rest.

import type { ActivationFailure } from '../../../../shared/model/activation-failure.ts';
import type { DownloadProgress } from '../../../../shared/model/agent-upgrade.ts';
import type { CheckIn } from '../../../../shared/model/check-in.ts';
import type { RunId } from '../../../../shared/model/identity.ts';
import { isOpen, type NodeRecord } from '../../model/node-record.ts';
import { maxMessageLength } from './apply-to-run.ts';
import type { Change } from './record-change.ts';
import { storableText } from './storable-text.ts';

/** Makes a pending update wait for the download that its attempt has found in progress. */
export function downloadAwaited(
  { update }: NodeRecord,
  runId: RunId,
  progress: DownloadProgress,
  at: number,
): Change {
  if (update?.runId !== runId || update.state !== 'PENDING') return undefined;
  return { update: { ...update, download: { at, progress } } };
}

/** Follows a check-in. A download that the update does not await belongs to an earlier one. */
export function upgradeReported({ update }: NodeRecord, checkIn: CheckIn, at: number): Change {
  if (!isOpen(update)) return undefined;
  if (checkIn.agentUnproven && checkIn.updateRunId === update.runId)
    return update.unprovenSince === undefined ? { update: { ...update, unprovenSince: at } } : undefined;
  if (update.download?.progress === undefined) return undefined;
  return { update: { ...update, download: { at, progress: checkIn.download } } };
}

/** Returns undefined if the record already has this fallback. */
export function fellBack(
  { agentFallback: last, version }: NodeRecord,
  failure: ActivationFailure,
  at: number,
): Change {
  const { runId } = failure;
  const message = storableText(failure.message, maxMessageLength);
  if (last?.runId === runId && last.message === message) return undefined;
  return { agentFallback: { runId, since: at, message, version } };
}
