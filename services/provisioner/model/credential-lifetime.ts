// Finds a node's known credentials, and rates them by their faults and by how much of their lifetime has passed.

import { type Credential, earliestExpiry } from '../../../shared/model/installation.ts';
import { type CredentialFault, faultOf } from './node-condition.ts';
import { isEstimate } from './node-credentials.ts';
import { installedRun, type NodeRecord, type RecordedUpdate } from './node-record.ts';
import { createdAt } from './run-id.ts';

/** A renewal is due by two thirds of the lifetime, so it has had half of the remaining time by then. */
const expiringShare = 5 / 6;

/** Returns the first expiry, in Unix milliseconds, among the credentials that are expiring or have expired. */
export function overdueExpiry(record: NodeRecord, now: number): number | undefined {
  const isOverdue = (expiresAt: number | undefined, start = lifetimeStart(record)) =>
    expiresAt !== undefined && (expiresAt <= now || now - start > (expiresAt - start) * expiringShare);
  const credentials = currentInstallation(record)?.credentials ?? [];
  if (credentials.some(({ expiresAt }) => expiresAt !== undefined))
    return earliestExpiry(credentials.filter(({ expiresAt, issuedAt }) => isOverdue(expiresAt, issuedAt)));
  return isOverdue(record.credentialExpiresAt) ? record.credentialExpiresAt : undefined;
}

/** Returns a confirmed node's installation, unless the node has activated another run since. */
export function currentInstallation(record: NodeRecord): NodeRecord['installation'] {
  const { state, installation } = record;
  return state === 'CONFIRMED' && installation?.runId === installedRun(record) ? installation : undefined;
}

/** Returns the node's credentials, or none if they are unknown or only estimated. */
export function knownCredentials(record: NodeRecord): readonly Credential[] {
  const installation = currentInstallation(record);
  return installation === undefined || isEstimate(installation) ? [] : installation.credentials;
}

/** Returns the credentials with a fault other than expiry, which {@link overdueExpiry} covers. */
export function unusableCredentials(
  record: NodeRecord,
  now: number,
): (Credential & { readonly fault: CredentialFault })[] {
  return knownCredentials(record).flatMap((credential) => {
    const fault = faultOf(credential, now);
    return fault === undefined || fault === 'EXPIRED' ? [] : { ...credential, fault };
  });
}

function lifetimeStart({ firstSeenAt, confirmed, run, update, renewal, updatedBy }: NodeRecord): number {
  // The next attempt replaces a confirmed update or renewal in the record. Only its run ID then has its time.
  const isReplaced = updatedBy !== undefined && updatedBy !== update?.runId && updatedBy !== renewal?.runId;
  return Math.max(
    confirmed?.at ?? firstSeenAt,
    // The record has the expiry of a configuration before the node confirms it.
    run?.outcome === 'PROVISIONED' && run.configurationDigest ? (run.endedAt ?? 0) : 0,
    confirmedAt(update),
    confirmedAt(renewal),
    isReplaced ? createdAt(updatedBy) : 0,
  );
}

function confirmedAt(update: RecordedUpdate | undefined): number {
  return update?.state === 'CONFIRMED' ? update.since : 0;
}
