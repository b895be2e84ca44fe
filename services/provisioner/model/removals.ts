// Detects that a node has lost its profile, or that an update would remove its certificates.

import { type CredentialId, credentialId } from '../../../shared/model/installation.ts';
import { continuedCertificates, credentialIdsOf, type Delivery } from './delivery.ts';
import type { DeliveryMatch } from './delivery-match.ts';
import type { NodeRecord } from './node-record.ts';

/** Returns the failure that applies if no profile matches the node, or undefined if the helper already configures it. */
export function profileLoss(
  match: DeliveryMatch,
  record: NodeRecord,
  hasProfiles: boolean,
): { readonly reason: 'PROFILE_LOST'; readonly message: string } | undefined {
  const reason = 'PROFILE_LOST';
  const profile = match.profile ?? record.profile;
  if (profile) return { reason, message: `the node no longer matches a profile; it had ${profile}` };
  // A record without a run was built from a report, after the loss of the store.
  if (profile === '' || record.run !== undefined || !hasProfiles) return undefined;
  return {
    reason,
    message: 'the node matches no profile, and the store does not show that the helper configured it',
  };
}

/** Returns the certificates that the node has and that the next configuration lacks. */
export function removedCertificates(
  match: DeliveryMatch,
  next: Pick<Delivery, 'credentials'>,
): CredentialId[] {
  const terms = (match.installed ?? match.granted)?.credentials;
  const remaining = [...credentialIdsOf(next.credentials), ...continuedCertificates(terms, next.credentials)];
  return match.credentials.map(credentialId).filter((id) => !remaining.includes(id));
}
