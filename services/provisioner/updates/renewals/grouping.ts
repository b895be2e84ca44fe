// The second step of choosing a renewal: decides which credentials go together, and when failed ones are retried.
//
// A service can need several certificates together, and one failing hook must not block the other credentials. Each
// round of retries therefore tries all failed credentials, then a subset, and then each alone. The subsets are all but
// one credential, and the pairs. For example, if nginx needs certificates a and b together, and the hook of c always
// fails, the subset of a and b succeeds.
//
// No subset helps a service that needs three certificates together while two other credentials keep failing. The
// operator must then repair one of those two hooks.

import type { Credential } from '../../../../shared/model/installation.ts';
import { faultOf } from '../../model/node-condition.ts';
import { concernsWholeNode, type RenewalFailure } from '../../model/node-record.ts';
import { lacksApprovedCa } from '../../model/renewal-cause.ts';
import { failureOf, isOnSchedule, isTriggered, type Need, type Situation } from './need.ts';

export interface Group {
  readonly kind: 'REQUEST' | 'ROTATION' | 'SCHEDULE' | 'REPAIR' | 'RETRY';
  /** The credentials that cause the renewal. */
  readonly due: readonly Credential[];
  /** The credentials that it replaces. */
  readonly members: readonly Credential[];
}

interface Failed extends RenewalFailure {
  readonly credential: Credential;
}

const delay = { minMs: 10_000, maxMs: 3_600_000 };

/** Returns undefined if nothing is to be renewed now. First attempts precede retries, so that no failure delays them. */
export function chooseGroup(need: Need, situation: Situation): Group | undefined {
  if (need.eligible.length === 0) return undefined;
  if (need.isUnexplained) return { kind: 'REQUEST', due: [], members: need.eligible };
  return firstAttempt(need, situation) ?? retry(need, situation);
}

function firstAttempt({ eligible, needed }: Need, situation: Situation): Group | undefined {
  const untried = eligible.filter((each) => failureOf(each, situation) === undefined);
  const due = untried.filter((each) => needed.includes(each) && !awaitsNode(each, situation));
  if (due.length === 0 || hasJustRenewed(situation)) return undefined;
  if (isOnlyRotation(due, situation)) return { kind: 'ROTATION', due, members: due };
  // A repair leaves the sound credentials, and so their services, alone.
  if (!isOnSchedule(due, situation)) return { kind: 'REPAIR', due, members: due };
  // The credentials without a name are renewed together. A named certificate follows only its own lifetime.
  const isUnnamedDue = due.some(({ name }) => !name);
  const members = untried.filter((each) => (each.name ? due.includes(each) : isUnnamedDue));
  return { kind: 'SCHEDULE', due, members };
}

/** A rotation has its own rate limit, which must not delay a credential that the node needs anyway. */
function isOnlyRotation(due: readonly Credential[], situation: Situation): boolean {
  if (situation.checkIn.renewalDue && due.some((each) => isTriggered(each, situation))) return false;
  return due.some((each) => lacksApprovedCa(each, situation));
}

/** Retries come in rounds: all failed credentials together, then a subset of them, and then each alone. */
function retry({ needed }: Need, situation: Situation): Group | undefined {
  if (needed.every((each) => awaitsNode(each, situation))) return undefined;
  const failed = needed
    .flatMap((credential): Failed[] => {
      const failure = failureOf(credential, situation);
      return failure === undefined ? [] : [{ ...failure, credential }];
    })
    .sort((a, b) => a.attempts - b.attempts);
  const next = subsetOfRound(failed) ?? nextAlone(failed) ?? newRound(failed, situation);
  if (next === undefined) return undefined;
  const members = next.map(({ credential }) => credential);
  return { kind: 'RETRY', due: members, members };
}

/** A service may accept its certificates only together. The most urgent credential sets the pace. */
function newRound(failed: readonly Failed[], situation: Situation): readonly Failed[] | undefined {
  return failed.every((each) => isBackingOff(each, situation)) ? undefined : failed;
}

/** Credentials that need each other must also get a turn without one that always fails. Each round tries another subset. */
function subsetOfRound(failed: readonly Failed[]): readonly Failed[] | undefined {
  const round = failed[0]?.attempts ?? 0;
  const hasJustBegun = failed.every(({ groupAttempts }) => groupAttempts === 1);
  if (failed.length < 3 || round === 0 || !hasJustBegun) return undefined;
  // The credential that has failed longest is left out first.
  const allButOne = failed.toReversed().map((suspect) => failed.filter((each) => each !== suspect));
  const pairs = failed.flatMap((one, index) => failed.slice(index + 1).map((other) => [one, other]));
  const subsets = failed.length === 3 ? allButOne : [...allButOne, ...pairs];
  return subsets[(round - 1) % subsets.length];
}

/** A credential that has failed in a group is tried alone at once, because another may have been the cause. */
function nextAlone(failed: readonly Failed[]): readonly Failed[] | undefined {
  const next = failed.find(({ attempts, groupAttempts = 0 }) => attempts === 0 || groupAttempts > 0);
  return next === undefined ? undefined : [next];
}

function hasJustRenewed({ record: { renewal }, now }: Situation): boolean {
  return renewal?.reason === '' && Math.abs(now - renewal.since) < delay.minMs;
}

/** Returns true during the backoff after a failure that concerns the whole node. */
function awaitsNode(credential: Credential, situation: Situation): boolean {
  const { since = 0, reason } = situation.record.renewal ?? {};
  if (!concernsWholeNode(reason)) return false;
  return isBackingOff({ credential, since, attempts: reason === 'NODE_REFUSED' ? 3 : 1 }, situation);
}

/** Retries are most frequent around the expiry, and soon after a credential has become unusable or its CA is rotated. */
function isBackingOff(
  { credential, since, attempts }: Pick<Failed, 'credential' | 'since' | 'attempts'>,
  situation: Situation,
): boolean {
  const { expiresAt = Number.POSITIVE_INFINITY } = credential;
  const isUrgent =
    credential.expiresAt === undefined ||
    faultOf(credential, since) !== undefined ||
    lacksApprovedCa(credential, situation);
  const maxMs = isUrgent ? Math.min(delay.minMs * 4 ** attempts, delay.maxMs) : delay.maxMs;
  const byExpiryMs = Math.max(Math.abs(expiresAt - since) / 10, delay.minMs);
  return Math.abs(situation.now - since) < Math.min(byExpiryMs, maxMs);
}
