// Computes a node's record from its previous record and a provisioning event. All functions are pure. Applying a
// record's latest events again gives the same record, which makes replay safe.

import type { Identity, RunId } from '../../../shared/model/identity.js';
import type { ProvisioningEvent } from '../model/event.js';
import { lastFinishedRun, type NodeRecord, type NodeState, type RecordedRun } from '../model/node-record.js';
import { storableText } from './storable-text.js';

export const recordedTypes = [
  'HOST_QUEUED',
  'HOST_RELEASED',
  'RUN_STARTED',
  'RUN_FINISHED',
  'NODE_CONFIRMED',
  'CONFIRMATION_MISSED',
  'ACTIVATION_FAILED',
  'PROVISION_LOOP',
  'NODE_CONFLICT',
] as const;

type OfType<T extends ProvisioningEvent['type']> = Extract<ProvisioningEvent, { readonly type: T }>;

/** An event that can change a record. */
export type RecordedEvent = OfType<(typeof recordedTypes)[number]>;

/** The properties to replace, or undefined to leave the record as it is. */
export type Change = Partial<NodeRecord> | undefined;

const maxMessageLength = 1_000;
const maxActivationMessageLength = 4_096;
const noLabels = {};
/** How long after a confirmation a sighting of the boot that was configured can still be in transit. */
const lateSightingMs = 10 * 60_000;

/** Returns a record without history. It lists every property, so that all records share a V8 hidden class. */
export function newRecord(identity: Identity, at: number): NodeRecord {
  return {
    identity,
    state: 'WAITING',
    stateSince: at,
    firstSeenAt: at,
    updatedAt: at,
    reason: '',
    message: '',
    run: undefined,
    previousRun: undefined,
    confirmed: undefined,
    expectConfigured: false,
    returnRequested: undefined,
    unexpectedReturnAt: undefined,
    failures: 0,
    rollbacks: undefined,
    nextRetryAt: undefined,
    address: '',
    bootId: '',
    certificateSha256: '',
    source: undefined,
    discovery: undefined,
    version: '',
    labels: noLabels,
    credentialExpiresAt: undefined,
    admittedAt: undefined,
    lastSightedAt: undefined,
    released: undefined,
    loop: undefined,
    conflict: undefined,
  };
}

/** Applies a change and updates the record's times. Returns the same object if there is no change. */
export function withChange(record: NodeRecord, change: Change, at: number): NodeRecord {
  if (change === undefined) return record;
  const stateSince = (change.state ?? record.state) === record.state ? record.stateSince : at;
  return { ...record, ...change, stateSince, updatedAt: at };
}

/** Returns the record after the event, or undefined if the node has none and the event does not create one. */
export function applyEvent(
  before: NodeRecord | undefined,
  event: RecordedEvent,
  at: number,
): NodeRecord | undefined {
  if (before === undefined && (event.type === 'HOST_RELEASED' || event.type === 'NODE_CONFLICT'))
    return undefined;
  const record = before ?? newRecord(event.identity, at);
  return withChange(record, changeOf(record, event, at), at);
}

/** Returns true if the event queues a confirmed node that nobody asked to return to provisioning mode. */
export function isUnexpectedReturn(record: NodeRecord, event: OfType<'HOST_QUEUED'>, at: number): boolean {
  return isReturn(record, event, at) && record.returnRequested !== true && event.cause !== 'OPERATOR';
}

/** Returns the state of a node that has no run and no result of one. */
export function idleState({ expectConfigured, reason }: NodeRecord): NodeState {
  if (expectConfigured) return 'CONFIRMED';
  return reason === '' ? 'WAITING' : 'FAILED';
}

/**
 * A late sighting of the boot that was configured is not a return. The exception expires, because a restored
 * snapshot or another machine can have the same boot ID.
 */
function isReturn(
  { expectConfigured, confirmed }: NodeRecord,
  { bootId }: OfType<'HOST_QUEUED'>,
  at: number,
): boolean {
  const isLateSighting = confirmed?.bootId === bootId && at - confirmed.at < lateSightingMs;
  return expectConfigured && !isLateSighting;
}

