// Infers a node's credentials from its stored delivery, until the node reports them. A routine check-in omits them.

import type { RunId } from '../../../shared/model/identity.ts';
import type { Credential, CredentialKind } from '../../../shared/model/installation.ts';
import type { Delivery } from './delivery.ts';
import type { RecordedInstallation } from './node-record.ts';
import { createdAt } from './run-id.ts';

/** A node's credentials, and how the site knows them. */
export type NodeCredentials = Pick<RecordedInstallation, 'credentials' | 'source'>;

/**
 * Returns the credentials of the run's delivery, or an estimate if they are not stored.
 *
 * @param kinds those that the node may have
 */
export function inferCredentials(
  runId: RunId,
  installed: Delivery | undefined,
  kinds: readonly CredentialKind[],
): NodeCredentials {
  if (installed?.runId !== runId) return estimate(kinds, {});
  const { issued, credentialExpiresAt: expiresAt } = installed;
  if (issued !== undefined) return { source: 'DELIVERY', credentials: issued };
  // A delivery that 0.3.0 stored has only the first expiry.
  if (expiresAt === undefined) return estimate([], {});
  return estimate(kinds, { issuedAt: createdAt(runId), expiresAt });
}

function estimate(kinds: readonly CredentialKind[], dates: Partial<Credential>): NodeCredentials {
  return { source: 'ESTIMATE', credentials: kinds.map((kind) => ({ kind, state: 'INTACT', ...dates })) };
}

/** Returns true if the list can have credentials that the node lacks, and shows none of their CAs. */
export function isEstimate({ source }: NodeCredentials): boolean {
  return source === 'ESTIMATE';
}
