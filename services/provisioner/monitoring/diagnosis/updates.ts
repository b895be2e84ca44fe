// Detects the findings about a node's updates and upgrades.

import { only, type Step, step } from '../../../../shared/model/advice.ts';
import { describeProgress } from '../../../../shared/model/agent-upgrade.ts';
import { activeDownload, currentFallback, isProving } from '../../model/agent-upgrade.ts';
import { lastFailedUpdate, unansweredUpdate } from '../../model/failed-update.ts';
import {
  isOpen,
  isUpToDate,
  lastDeliveredRun,
  type MissedUpdate,
  type NodeRecord,
  type RecordedUpdate,
} from '../../model/node-record.ts';
import { isSameRelease } from '../../model/release-version.ts';
import { explain } from './circumstances.ts';
import { formatTimestamp } from './format.ts';
import type { Detected, Occurrence, Subject } from './subject.ts';

/** The part of an update or a renewal that describes its failure. */
export type Failure = Pick<
  RecordedUpdate,
  'runId' | 'since' | 'reason' | 'failureCause' | 'message' | 'rollout'
>;

export const retry: Step = step('UPDATE', 'Then run "slipway update NAME"');
export const retryWithForce: Step = step('UPDATE', 'Then run "slipway update NAME --force"');
const waitLonger = only(
  'CALLS_HOME',
  'If it has no open stream, set --wait to three times its check-in interval',
);

const filesAfter: ReadonlyMap<string, string> = new Map([
  ['ACTIVATION_FAILED', 'it rolled back and has its old files'],
  ['ROLLBACK_FAILED', 'it may not have its old files'],
]);

/** @param action completes "could not" */
export function describeFailure(subject: Subject, failure: Failure, action: string): Occurrence {
  const { runId, since, reason, failureCause, message } = failure;
  const {
    cause,
    remedy,
    origin = failure.rollout,
  } = explain(subject, `could not ${action}`, reason, failureCause);
  const files = describeFiles(subject.record, runId, reason, since);
  return { cause: `${cause}; ${files}`, details: message, reason, since, remedy, origin };
}

function describeFiles(
  { installation, checkIn }: NodeRecord,
  runId: string,
  reason: string,
  since: number,
): string {
  // A managed node keeps the files if its new agent crashes after the switch.
  if (installation?.runId === runId) return 'it has the new files';
  if (reason === 'CONFIRMATION_MISSED' && (checkIn?.at ?? 0) < since)
    return 'it may have the old or the new files';
  return filesAfter.get(reason) ?? 'it still has its old files';
}

export function updateUnanswered({ record }: Subject): Detected {
  const update = unansweredUpdate(record);
  if (update === undefined) return undefined;
  const cause = 'was sent an update, and has not reported since, so it may have the old or the new files';
  return { cause, reason: update.reason, since: update.since, origin: update.rollout };
}

export function updateFailed(subject: Subject): Detected {
  const { record } = subject;
  const failure = lastFailedUpdate(record);
  if (failure === undefined || isOpen(record.update) || unansweredUpdate(record) !== undefined)
    return undefined;
  if (failure.runId === record.agentFallback?.runId) return undefined;
  // After a fix or a revert, no update may follow that would clear the failure.
  if (record.assessment?.supersedes === failure.runId) return undefined;
  if (!failure.force && record.profile && record.assessment?.condition === 'CURRENT') return undefined;
  // The finding about the agent explains its refusal. After the upgrade, the node is only outdated.
  const hasOtherFinding = record.assessment?.hasOldAgent || record.assessment?.condition === 'OUTDATED';
  if (failure.reason === 'AGENT_TOO_OLD' && hasOtherFinding) return undefined;
  const occurrence = describeFailure(subject, failure, 'be updated');
  // An update without --force sends nothing after a revert, which would leave the workload down.
  const needsForce = failure.force || failure.reason === 'ROLLBACK_FAILED';
  return { ...occurrence, advice: needsForce ? retryWithForce : undefined };
}

export function agentFellBack({ record }: Subject): Detected {
  const fallback = currentFallback(record);
  const origin = record.update?.runId === fallback?.runId ? record.update?.rollout : undefined;
  if (fallback === undefined || isOpen(record.update)) return undefined;
  // A node keeps a downloaded agent when its profile drops the release, and is then not outdated after a fallback.
  const advice = isUpToDate(record.assessment)
    ? [
        step(
          'EDIT',
          "Find the cause in the log of the node's agent. Set agent_release unless the previous agent is to stay",
        ),
        retryWithForce,
      ]
    : undefined;
  const cause = 'fell back to its previous agent, but has the new files';
  const { message, since } = fallback;
  return { cause, details: message, reason: 'ACTIVATION_FAILED', since, origin, advice };
}