function changeOf(record: NodeRecord, event: RecordedEvent, at: number): Change {
  switch (event.type) {
    case 'HOST_QUEUED':
      return queued(record, event, at);
    case 'HOST_RELEASED':
      return released(record, event, at);
    case 'RUN_STARTED':
      return started(record, event, at);
    case 'RUN_FINISHED':
      return finished(record, event, at);
    case 'NODE_CONFIRMED':
      return confirmed(record, event, at);
    case 'CONFIRMATION_MISSED':
      return missed(record, event.runId, at);
    case 'ACTIVATION_FAILED':
      return rolledBack(record, event, at);
    case 'PROVISION_LOOP': {
      const loop = { times: event.times, withinMs: event.withinMs };
      const message = `the node returned to provisioning mode ${event.times} times in a short time`;
      const nextRetryAt = at + Math.round(event.backoffMs);
      const change = { loop, nextRetryAt, expectConfigured: false, released: undefined };
      return record.state === 'FAILED' ? change : { ...change, state: 'WAITING', message };
    }
    case 'NODE_CONFLICT':
      return {
        conflict: { at, address: event.address, newcomerAddress: storableText(event.newcomerAddress, 300) },
      };
  }
}

function queued(record: NodeRecord, event: OfType<'HOST_QUEUED'>, at: number): Change {
  const { cause, address, bootId } = event;
  return {
    state: 'WAITING',
    address,
    bootId,
    certificateSha256: bootId === record.bootId ? record.certificateSha256 : '',
    expectConfigured: record.expectConfigured && !isReturn(record, event, at),
    unexpectedReturnAt: event.unexpectedReturn === true ? at : record.unexpectedReturnAt,
    nextRetryAt: undefined,
    released: undefined,
    admittedAt: cause === 'ADMITTED' ? at : record.admittedAt,
    lastSightedAt: cause === 'ADMITTED' || cause === 'NEW_BOOT' ? at : record.lastSightedAt,
  };
}

function released(record: NodeRecord, { cause }: OfType<'HOST_RELEASED'>, at: number): Change {
  // The backoff after an activation failure outlasts a release, unless an operator ends it.
  const hasLeft =
    cause === 'GONE' || cause === 'CONFIGURED' || cause === 'NOT_SIGHTED' || cause === 'QUEUE_FULL';
  const endsBackoff = cause === 'OPERATOR' || (hasLeft && record.reason !== 'ACTIVATION_FAILED');
  const change = { released: { cause, at }, nextRetryAt: endsBackoff ? undefined : record.nextRetryAt };
  if (record.state !== 'WAITING') return change;
  const state = idleState(record);
  if (state !== 'WAITING') return { ...change, state };
  switch (cause) {
    case 'GONE':
    case 'NOT_SIGHTED':
      return { ...change, ...gone };
    case 'CONFIGURED':
      return { ...change, ...configuredElsewhere };
    default:
      return change;
  }
}

export const gone: Partial<NodeRecord> = failed(
  'NODE_GONE',
  'the node stopped reporting before it was provisioned',
);
export const configuredElsewhere: Partial<NodeRecord> = failed(
  'NOT_PROVISIONING',
  'the node started with a configuration from elsewhere',
);

function started(record: NodeRecord, event: OfType<'RUN_STARTED'>, at: number): Change {
  const { runId, bootId, address } = event;
  const change = { state: 'RUNNING', address, loop: undefined, released: undefined } as const;
  if (record.run?.runId === runId) return change;
  const run = { runId, fence: event.fence.toString(), bootId, startedAt: at };
  return { ...change, run, previousRun: lastFinishedRun(record), failures: event.failuresInRow };
}

function finished(record: NodeRecord, event: OfType<'RUN_FINISHED'>, at: number): Change {
  const { runId, outcome, reason, lastStep, unsettled, configurationDigest } = event;
  // Run IDs are ordered by time. A former owner of the node can log the end of its run after a newer run began.
  if (record.run !== undefined && record.run.runId > runId) return undefined;
  const durationMs = Math.round(event.durationMs);
  const message = storableText(event.message, maxMessageLength);
  const start: RecordedRun =
    record.run?.runId === runId
      ? record.run
      : { runId, fence: '0', bootId: record.bootId as RecordedRun['bootId'], startedAt: at - durationMs };
  const ended = {
    outcome,
    endedAt: at,
    durationMs,
    reason,
    message,
    lastStep,
    unsettled,
    configurationDigest,
  };
  const run = { ...start, ...ended };
  const backoffEnd = event.nextState === 'BACKING_OFF' ? at + Math.round(event.nextStateMs ?? 0) : undefined;
  const change = {
    run,
    previousRun: undefined,
    credentialExpiresAt:
      outcome === 'PROVISIONED' && configurationDigest !== ''
        ? event.credentialExpiresAt
        : (event.credentialExpiresAt ?? record.credentialExpiresAt),
  };
  // The node's report can arrive before the run ends, and overrides the run's outcome.
  if (run.confirmation === 'ACTIVATION_FAILED') return { ...change, state: 'FAILED' };
  if (run.confirmation === 'CONFIRMED' || record.expectConfigured) return { ...change, state: 'CONFIRMED' };
  return {
    ...change,
    failures: event.failuresInRow,
    nextRetryAt: backoffEnd,
    ...resultOf(record, event, message),
  };
}

