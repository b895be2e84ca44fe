// Finds the problems of a confirmed node, with advice for the operator.

import { posix } from 'node:path';
import { credentialId, describeCredential } from '../../../../shared/model/installation.js';
import { isCallHome } from '../../../../shared/model/route.js';
import { isWithdrawn } from '../../../../shared/model/withdrawn-update.js';
import {
  credentialAlarm,
  knownCredentials,
  overdueExpiry,
  unusableCredentials,
} from '../../model/credential-lifetime.js';
import { conditionOf, faultTexts, renewalFailureOf, runningClone } from '../../model/node-condition.js';
import type { NodeRecord, RecordedUpdate } from '../../model/node-record.js';
import { adviceFor, colon, formatSpan, joinSentences } from './waits/format.js';
import { updateAdvice } from './waits/remediation.js';

export interface NodeProblem {
  readonly reason: string;
  /** Continues a sentence that starts with the node's name. */
  readonly summary: string;
  /** Untrusted text from the node or the helper. */
  readonly message: string;
  readonly advice: string;
}

/** Exceeds the check-in interval of 500,000 nodes, which is 83 minutes. */
const maxSilenceMs = 2 * 3_600_000;

/** Returns the reasons under which ListNodeProblems counts a node. */
export function problemReasons(record: NodeRecord, now: number): string[] {
  if (record.state !== 'CONFIRMED') return [];
  const reasons = new Set<string>(record.rollbackFailedAt === undefined ? [] : ['ROLLBACK_FAILED']);
  // After a revert, no update follows that would clear the failure.
  const isReverted = record.profile && record.assessment?.condition === 'CURRENT' && !record.update?.force;
  for (const attempt of [isReverted ? undefined : record.update, ...renewalsOf(record, now)])
    if (attempt?.state === 'FAILED' && !isWithdrawn(attempt.reason))
      reasons.add(attempt.reason === 'ROLLBACK_FAILED' ? attempt.reason : 'UPDATE_FAILED');
  const alarm = credentialAlarm(record, now);
  if (alarm !== undefined) reasons.add(`CREDENTIALS_${alarm}`);
  if (unusableCredentials(record, now).length > 0) reasons.add('CREDENTIALS_UNUSABLE');
  if (runningClone(record, now) !== undefined) reasons.add('CLONE_RUNNING');
  if (isSilent(record, now)) reasons.add('NOT_CHECKING_IN');
  const drift = driftOf(record, now);
  if (drift !== undefined) reasons.add(drift);
  return [...reasons];
}

export const driftReasons = ['OUTDATED', 'PROFILE_LOST', 'CONDITION_UNKNOWN'] as const;

/** Returns why a node is not current. A node that is only waiting for its assessment has no reason. */
export function driftOf(record: NodeRecord, now: number): (typeof driftReasons)[number] | undefined {
  const found = conditionOf(record, now);
  if (found?.condition === 'OUTDATED') return 'OUTDATED';
  if (found?.condition !== 'UNKNOWN' || found !== record.assessment) return undefined;
  return found.isProfileLost ? 'PROFILE_LOST' : 'CONDITION_UNKNOWN';
}

/** Returns true if the node has stopped checking in. */
export function isSilent(record: NodeRecord, now: number): boolean {
  return silenceMs(record, now) > maxSilenceMs;
}

/** Returns the most urgent problem first. */
export function problemsOf(record: NodeRecord, isEnrolled: boolean, now: number): NodeProblem[] {
  const { state, identity, update, checkIn } = record;
  if (state !== 'CONFIRMED') return [];
  const alarm = credentialAlarm(record, now);
  const span = formatSpan(Math.abs((overdueExpiry(record, now) ?? now) - now));
  const canRenew = isEnrolled && checkIn !== undefined;
  const renewals = renewalsOf(record, now);
  const isFailing = renewals.some((each) => each.state === 'FAILED');
  const advice = isFailing ? 'Fix the cause of the failed renewal' : renewalAdvice(record, isEnrolled);
  const credentials = (summary: string) => [{ reason: `CREDENTIALS_${alarm}`, summary, message: '', advice }];
  const overdue = canRenew ? ', and their renewal is overdue' : '';
  const silentMs = silenceMs(record, now);
  const silence = {
    reason: 'NOT_CHECKING_IN',
    summary: `has stopped checking in, and was last seen ${formatSpan(silentMs)} ago`,
    message: '',
    advice: 'Check that the node is running and that its agent can reach discovery',
  };
  return [
    ...earlierRollback(record, renewals, now),
    ...(alarm === 'EXPIRED' ? credentials(`has credentials that expired ${span} ago`) : []),
    ...unusableCredentials(record, now).map(({ kind, name, fault, path = '' }) => ({
      reason: 'CREDENTIALS_UNUSABLE',
      summary: `cannot use its ${describeCredential(credentialId({ kind, name }))}, which ${faultTexts[fault]}`,
      message:
        record.installation?.modifiedPaths
          .filter((each) => posix.dirname(each) === posix.dirname(path))
          .join('\n') || path,
      advice: joinSentences(
        canRenew && !isFailing ? 'A renewal should replace it automatically' : undefined,
        advice,
      ),
    })),
    ...cloneProblem(record, now),
    ...updateProblem(record, update, 'an update', `Then run slipway update ${identity}`, now),
    ...renewals.flatMap((renewal) =>
      updateProblem(record, renewal, renewal.title, 'The renewal is retried automatically', now),
    ),
    ...(alarm === 'EXPIRING' ? credentials(`has credentials that expire in ${span}${overdue}`) : []),
    ...(silentMs > maxSilenceMs ? [silence] : []),
  ];
}