export function updateMissed(subject: Subject): Detected {
  const { record, site } = subject;
  const { identity, update } = record;
  if (update?.state === 'PENDING' || update?.state === 'SENT') return undefined;
  const absent = site.missedUpdates.get(identity);
  const isUnreached = update?.state === 'FAILED' && update.reason === 'UNREACHABLE';
  const reason = isUnreached ? update.reason : undefined;
  const missed = [absent, record.missedUpdate].find((each) => each && isStillMissed(record, each));
  if (missed === undefined) {
    if (!isUnreached || !needsUpdate(record, update.force, update.since)) return undefined;
    return {
      ...describeFailure(subject, update, 'be updated'),
      advice: [update.force ? retryWithForce : retry, waitLonger],
    };
  }
  const found = {
    cause: 'was absent, and missed an update',
    details: `rollout ${missed.rollout}`,
    reason,
    since: missed.at,
  };
  const until = missed === absent ? absent.catchUpUntil : undefined;
  if (until === undefined)
    return {
      ...found,
      remedy: 'Check that the node is running',
      advice: missed.force ? retryWithForce : undefined,
    };
  const advice = `Start the node, or restore its connection. If it checks in by ${formatTimestamp(until)}, it receives the update, unless its content has changed. If the machine is gone for good, run "slipway identity retire NAME"`;
  return { ...found, advice };
}

/** Returns false once the node has a later result, or no longer needs an update. */
export function isStillMissed(record: NodeRecord, { rollout, at, force }: MissedUpdate): boolean {
  const { update, confirmed } = record;
  const runs = [lastDeliveredRun(record), lastFailedUpdate(record)?.runId];
  if (update?.state === 'UNCHANGED' || update?.reason === 'AGENT_TOO_OLD') runs.push(update.runId);
  // The IDs of runs and rollouts sort by time.
  const hasLaterResult = runs.some((runId) => runId !== undefined && runId > rollout);
  return !hasLaterResult && (confirmed?.at ?? 0) <= at && needsUpdate(record, force, at);
}

/** @param missedAt Unix milliseconds */
function needsUpdate(
  { profile, assessment, becameCurrentAt = 0 }: NodeRecord,
  force: boolean,
  missedAt: number,
): boolean {
  if (assessment?.isFrozen) return false;
  // An assessment never calls the helper, so only a profile can show that a node needs no update.
  if (force || !profile) return true;
  return !isUpToDate(assessment) && becameCurrentAt <= missedAt;
}

export function updateWaiting({ record, site, now }: Subject): Detected {
  const { identity, update } = record;
  const download = activeDownload(update, now);
  if (download !== undefined) {
    const cause = 'is downloading its agent for an update';
    return {
      cause,
      details: describeProgress(download),
      since: update?.since,
      advice: 'Wait for the download',
    };
  }
  if (update?.state === 'PENDING')
    return { cause: 'has an update that is not sent yet', since: update.since };
  const rollout = isOpen(update) ? undefined : site.queuedIn(identity);
  if (rollout === undefined) return undefined;
  return {
    cause: 'waits for its turn in a rollout',
    advice: `Wait. "slipway rollout show ${rollout}" shows what the rollout waits for`,
  };
}

export function updateUnconfirmed({ record: { update, renewal }, now }: Subject): Detected {
  const sent = [update, renewal].find((each) => each?.state === 'SENT');
  if (sent === undefined) return undefined;
  if (isProving(sent, now)) {
    const advice = 'Wait. The update succeeds when that agent has run for a minute';
    return { cause: 'has the files of an update, and runs a new agent', since: sent.unprovenSince, advice };
  }
  const title = sent === update ? 'an update' : 'a renewal';
  return {
    cause: `has not confirmed ${title} yet, so it may have the old or the new files`,
    since: sent.since,
  };
}

export function upgradeIgnored({ record }: Subject): Detected {
  if (record.ignoredUpgrade === undefined || record.state === 'SHUT_DOWN') return undefined;
  const { version, runId } = record.ignoredUpgrade;
  if (version !== '' && isSameRelease(record.version, version)) return undefined;
  // In a record that an older release stored, the property can predate the last run. Run IDs are ordered by time.
  const unchangedBy = record.update?.state === 'UNCHANGED' ? record.update.runId : undefined;
  if ([lastDeliveredRun(record), unchangedBy].some((later = runId) => later > runId)) return undefined;
  const target = version === '' ? 'an invalid version' : `version ${version}`;
  return {
    cause: `was not upgraded: the requested upgrade to ${target} was ignored, because features.upgrades was off`,
  };
}
