// Defines why a credential may be renewed. The rule is applied to a check-in, and again to the node's own answer in the run.

import type { Credential, CredentialKind } from '../../../shared/model/installation.ts';
import type { Approval } from './ca-approvals.ts';
import { type CredentialFault, faultOf, isRenewable } from './node-condition.ts';
import { isEstimate, type NodeCredentials } from './node-credentials.ts';

export type RenewalCause = CredentialFault | 'CA_ROTATED' | 'DUE' | 'REQUESTED';

/** The state of the site that renewals depend on. */
export interface RenewalSite {
  /** The CAs that an operator has approved. */
  readonly approvedCas: Partial<Record<CredentialKind, Approval>>;
  /** True from a restore until an operator reopens the site. */
  readonly isEnrolmentClosed: boolean;
  /** True if the site publishes its profiles, and nothing was published since a restore. */
  readonly hasRestoredRevision?: boolean | undefined;
  readonly endsWithCa: (credential: Credential) => boolean;
}

export interface RenewalFacts {
  readonly node: NodeCredentials;
  readonly site: RenewalSite;
  /** Unix milliseconds, by the provisioner's clock. */
  readonly now: number;
}

/** A node asks by two thirds of the lifetime, and the alerts start at five sixths. */
export const overdueShare = 3 / 4;

/** Returns the most urgent cause among the credentials. It is REQUESTED if only the node's request can justify a renewal. */
export function causeOf(credentials: readonly Credential[], facts: RenewalFacts): RenewalCause {
  const fault = credentials.map((each) => faultOf(each, facts.now)).find(Boolean);
  if (fault !== undefined) return fault;
  if (credentials.some((each) => lacksApprovedCa(each, facts))) return 'CA_ROTATED';
  return credentials.some((each) => isRenewable(each, facts.now)) ? 'DUE' : 'REQUESTED';
}

export function lacksApprovedCa(credential: Credential, { node, site }: RenewalFacts): boolean {
  // An estimate shows no CAs, so the node's own report decides.
  if (isEstimate(node)) return false;
  const { kind, state, authority, issuedAt = Number.POSITIVE_INFINITY } = credential;
  const approval = site.approvedCas[kind];
  if (approval === undefined || approval.authority === authority) return false;
  // Edited files are replaced only once, because a hook may edit them again.
  return state === 'INTACT' || issuedAt < approval.since;
}

/** Returns the share of the lifetime that has passed, or 0 if the dates are unknown. */
export function shareUsed({ issuedAt, expiresAt }: Credential, now: number): number {
  if (issuedAt === undefined || expiresAt === undefined) return 0;
  return (now - issuedAt) / Math.max(expiresAt - issuedAt, 1);
}
