// Decides which renewals wait after a restore. A restored site may grant older names than a certificate has.

import { type Credential, credentialId } from '../../../shared/model/installation.ts';
import { type Delivery, hasKnownFiles, termsOf } from './delivery.ts';
import type { DeliveryMatch } from './delivery-match.ts';
import { faultOf } from './node-condition.ts';
import type { NodeRecord, WaitingRenewal } from './node-record.ts';
import { overdueShare, type RenewalSite } from './renewal-cause.ts';
import { hasUnknownContent } from './unknown-content.ts';

type RestoredSite = Pick<RenewalSite, 'isEnrolmentClosed' | 'hasRestoredRevision'>;

/** Returns true if the site may grant the node older names: it is closed, or its revision is older than the node's content. */
export function holdsRenewals(site: RestoredSite, hasNewerContent: boolean): boolean {
  return site.isEnrolmentClosed || (site.hasRestoredRevision === true && hasNewerContent);
}

/**
 * Returns false if the credential is known to have the names that a renewal would give it. A node reports only a digest of
 * all of a certificate's settings, so any other difference counts too.
 *
 * @param granted the digests of the configurations that have those names
 */
export function mayChangeNames(
  credential: Credential,
  match: DeliveryMatch,
  granted: readonly Delivery['digests'][],
): boolean {
  const { kind, terms } = credential;
  if (kind === 'SERVER_TOKEN') return false;
  if (terms) return granted.every((digests) => termsOf(digests, credentialId(credential)) !== terms);
  if (match.granted === undefined || !hasKnownFiles(match.granted)) return true;
  return match.configurationId !== match.lastDelivered;
}

/** Returns a wait until the credential is overdue, or undefined if it is overdue, unusable or without dates. */
export function waitFor(credential: Credential, now: number): WaitingRenewal | undefined {
  const { issuedAt, expiresAt } = credential;
  if (issuedAt === undefined || expiresAt === undefined) return undefined;
  const until = Math.floor(issuedAt + (expiresAt - issuedAt) * overdueShare);
  const wait = { id: credentialId(credential), since: now, until };
  return isInForce(wait, credential, now) ? wait : undefined;
}

/** Returns the credential's wait, even if it has ended. */
export function recordedWait(
  { waitingRenewals }: NodeRecord,
  credential: Credential,
): WaitingRenewal | undefined {
  return waitingRenewals?.find(({ id }) => id === credentialId(credential));
}

/** Returns the credential's wait, unless it has ended. */
export function currentWait(
  record: NodeRecord,
  credential: Credential,
  site: RestoredSite,
  now: number,
): WaitingRenewal | undefined {
  const wait = recordedWait(record, credential);
  if (wait === undefined || !holdsRenewals(site, hasUnknownContent(record))) return undefined;
  return isInForce(wait, credential, now) ? wait : undefined;
}

function isInForce({ until }: WaitingRenewal, credential: Credential, now: number): boolean {
  return now < until && faultOf(credential, now) === undefined;
}