function renewalAdvice({ identity, checkIn }: NodeRecord, isEnrolled: boolean): string {
  if (!isEnrolled) return `Run slipway reprovision ${identity}`;
  if (checkIn === undefined)
    return `If the node is off, it renews when it starts. If its agent cannot check in, run slipway reprovision ${identity}`;
  return `Check that the node checks in, and that slipway status shows no pause or fault. slipway update ${identity} --force sends new credentials and the current configuration`;
}

/** Returns a failed rollback whose update or renewal a later attempt has replaced in the record. */
function earlierRollback(
  { identity, update, rollbackFailedAt }: NodeRecord,
  renewals: readonly Attempt[],
  now: number,
): NodeProblem[] {
  if (
    rollbackFailedAt === undefined ||
    [update, ...renewals].some((each) => each?.reason === 'ROLLBACK_FAILED')
  )
    return [];
  const summary = `failed to roll back ${formatSpan(now - rollbackFailedAt)} ago, and has activated nothing since`;
  const advice = `Check the node's workload, because it may be down. Then run slipway update ${identity} --force`;
  return [{ reason: 'ROLLBACK_FAILED', summary, message: '', advice }];
}

function cloneProblem(record: NodeRecord, now: number): NodeProblem[] {
  const clone = runningClone(record, now);
  if (clone === undefined) return [];
  const summary = `has a clone. Two machines used its name ${formatSpan(Math.max(now - clone.at, 0))} ago: ${clone.address} held it, and ${clone.newcomerAddress} claimed it`;
  const advice = `Find out which is the copy, because either can hold the name. Switch it off, or run slipway agent reset --forget on it and give it its own name. If you do not recognise it, the node key may be stolen: slipway identity retire ${record.identity} refuses both machines`;
  return [{ reason: 'CLONE_RUNNING', summary, message: '', advice }];
}

type Attempt = Pick<RecordedUpdate, 'state' | 'since' | 'reason' | 'message'> & { readonly runId?: string };

/** Returns the last renewal, and the failed renewal of each credential that still needs one. Lists each run once. */
function renewalsOf(record: NodeRecord, now: number): (Attempt & { readonly title: string })[] {
  const failures = knownCredentials(record).flatMap((each) => renewalFailureOf(record, each, now) ?? []);
  const last = unsupersededRenewal(record);
  const runs = new Map<string, Attempt>(last && [[last.runId, last]]);
  for (const failure of failures) runs.set(failure.runId, { ...failure, state: 'FAILED' });
  return [...runs].map(([runId, attempt]) => {
    const names = failures
      .filter((each) => each.runId === runId)
      .map(credentialId)
      .map(describeCredential);
    return {
      ...attempt,
      title: names.length === 0 ? 'a renewal' : `a renewal of its ${names.join(' and ')}`,
    };
  });
}

/** After a later update, only the credentials' own failures show whether a renewal is still needed. */
function unsupersededRenewal({ update, renewal }: NodeRecord): RecordedUpdate | undefined {
  return update?.state === 'CONFIRMED' && update.since > (renewal?.since ?? 0) ? undefined : renewal;
}

function silenceMs({ checkIn }: NodeRecord, now: number): number {
  return now - (checkIn?.at ?? now);
}

const filesAfter: ReadonlyMap<string, string> = new Map([
  ['ACTIVATION_FAILED', 'It rolled back and has its old files'],
  ['ROLLBACK_FAILED', 'The rollback failed too, so it may not have its old files'],
  ['CONFIRMATION_MISSED', 'It may have the old or the new files'],
]);

function updateProblem(
  { address, installation }: NodeRecord,
  update: Attempt | undefined,
  kind: string,
  retry: string,
  now: number,
): NodeProblem[] {
  if (update?.state !== 'FAILED' && update?.state !== 'SENT') return [];
  const { reason, message } = update;
  if (isWithdrawn(reason)) return [];
  const ago = `${formatSpan(now - update.since)} ago`;
  if (update.state === 'SENT') {
    const summary = `was sent ${kind} ${ago} and has not confirmed it yet. It may have the old or the new files`;
    return [
      { reason: 'UPDATE_UNCONFIRMED', summary, message, advice: "Wait for the node's hooks to finish" },
    ];
  }
  // A managed node keeps the files if its new agent crashes after the switch.
  const isInstalled = reason === 'ACTIVATION_FAILED' && installation?.runId === update.runId;
  const files = isInstalled
    ? 'It has the new files'
    : (filesAfter.get(reason) ?? 'It still has its old files');
  const summary = `had ${kind} fail ${ago}${colon(reason)}. ${files}`;
  const remedy =
    reason === 'UNREACHABLE' && isCallHome(address)
      ? 'Check that the agent is running. If it has no open stream, set --wait to three times its check-in interval'
      : (updateAdvice.get(reason) ?? adviceFor(reason));
  const advice = joinSentences(remedy, retry);
  return [{ reason: 'UPDATE_FAILED', summary, message, advice }];
}
