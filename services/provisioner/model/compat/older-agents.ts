// Adapts renewals and updates to agents of 0.3.0. They report only their last run, so the site infers their credentials.
// Remove it when the services stop supporting those agents.

import type { RunId } from '../../../../shared/model/identity.ts';
import {
  type Credential,
  type CredentialId,
  type CredentialKind,
  credentialId,
  earliestExpiry,
} from '../../../../shared/model/installation.ts';
import { type CredentialTerms, credentialIdsOf, type Delivery, hasKnownFiles } from '../delivery.ts';
import type { Inventory } from '../inventory.ts';
import {
  failedOnNode,
  type RecordedInstallation,
  type RenewalFailure,
  type WaitingRenewal,
} from '../node-record.ts';
import { createdAt } from '../run-id.ts';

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
  // Older releases stored only the first expiry.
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

/** Returns true if only the node's request can show that the credential is due. */
export function isUndated({ source }: NodeCredentials, { expiresAt }: Credential): boolean {
  return source !== 'FILES' && expiresAt === undefined;
}

/** Returns the first expiry, if it is known. An estimate without dates keeps the recorded one. */
export function firstExpiry(node: NodeCredentials, recorded: number | undefined): number | undefined {
  if (node.credentials.some((each) => isLeftBehind(node, each))) return undefined;
  const expiresAt = earliestExpiry(node.credentials);
  return isEstimate(node) ? (expiresAt ?? recorded) : expiresAt;
}

/** Returns the IDs of the node's credentials. The terms of its likely configuration replace an estimate. */
export function likelyIds(
  node: NodeCredentials,
  terms: CredentialTerms | undefined,
): readonly CredentialId[] {
  if (!isEstimate(node)) return node.credentials.map(credentialId);
  return terms === undefined ? [] : credentialIdsOf(terms);
}

/** Returns the node's credentials, without the estimated ones that the site does not grant. */
export function likelyCredentials(node: NodeCredentials, granted: readonly CredentialId[]): Credential[] {
  return node.credentials.filter(({ kind }) => !isEstimate(node) || granted.includes(kind));
}

/** Returns the credentials that an update can leave in place. An older agent deletes those that it omits. */
export function keepableCredentials({ source, credentials }: NodeCredentials): readonly Credential[] {
  return source === 'FILES' ? credentials : [];
}

/** Returns true if the node asks for a renewal. An older agent cannot confirm that, so only the rate limits apply. */
export function confirmsRequest(inventory: Inventory | undefined): boolean {
  return inventory?.renewalDue ?? true;
}

/** Returns true if a reported run can be a renewal of the configuration in `deliveries`, whose own delivery was pruned. */
export function mayBePrunedRenewal(
  { source }: NodeCredentials,
  id: RunId,
  deliveries: readonly Delivery[],
): boolean {
  return source !== 'FILES' && deliveries.some(({ runId }) => runId > id);
}

/** For a node whose configuration is unknown, returns the one that it has if the store has lost only renewals. */
export function lastKnownDelivery(
  { source }: NodeCredentials,
  installed: Delivery | undefined,
  stored: readonly Delivery[],
): Delivery | undefined {
  if (source === 'FILES') return undefined;
  if (installed !== undefined && hasKnownFiles(installed)) return undefined;
  return stored.findLast(hasKnownFiles);
}

/**
 * Returns a credential's count of rejections after a failed renewal. An older agent rejects other paths and claims than it
 * has. A group's rejection counts only as the first, because another credential may have caused it.
 */
export function countRejections(
  { source }: NodeCredentials,
  last: RenewalFailure | undefined,
  reason: string,
  wasAlone: boolean,
): number | undefined {
  const count = last?.rejections;
  if (source === 'FILES' || reason !== 'RPC_FAILED') return count;
  if (count === undefined) return 1;
  return wasAlone ? count + 1 : count;
}