function resultOf(record: NodeRecord, event: OfType<'RUN_FINISHED'>, message: string): Partial<NodeRecord> {
  switch (event.outcome) {
    case 'PROVISIONED':
      // A run that skips a boot that is already provisioned has no confirmation of its own to wait for.
      if (record.run?.fence === '0' && event.configurationDigest === '') return { state: idleState(record) };
      return { state: 'AWAITING_CONFIRMATION', reason: '', message };
    case 'UPGRADED':
      return { state: 'WAITING', reason: '', message: `upgraded ${message}`.slice(0, maxMessageLength) };
    case 'SHUT_DOWN':
    case 'DEFERRED':
      return { state: event.outcome, reason: '', message };
    case 'FAILED':
    case 'UPGRADE_FAILED':
      return failed(event.reason, message);
    case 'SKIPPED_STALE':
      return record.reason === '' ? gone : { state: 'FAILED' };
    case 'SUPERSEDED':
    case 'CANCELLED':
      return { state: idleState(record) };
  }
}

function confirmed(
  record: NodeRecord,
  { runId, onItsOwnWord }: OfType<'NODE_CONFIRMED'>,
  at: number,
): Change {
  const isLatest = record.run?.runId === runId;
  // A configured node's identity is free, so any machine with a token can report an invented run under it.
  if (onItsOwnWord && !isLatest && record.expectConfigured && record.returnRequested !== true)
    return undefined;
  // Discovery repeats a report for some time, even after the node has returned to provisioning mode.
  if (record.confirmed !== undefined && !isLatest && record.confirmed.runId >= runId) return undefined;
  const runs = withRunResult(record, runId, { confirmation: 'CONFIRMED', confirmationAt: at });
  const bootId = [record.run, record.previousRun].find((run) => run?.runId === runId)?.bootId;
  const change = { ...runs, confirmed: { at, runId, bootId }, rollbacks: undefined };
  const isOvertaken =
    record.run !== undefined && record.run.runId > runId && record.state === 'AWAITING_CONFIRMATION';
  if (isOvertaken) return change;
  return {
    ...change,
    state: 'CONFIRMED',
    reason: '',
    message: '',
    expectConfigured: true,
    returnRequested: undefined,
    failures: 0,
    nextRetryAt: undefined,
    // The node has restarted, so the certificate of the configured boot is obsolete.
    certificateSha256: bootId === undefined || record.bootId === bootId ? '' : record.certificateSha256,
  };
}

function missed(record: NodeRecord, runId: RunId, at: number): Change {
  if (record.confirmed?.runId === runId) return undefined;
  const runs = withRunResult(record, runId, { confirmation: 'MISSED', confirmationAt: at });
  if (record.run?.runId !== runId || record.state !== 'AWAITING_CONFIRMATION') return runs;
  return { ...runs, ...failed('CONFIRMATION_MISSED', 'the node did not confirm its configuration in time') };
}

function rolledBack(record: NodeRecord, event: OfType<'ACTIVATION_FAILED'>, at: number): Change {
  const { runId, backoffMs, failuresInRow } = event;
  const activationMessage = storableText(event.message, maxActivationMessageLength);
  const result = { confirmation: 'ACTIVATION_FAILED', confirmationAt: at, activationMessage } as const;
  const change = {
    ...withRunResult(record, runId, result),
    rollbacks: { count: failuresInRow, runId },
    failures: Math.max(record.failures, failuresInRow),
  };
  if (backoffMs === undefined) return change;
  return {
    ...change,
    ...failed('ACTIVATION_FAILED', storableText(activationMessage, maxMessageLength)),
    expectConfigured: false,
    nextRetryAt: at + Math.round(backoffMs),
    released: undefined,
  };
}

function withRunResult({ run, previousRun }: NodeRecord, runId: RunId, result: Partial<RecordedRun>): Change {
  if (run?.runId === runId) return { run: { ...run, ...result } };
  return previousRun?.runId === runId ? { previousRun: { ...previousRun, ...result } } : undefined;
}

function failed(reason: string, message: string): Pick<NodeRecord, 'state' | 'reason' | 'message'> {
  return { state: 'FAILED', reason, message };
}
