// Creates and changes node records, and defines the changes that several kinds of event share.

import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import { isWithin, recentReturns, upgradedBootMs } from '../../model/node-past.ts';
import type { NodeRecord, NodeState } from '../../model/node-record.ts';
import { refusalReason } from '../../model/outcome.ts';

/** The properties to replace, or undefined to leave the record as it is. */
export type Change = Partial<NodeRecord> | undefined;

const noLabels = {};

/** Returns a record without history. It lists every property, so that all records share a V8 hidden class. */
export function newRecord(identity: Identity, at: number): NodeRecord {
  return {
    identity,
    state: 'WAITING',
    stateSince: at,
    firstSeenAt: at,
    updatedAt: at,
    reason: '',
    cause: undefined,
    message: '',
    run: undefined,
    previousRun: undefined,
    unconfirmedRun: undefined,
    confirmed: undefined,
    configuredBoot: undefined,
    expectConfigured: false,
    returnRequested: undefined,
    reprovisionedBy: undefined,
    callInFlight: undefined,
    restarted: undefined,
    unexpectedReturnAt: undefined,
    failures: 0,
    rollbacks: undefined,
    provisioned: undefined,
    returns: undefined,
    upgrades: undefined,
    ignoredUpgrade: undefined,
    nextRetryAt: undefined,
    address: '',
    latestAddress: undefined,
    bootId: '',
    certificateSha256: '',
    source: undefined,
    discovery: undefined,
    version: '',
    labels: noLabels,
    credentialExpiresAt: undefined,
    profile: undefined,
    revision: undefined,
    certificates: undefined,
    unannounced: undefined,
    update: undefined,
    renewal: undefined,
    earlierFailure: undefined,
    missedUpdate: undefined,
    forcedBy: undefined,
    updatedBy: undefined,
    lastDelivered: undefined,
    installation: undefined,
    assessment: undefined,
    renewalFailures: undefined,
    waitingRenewals: undefined,
    rollbackFailedAt: undefined,
    agentFallback: undefined,
    checkIn: undefined,
    admittedAt: undefined,
    lastSightedAt: undefined,
    released: undefined,
    loop: undefined,
    retiredAt: undefined,
    retiredBy: undefined,
    conflict: undefined,
  };
}

/** Applies a change and updates the record's times. Returns the same object if there is no change. */
export function withChange(record: NodeRecord, change: Change, at: number): NodeRecord {
  if (change === undefined) return record;
  // A run or a report that was in progress must not bring a retired node back.
  if (record.retiredAt !== undefined && !('retiredAt' in change))
    return { ...record, ...change, ...retired(record.message), updatedAt: at };
  const stateSince = (change.state ?? record.state) === record.state ? record.stateSince : at;
  return { ...record, ...change, stateSince, updatedAt: at };
}

/** Returns the state of a node that has no run and no result of one. */
export function idleState({ expectConfigured, reason }: NodeRecord): NodeState {
  if (expectConfigured) return 'CONFIRMED';
  if (reason === refusalReason) return 'REFUSED';
  return reason === '' ? 'WAITING' : 'FAILED';
}

/** Events lack the certificate and the latest address, so those of another boot are dropped. */
export function atBoot(
  record: NodeRecord,
  { address, bootId }: Pick<NodeRecord, 'address' | 'bootId'>,
): Change {
  if (bootId === record.bootId) return { address };
  return { address, bootId, certificateSha256: '', latestAddress: undefined };
}

/** Counts a return to provisioning mode, at most once for the run that it follows. */
export function returned(record: NodeRecord, runId: RunId | undefined, at: number): Change {
  if (runId === undefined) return undefined;
  const others = recentReturns(record, at).filter((each) => each.runId !== runId);
  return { provisioned: undefined, returns: [...others, { runId, at }] };
}

/** Ends a series of upgrades. The latest boots are kept, because sightings of them may still arrive. */
export function upgradesEnded({ upgrades }: NodeRecord, now: number): Change {
  const kept = upgrades?.flatMap(({ bootId, at }) =>
    isWithin(upgradedBootMs, at, now) ? { bootId, at } : [],
  );
  return { upgrades: kept?.length ? kept : undefined };
}

export function callEnded({ callInFlight }: NodeRecord, runId: RunId | undefined): Change {
  return callInFlight?.runId === runId ? { callInFlight: undefined } : undefined;
}

export const gone: Partial<NodeRecord> = failed(
  'NODE_GONE',
  'the node stopped reporting before it was provisioned',
);
export const configuredElsewhere: Partial<NodeRecord> = failed(
  'NOT_PROVISIONING',
  'the node started with a configuration from elsewhere',
  'CONFIGURED_ELSEWHERE',
);

export function retired(message: string): Partial<NodeRecord> {
  return {
    state: 'SHUT_DOWN',
    reason: 'NODE_RETIRED',
    message,
    expectConfigured: false,
    nextRetryAt: undefined,
  };
}

export function failed(reason: string, message: string, cause?: string): Partial<NodeRecord> {
  return { state: 'FAILED', reason, cause, message };
}