/**
 * Guesses which paths and claims the node has: the stored ones, those of its last known configuration, or those that the
 * site grants now. Only a rejection changes the guess, so an accepted one lasts through any order of retries.
 *
 * @param failures those of the credentials to renew
 */
export function guessTerms(failures: readonly RenewalFailure[]): 'STORED' | 'LAST_KNOWN' | 'CURRENT' {
  const rejections = Math.max(0, ...failures.map((each) => each.rejections ?? 0));
  if (rejections === 0) return 'STORED';
  return rejections % 2 === 1 ? 'LAST_KNOWN' : 'CURRENT';
}

/** The facts from which the site estimates how long an older agent's certificates can wait. */
export interface WaitClues {
  readonly node: NodeCredentials & Pick<RecordedInstallation, 'configurationId'>;
  readonly granted: CredentialTerms;
  /** Undefined if the site issues no server tokens. */
  readonly tokenLifetimeMs: number | undefined;
  /** False if only a CA rotation calls for the renewal. */
  readonly isRequested: boolean;
  readonly failures: readonly RenewalFailure[];
  readonly now: number;
}

/** An agent asks from half of the lifetime on. This leaves a margin for its clock. */
const earliestRequestShare = 0.4;

/** Dates an undated certificate as if the node's unknown run had issued it with the lifetime that the site grants now. */
export function withEstimatedDates(credential: Credential, clues: WaitClues): Credential {
  const { node, granted, tokenLifetimeMs = Number.POSITIVE_INFINITY, isRequested, failures, now } = clues;
  // After a failed activation, the time of the node's first request is unknown.
  if (!isUndated(node, credential) || failures.some(failedOnNode)) return credential;
  const { tls, ssh } = granted.issueCertificate ?? {};
  const lifetimes = [tls, ssh].flatMap((each) => each?.lifetimeMs ?? []);
  if (lifetimes.length === 0) return credential;
  const issuedAt = createdAt(node.configurationId);
  const expectedAt = issuedAt + Math.min(tokenLifetimeMs, ...lifetimes) * earliestRequestShare;
  // An earlier request shows that the node's credentials expire sooner than that.
  if (isRequested && now < expectedAt) return credential;
  const request = credential.kind === 'SSH_HOST_CERTIFICATE' ? ssh : tls;
  return { ...credential, issuedAt, expiresAt: issuedAt + (request?.lifetimeMs ?? Math.min(...lifetimes)) };
}

/**
 * Makes an estimated token wait with the certificates, unless the node may need a new one. Waits that began without the
 * node's request end with it, because its time tests the estimate.
 */
export function withEstimatedWaits(
  waits: WaitingRenewal[],
  { node, isRequested, tokenLifetimeMs }: WaitClues,
): WaitingRenewal[] {
  const [first] = waits.toSorted((a, b) => a.until - b.until);
  if (first === undefined || !isEstimate(node)) return waits;
  const withToken: WaitingRenewal[] = [...waits, { ...first, id: 'SERVER_TOKEN' }];
  if (!isRequested) return withToken.map((each) => ({ ...each, endsOnRequest: true }));
  return tokenLifetimeMs === undefined ? withToken : waits;
}

/** Returns true if a renewal has skipped an undated credential. The agent may then ask too late for it. */
export function isLeftBehind(node: NodeCredentials, credential: Credential): boolean {
  return !isEstimate(node) && isUndated(node, credential);
}

/** An agent asks while at least this share of the lifetime is left. */
const shareLeftAtRequest = 1 / 3;

/**
 * Returns how long the undated credentials that a renewal skips probably last. The agent plans its next request from that,
 * so it asks again even if a restore makes the site forget them.
 *
 * @param renewedMs the time until the first of the other credentials expires
 */
export function skippedValidityMs(renewedMs: number, granted: CredentialTerms['issueCertificate']): number {
  const lifetimes = [granted?.tls, granted?.ssh].flatMap((each) => each?.lifetimeMs ?? []);
  return Math.round(Math.min(renewedMs, ...lifetimes) * shareLeftAtRequest);
}
