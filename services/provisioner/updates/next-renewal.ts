// Decides from a node's record which of its credentials to renew next. All times are by the provisioner's clock.

import type { CheckIn } from '../../../shared/model/check-in.js';
import {
  type Credential,
  type CredentialId,
  credentialId,
  earliestExpiry,
  isBroken,
} from '../../../shared/model/installation.js';
import { type CredentialFault, faultOf, isRenewable, renewalFailureOf } from '../model/node-condition.js';
import { concernsWholeNode, failedOnNode, type NodeRecord } from '../model/node-record.js';
import type { ApprovedCas } from './ca-approval.js';

export interface Renewal {
  readonly credentials: readonly CredentialId[];
  readonly cause: CredentialFault | 'DUE' | 'REQUESTED' | 'CA_ROTATED';
  /**
   * - REGULAR: the node and the provisioner agree that it is time.
   * - REPEATED: the same, but the site has just issued a newer credential than the node reports.
   * - REPAIR: they agree that a credential is unusable before its time.
   * - REQUESTED: only the node finds it due.
   * - UNREQUESTED: only the provisioner's clock calls for it.
   * - RETRY: it follows a failure, and has had its own delay.
   * - ROTATION: an operator has approved other CAs than the node has.
   */
  readonly timing: 'REGULAR' | 'REPEATED' | 'REPAIR' | 'REQUESTED' | 'UNREQUESTED' | 'RETRY' | 'ROTATION';
  /** The time until the first of the credentials expires; 0 if that is unknown. */
  readonly remainingMs: number;
  /** For ROTATION: identifies the approval. */
  readonly approval?: string;
}

/** A node asks by two thirds of the lifetime, and the alerts start at five sixths. */
const overdueShare = 3 / 4;
const delay = { minMs: 10_000, maxMs: 3_600_000 };

/** Returns undefined if no credential needs a renewal, or if all that do must wait. */
export function nextRenewal(
  record: NodeRecord,
  { renewalDue: isRequested, outsideValidity }: Pick<CheckIn, 'renewalDue' | 'outsideValidity'>,
  now: number,
  approved: ApprovedCas = {},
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
  const isRotated = (each: Credential) => lacksApprovedCa(record, each, approved);
  const ready = all.filter(
    (each) => (isWanted(each) || isRotated(each)) && !mustWait(record, each, now, isRotated(each)),
  );
  const renewalOf = (
    due: Credential[],
    credentials: readonly Credential[],
    timing: Renewal['timing'],
  ): Renewal => ({
    credentials: credentials.map(credentialId),
    cause:
      due.map((each) => faultOf(each, now)).find(Boolean) ??
      (due.some(isRotated) ? 'CA_ROTATED' : undefined) ??
      (due.some((each) => isRenewable(each, now)) ? 'DUE' : 'REQUESTED'),
    timing,
    remainingMs: (earliestExpiry(due) ?? record.credentialExpiresAt ?? now) - now,
  });

  if (isRequested && all.length > 0 && !installed.some(isWanted) && !all.some(isRotated))
    return renewalOf([], all, 'REQUESTED');

  // Credentials that have failed are renewed one by one, so that none holds back another.
  const attemptsOf = (credential: Credential) => failureOf(credential)?.attempts ?? 0;
  const due = ready.filter((each) => failureOf(each) === undefined);
  if (due.length === 0) {
    const next = ready.sort((a, b) => attemptsOf(a) - attemptsOf(b)).slice(0, 1);
    return next.length === 0 ? undefined : renewalOf(next, next, 'RETRY');
  }
  // A rotation has its own rate limit, which must not delay a credential that the node needs anyway.
  if (due.some(isRotated) && !(isRequested && due.some(isWanted)))
    return { ...renewalOf(due, due, 'ROTATION'), approval: JSON.stringify(approved) };
  const isUndated = (each: Credential) =>
    each.expiresAt === undefined && record.installation?.source !== 'FILES';
  const isTime = due.some((each) => shareUsed(each, now) >= 1 / 2 || isUndated(each));
  // The credentials without a name are renewed together. A named certificate follows only its own lifetime.
  const isIncluded = (each: Credential) => (each.name ? due.includes(each) : due.some(({ name }) => !name));
  // A repair leaves the sound credentials, and so their services, alone.
  const credentials = isTime ? all.filter((each) => isIncluded(each) && failureOf(each) === undefined) : due;
  if (concernsWholeNode(record.renewal?.reason)) return renewalOf(due, credentials, 'RETRY');
  const nodeAgrees = isRequested || all.some((each) => failedOnNode(failureOf(each)));
  if (!nodeAgrees && !outsideValidity && !due.some(isBroken))
    return renewalOf(due, credentials, 'UNREQUESTED');
  if (!nodeAgrees || !isTime) return renewalOf(due, credentials, 'REPAIR');
  const isRepeated = due.every((each) => record.installation?.superseded?.includes(credentialId(each)));
  return renewalOf(due, credentials, isRepeated ? 'REPEATED' : 'REGULAR');
}

function lacksApprovedCa(record: NodeRecord, credential: Credential, approved: ApprovedCas): boolean {
  // Only a new delivery shows which certificates an older agent has.
  if (record.installation?.source === 'ESTIMATE') return Object.keys(approved).length > 0;
  const { kind, state, authority, issuedAt = Number.POSITIVE_INFINITY } = credential;
  const approval = approved[kind];
  if (approval === undefined || approval.authority === authority) return false;
  // Edited files are replaced only once, because a hook may edit them again.
  return state === 'INTACT' || issuedAt < approval.since;
}

/** Returns 0 if the dates are unknown. */
function shareUsed({ issuedAt, expiresAt }: Credential, now: number): number {
  if (issuedAt === undefined || expiresAt === undefined) return 0;
  return (now - issuedAt) / Math.max(expiresAt - issuedAt, 1);
}

function mustWait(record: NodeRecord, credential: Credential, now: number, isRotated: boolean): boolean {
  const { since = 0, reason } = record.renewal ?? {};
  const isBackingOff = (failedAt: number, attempts: number) =>
    Math.abs(now - failedAt) < retryDelayMs(credential, failedAt, attempts, isRotated);
  if (concernsWholeNode(reason) && isBackingOff(since, reason === 'NODE_REFUSED' ? 3 : 1)) return true;
  const failure = renewalFailureOf(record, credential, now);
  if (failure === undefined) return Math.abs(now - since) < delay.minMs && reason === '';
  return failure.attempts > 0 && isBackingOff(failure.since, failure.attempts);
}

/** Retries are most frequent around the expiry, and soon after a credential has become unusable or its CA is rotated. */
function retryDelayMs(
  credential: Credential,
  failedAt: number,
  attempts: number,
  isRotated: boolean,
): number {
  const { expiresAt = Number.POSITIVE_INFINITY } = credential;
  const isUrgent =
    isRotated || credential.expiresAt === undefined || faultOf(credential, failedAt) !== undefined;
  const maxMs = isUrgent ? Math.min(delay.minMs * 4 ** attempts, delay.maxMs) : delay.maxMs;
  return Math.min(Math.max(Math.abs(expiresAt - failedAt) / 10, delay.minMs), maxMs);
}
