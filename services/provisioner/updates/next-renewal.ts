// Decides from a node's record which of its credentials to renew next. All times are by the provisioner's clock.

import type { CheckIn } from '../../../shared/model/check-in.js';
import {
  type Credential,
  type CredentialKind,
  earliestExpiry,
  isBroken,
} from '../../../shared/model/installation.js';
import { type CredentialFault, faultOf, isRenewable, renewalFailureOf } from '../model/node-condition.js';
import { concernsWholeNode, failedOnNode, type NodeRecord } from '../model/node-record.js';

export interface Renewal {
  readonly credentials: readonly CredentialKind[];
  readonly cause: CredentialFault | 'DUE' | 'REQUESTED';
  /**
   * - REGULAR: the node and the provisioner agree that it is time.
   * - REPEATED: the same, but the site has just issued a newer credential than the node reports.
   * - REPAIR: they agree that a credential is unusable before its time.
   * - REQUESTED: only the node finds it due.
   * - UNREQUESTED: only the provisioner's clock calls for it.
   * - RETRY: it follows a failure, and has had its own delay.
   */
  readonly timing: 'REGULAR' | 'REPEATED' | 'REPAIR' | 'REQUESTED' | 'UNREQUESTED' | 'RETRY';
  /** The time until the first of the credentials expires; 0 if that is unknown. */
  readonly remainingMs: number;
}

/** A node asks by two thirds of the lifetime, and the alerts start at five sixths. */
const overdueShare = 3 / 4;
const delay = { minMs: 10_000, maxMs: 3_600_000 };

/** Returns undefined if no credential needs a renewal, or if all that do must wait. */
export function nextRenewal(
  record: NodeRecord,
  { renewalDue: isRequested, outsideValidity }: Pick<CheckIn, 'renewalDue' | 'outsideValidity'>,
  now: number,
  endsWithCa: (credential: Credential) => boolean = () => false,
): Renewal | undefined {
  const installed = record.installation?.credentials ?? [];
  // A renewal could not extend such a certificate, and would halve the time until the next one.
  const awaitsCa = (each: Credential) => isRenewable(each, now) && !faultOf(each, now) && endsWithCa(each);
  const all = installed.filter((each) => !awaitsCa(each));
  const failureOf = (credential: Credential) => renewalFailureOf(record, credential, now);
  const isWanted = (each: Credential) =>
    faultOf(each, now) ||
    failureOf(each) ||
    shareUsed(each, now) >= overdueShare ||
    (isRequested && isRenewable(each, now));
  const ready = all.filter((each) => isWanted(each) && !mustWait(record, each, now));
  const renewalOf = (
    due: Credential[],
    credentials: readonly Credential[],
    timing: Renewal['timing'],
  ): Renewal => ({
    credentials: credentials.map(({ kind }) => kind),
    cause:
      due.map((each) => faultOf(each, now)).find(Boolean) ??
      (due.some((each) => isRenewable(each, now)) ? 'DUE' : 'REQUESTED'),
    timing,
    remainingMs: (earliestExpiry(due) ?? record.credentialExpiresAt ?? now) - now,
  });

  if (isRequested && all.length > 0 && !installed.some(isWanted)) return renewalOf([], all, 'REQUESTED');

  // Credentials that have failed are renewed one by one, so that none holds back another.
  const attemptsOf = (credential: Credential) => failureOf(credential)?.attempts ?? 0;
  const due = ready.filter((each) => failureOf(each) === undefined);
  if (due.length === 0) {
    const next = ready.sort((a, b) => attemptsOf(a) - attemptsOf(b)).slice(0, 1);
    return next.length === 0 ? undefined : renewalOf(next, next, 'RETRY');
  }
  const isUndated = (each: Credential) =>
    each.expiresAt === undefined && record.installation?.source !== 'FILES';
  const isTime = due.some((each) => shareUsed(each, now) >= 1 / 2 || isUndated(each));
  // A repair leaves the sound credentials, and so their services, alone.
  const credentials = isTime ? all.filter((each) => failureOf(each) === undefined) : due;
  if (concernsWholeNode(record.renewal?.reason)) return renewalOf(due, credentials, 'RETRY');
  const nodeAgrees = isRequested || all.some((each) => failedOnNode(failureOf(each)));
  if (!nodeAgrees && !outsideValidity && !due.some(isBroken))
    return renewalOf(due, credentials, 'UNREQUESTED');
  if (!nodeAgrees || !isTime) return renewalOf(due, credentials, 'REPAIR');
  const isRepeated = due.every(({ kind }) => record.installation?.superseded?.includes(kind));
  return renewalOf(due, credentials, isRepeated ? 'REPEATED' : 'REGULAR');
}

/** Returns 0 if the dates are unknown. */
function shareUsed({ issuedAt, expiresAt }: Credential, now: number): number {
  if (issuedAt === undefined || expiresAt === undefined) return 0;
  return (now - issuedAt) / Math.max(expiresAt - issuedAt, 1);
}

function mustWait(record: NodeRecord, credential: Credential, now: number): boolean {
  const { since = 0, reason } = record.renewal ?? {};
  const isBackingOff = (failedAt: number, attempts: number) =>
    Math.abs(now - failedAt) < retryDelayMs(credential, failedAt, attempts);
  if (concernsWholeNode(reason) && isBackingOff(since, reason === 'NODE_REFUSED' ? 3 : 1)) return true;
  const failure = renewalFailureOf(record, credential, now);
  if (failure === undefined) return Math.abs(now - since) < delay.minMs && reason === '';
  return failure.attempts > 0 && isBackingOff(failure.since, failure.attempts);
}

/** Retries are most frequent around the expiry, and soon after a credential has become unusable. */
function retryDelayMs(credential: Credential, failedAt: number, attempts: number): number {
  const { expiresAt = Number.POSITIVE_INFINITY } = credential;
  const isUrgent = credential.expiresAt === undefined || faultOf(credential, failedAt) !== undefined;
  const maxMs = isUrgent ? Math.min(delay.minMs * 4 ** attempts, delay.maxMs) : delay.maxMs;
  return Math.min(Math.max(Math.abs(expiresAt - failedAt) / 10, delay.minMs), maxMs);
}
