// Detects the findings about a node's credentials and their renewal.

import { posix } from 'node:path';
import { isWithdrawn } from '../../../../shared/model/causes.ts';
import { credentialId, describeCredential } from '../../../../shared/model/installation.ts';
import {
  currentInstallation,
  knownCredentials,
  overdueExpiry,
  unusableCredentials,
} from '../../model/credential-lifetime.ts';
import { faultTexts, renewalFailureOf } from '../../model/node-condition.ts';
import type { NodeRecord, RecordedUpdate } from '../../model/node-record.ts';
import { refusalReason } from '../../model/outcome.ts';
import { currentWait } from '../../model/waiting-renewals.ts';
import { formatTimestamp } from './format.ts';
import type { Detected, Subject } from './subject.ts';
import { describeFailure, type Failure } from './updates.ts';

export function credentialsExpired(subject: Subject): Detected {
  const expiresAt = overdueExpiryOf(subject);
  if (expiresAt === undefined || expiresAt > subject.now) return undefined;
  return { cause: 'has credentials that have expired', since: expiresAt, advice: otherAdvice(subject) };
}

export function credentialsExpiring(subject: Subject): Detected {
  const expiresAt = overdueExpiryOf(subject);
  if (expiresAt === undefined || expiresAt <= subject.now) return undefined;
  const overdue = subject.record.checkIn === undefined ? '' : ', and their renewal is overdue';
  return {
    cause: `has credentials that expire at ${formatTimestamp(expiresAt)}${overdue}`,
    advice: otherAdvice(subject),
  };
}

function overdueExpiryOf({ record, now }: Subject): number | undefined {
  // Retired nodes have this state too.
  return record.state === 'SHUT_DOWN' ? undefined : overdueExpiry(record, now);
}

export function credentialsUnusable(subject: Subject): Detected {
  const { record, now } = subject;
  return unusableCredentials(record, now).map(({ kind, name, fault, path = '' }) => ({
    cause: `cannot use its ${describeCredential(credentialId({ kind, name }))}, which ${faultTexts[fault]}`,
    details:
      record.installation?.modifiedPaths
        .filter((each) => posix.dirname(each) === posix.dirname(path))
        .join('\n') || path,
    advice: otherAdvice(subject),
  }));
}

/** Returns the next step if an update cannot replace the node's credentials. */
function otherAdvice({ record }: Subject): string | undefined {
  if (record.state !== 'CONFIRMED') return 'The node receives new credentials when it is provisioned';
  if (record.checkIn !== undefined) return undefined;
  return 'If the node is enrolled and switched off, it renews when it starts. Otherwise, run "slipway reprovision NAME"';
}

export function renewalWaiting({ record, site, now }: Subject): Detected {
  if (record.waitingRenewals === undefined) return undefined;
  const credentials = currentInstallation(record)?.credentials ?? [];
  const waits = credentials.flatMap((each) => currentWait(record, each, site, now) ?? []);
  const [first] = waits.toSorted((a, b) => a.until - b.until);
  if (first === undefined) return undefined;
  const areKnown = knownCredentials(record).length > 0;
  const names = areKnown ? waits.map(({ id }) => describeCredential(id)).join(' and ') : 'certificates';
  return {
    cause: `waits to renew its ${names}, because the restored site may grant other names`,
    details: `the names can change at ${formatTimestamp(first.until)} in any case`,
    since: first.since,
    origin: site.isEnrolmentClosed ? 'ENROLMENT_CLOSED' : 'CONTENT_UNKNOWN',
  };
}

export function renewalFailed(subject: Subject): Detected {
  return failedRenewals(subject.record, subject.now).map(({ failure, names }) =>
    describeFailure(
      subject,
      failure,
      names.length === 0 ? 'renew its credentials' : `renew its ${names.join(' and ')}`,
    ),
  );
}

interface FailedRenewal {
  readonly failure: Failure;
  /** The credentials that it has left without a renewal, if they are known. */
  readonly names: string[];
}

/** Returns the last renewal if it failed, and the failed renewal of each credential that still needs one. */
function failedRenewals(record: NodeRecord, now: number): FailedRenewal[] {
  if (record.renewal?.state !== 'FAILED' && record.renewalFailures === undefined) return [];
  const byRun = new Map<string, FailedRenewal>();
  const last = unsupersededRenewal(record);
  if (last?.state === 'FAILED') byRun.set(last.runId, { failure: last, names: [] });
  for (const credential of knownCredentials(record)) {
    const failure = renewalFailureOf(record, credential, now);
    if (failure === undefined) continue;
    const names = byRun.get(failure.runId)?.names ?? [];
    byRun.set(failure.runId, { failure, names: [...names, describeCredential(credentialId(credential))] });
  }
  return [...byRun.values()].filter(({ failure }) => hasLastingCause(record, failure));
}

/** After a later update, only the credentials' own failures show whether a renewal is still needed. */
function unsupersededRenewal({ update, renewal }: NodeRecord): RecordedUpdate | undefined {
  return update?.state === 'CONFIRMED' && update.since > (renewal?.since ?? 0) ? undefined : renewal;
}

/** A refusal ends as soon as a profile accepts the node again, although the next attempt can be an hour away. */
function hasLastingCause({ profile, assessment }: NodeRecord, { reason }: Failure): boolean {
  if (reason === refusalReason && profile) return assessment?.reason === refusalReason;
  // Only a renewal that needs the profile's reply fails for this reason, and it fails again until the file appears.
  return reason === 'SECRET_MISSING' || !isWithdrawn(reason);
}
