// Computes a node's record from its previous record and a provisioning event. All functions are pure. Applying a
// record's latest events again gives the same record, which makes replay safe.

import { activationReason } from '../../../shared/model/activation-failure.js';
import type { Identity, RunId } from '../../../shared/model/identity.js';
import type { EventOf, ProvisioningEvent } from '../model/event.js';
import {
  isLoopReturn,
  isWithin,
  lastUnconfirmedRun,
  maxConsecutiveUpgrades,
  recentReturns,
  recentUpgrades,
  upgradedBootMs,
} from '../model/node-past.js';
import {
  findRun,
  lastFinishedRun,
  type NodeRecord,
  type NodeState,
  type RecordedRun,
} from '../model/node-record.js';
import { applyToRun, maxMessageLength, startedRun } from './apply-to-run.js';
import { storableText } from './storable-text.js';

const recordedTypes = [
  'HOST_QUEUED',
  'HOST_RELEASED',
  'RUN_STARTED',
  'RUN_FINISHED',
  'NODE_CONFIRMED',
  'NODE_RECONFIRMED',
  'CONFIRMATION_MISSED',
  'ACTIVATION_FAILED',
  'PROVISION_LOOP',
  'NODE_CONFLICT',
  'OPERATOR_COMMAND',
] as const;

/** An event that can change a record. */
export type RecordedEvent = EventOf<(typeof recordedTypes)[number]>;

/** Accepts an event or its header. */
export function isRecorded<T extends Pick<ProvisioningEvent, 'type'>>(
  event: T,
): event is T & Pick<RecordedEvent, 'type'> {
  return (recordedTypes as readonly string[]).includes(event.type);
}

/** The properties to replace, or undefined to leave the record as it is. */
export type Change = Partial<NodeRecord> | undefined;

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
    unconfirmedRun: undefined,
    confirmed: undefined,
    configuredBoot: undefined,
    expectConfigured: false,
    returnRequested: undefined,
    reprovisionedBy: undefined,
    callInFlight: undefined,
    unexpectedReturnAt: undefined,
    failures: 0,
    rollbacks: undefined,
    provisioned: undefined,
    returns: undefined,
    upgrades: undefined,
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
  if (before === undefined && !createsRecord(event)) return undefined;
  const record = before ?? newRecord(event.identity, at);
  return withChange(record, changeOf(record, event, at), at);
}

function createsRecord(event: RecordedEvent): boolean {
  if (event.type === 'OPERATOR_COMMAND') return event.action !== 'RESTART' && event.unsettled !== true;
  return event.type !== 'HOST_RELEASED' && event.type !== 'NODE_CONFLICT';
}

/** Returns true if the event queues a confirmed node that nobody asked to return to provisioning mode. */
export function isUnexpectedReturn(record: NodeRecord, event: EventOf<'HOST_QUEUED'>, at: number): boolean {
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
  { bootId }: EventOf<'HOST_QUEUED'>,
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
    case 'NODE_RECONFIRMED':
      return { ...running(record, at), ...atBoot(record, event), configuredBoot: event.bootId };
    case 'CONFIRMATION_MISSED':
      return missed(record, event, at);
    case 'OPERATOR_COMMAND':
      return { ...commanded(record, event, at), ...callEnded(record, event.runId) };
    case 'ACTIVATION_FAILED':
      return rolledBack(record, event, at);
    case 'PROVISION_LOOP': {
      const loop = { times: event.times, withinMs: event.withinMs };
      const message = `the node returned to provisioning mode ${event.times} times in a short time`;
      const nextRetryAt = at + Math.floor(event.backoffMs);
      const returns = returned(record, record.provisioned?.runId, at);
      const change = { ...returns, loop, nextRetryAt, expectConfigured: false, released: undefined };
      return record.state === 'FAILED' ? change : { ...change, state: 'WAITING', message };
    }
    case 'NODE_CONFLICT':
      return {
        conflict: { at, address: event.address, newcomerAddress: storableText(event.newcomerAddress, 300) },
      };
  }
}

function queued(record: NodeRecord, event: EventOf<'HOST_QUEUED'>, at: number): Change {
  const { cause, bootId, requestedBy } = event;
  const isSighted = cause === 'ADMITTED' || cause === 'NEW_BOOT';
  return {
    // A node that left without a run starts afresh.
    ...(record.run === undefined && record.state === 'FAILED' && { reason: '', message: '' }),
    ...(isSighted &&
      requestedBy === undefined &&
      isLoopReturn(record, bootId) &&
      returned(record, record.provisioned?.runId, at)),
    ...(requestedBy !== undefined && returnRequested(requestedBy)),
    ...atBoot(record, event),
    state: 'WAITING',
    expectConfigured: record.expectConfigured && !isReturn(record, event, at),
    unexpectedReturnAt: event.unexpectedReturn === true ? at : record.unexpectedReturnAt,
    nextRetryAt: undefined,
    released: undefined,
    admittedAt: cause === 'ADMITTED' ? at : record.admittedAt,
    lastSightedAt: isSighted ? at : record.lastSightedAt,
  };
}

/** Events lack the certificate, so that of another boot is dropped. */
function atBoot(record: NodeRecord, { address, bootId }: Pick<NodeRecord, 'address' | 'bootId'>): Change {
  return { address, bootId, certificateSha256: bootId === record.bootId ? record.certificateSha256 : '' };
}

/** Counts a return to provisioning mode, at most once for the run that it follows. */
function returned(record: NodeRecord, runId: RunId | undefined, at: number): Change {
  if (runId === undefined) return undefined;
  const others = recentReturns(record, at).filter((each) => each.runId !== runId);
  return { provisioned: undefined, returns: [...others, { runId, at }] };
}

/** Exempts the node's next boot from loop detection and from the warning about an unexpected return. */
function returnRequested(by: string): Change {
  return { returnRequested: true, reprovisionedBy: storableText(by, 255), provisioned: undefined };
}

/** Ends a series of upgrades. The latest boots are kept, because sightings of them may still arrive. */
function upgradesEnded({ upgrades }: NodeRecord, now: number): Change {
  const kept = upgrades?.flatMap(({ bootId, at }) =>
    isWithin(upgradedBootMs, at, now) ? { bootId, at } : [],
  );
  return { upgrades: kept?.length ? kept : undefined };
}

export function callEnded({ callInFlight }: NodeRecord, runId: RunId | undefined): Change {
  return callInFlight?.runId === runId ? { callInFlight: undefined } : undefined;
}

function commanded(record: NodeRecord, event: EventOf<'OPERATOR_COMMAND'>, at: number): Change {
  const { action, runId = '', bootId, unsettled = false } = event;
  const by = storableText(event.by, 255);
  switch (action) {
    case 'PROVISION':
      return {
        ...upgradesEnded(record, at),
        provisioned: undefined,
        returnRequested: record.confirmed === undefined ? record.returnRequested : true,
      };
    case 'REPROVISION': {
      // The node can return, and even be provisioned, before its reply arrives.
      if ((record.run?.runId ?? '') > runId) return { unexpectedReturnAt: undefined };
      const requested = { ...returnRequested(by), configuredBoot: bootId };
      if (unsettled) return requested;
      const message = `an operator returned the node to provisioning mode (${by})`;
      const waiting = { state: 'WAITING', reason: '', message, expectConfigured: false } as const;
      return { ...requested, ...waiting, address: event.address, unexpectedReturnAt: undefined };
    }
    case 'SHUTDOWN':
      if (unsettled) return undefined;
      return {
        ...atBoot(record, event),
        state: 'SHUT_DOWN',
        reason: '',
        message: `an operator shut the node down (${by})`,
        configuredBoot: record.expectConfigured ? bootId : record.configuredBoot,
        nextRetryAt: undefined,
      };
    case 'RESTART':
    case 'RELEASE':
      return undefined;
  }
}

function released(record: NodeRecord, { cause }: EventOf<'HOST_RELEASED'>, at: number): Change {
  // The backoff after an activation failure outlasts a release, unless an operator ends it.
  const hasLeft =
    cause === 'GONE' || cause === 'CONFIGURED' || cause === 'NOT_SIGHTED' || cause === 'QUEUE_FULL';
  const endsBackoff =
    cause === 'OPERATOR' || (hasLeft && !['ACTIVATION_FAILED', 'ROLLBACK_FAILED'].includes(record.reason));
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

function started(record: NodeRecord, event: EventOf<'RUN_STARTED'>, at: number): Change {
  const { runId, address, failuresInRow: failures } = event;
  const change = { state: 'RUNNING', address, loop: undefined, released: undefined } as const;
  if (record.run?.runId === runId) return change;
  const { rollbacks } = record;
  return {
    ...change,
    run: startedRun(event, at),
    previousRun: lastFinishedRun(record),
    unconfirmedRun: lastUnconfirmedRun(record),
    reprovisionedBy: undefined,
    failures,
    // Rollbacks expire together with the other failures.
    rollbacks: rollbacks && { ...rollbacks, count: Math.min(rollbacks.count, failures) },
  };
}

function finished(record: NodeRecord, event: EventOf<'RUN_FINISHED'>, at: number): Change {
  const { runId, outcome, configurationDigest } = event;
  // Run IDs are ordered by time. A former owner of the node can log the end of its run after a newer run began.
  if (record.run !== undefined && record.run.runId > runId) return withRuns(record, event, at);
  const startedAt = at - Math.round(event.durationMs);
  const start = findRun(record, runId) ?? {
    runId,
    fence: '0',
    bootId: record.bootId as RecordedRun['bootId'],
    startedAt,
  };
  const run = applyToRun(start, event, at);
  const backoffEnd = event.nextState === 'BACKING_OFF' ? at + Math.floor(event.nextStateMs ?? 0) : undefined;
  const change = {
    ...countsAfter(record, run, event, at),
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
    // A run that ends well does not reset the rollbacks; only a confirmation does.
    failures: Math.max(event.failuresInRow, record.rollbacks?.count ?? 0),
    nextRetryAt: backoffEnd,
    ...resultOf(record, event, run.message ?? ''),
  };
}

/** Updates the counts that detect provisioning loops and upgrade loops. */
function countsAfter(
  record: NodeRecord,
  run: RecordedRun,
  event: EventOf<'RUN_FINISHED'>,
  at: number,
): Change {
  const { runId, bootId } = run;
  if (event.reason === 'PROVISIONING_ENABLED') return returned(record, runId, at);
  if (event.outcome === 'PROVISIONED' && run.confirmation !== 'ACTIVATION_FAILED')
    return { ...upgradesEnded(record, at), provisioned: { runId, bootId } };
  if (event.upgradedFrom === undefined || record.run?.outcome !== undefined) return undefined;
  const from = storableText(event.upgradedFrom, 255);
  return {
    upgrades: [...recentUpgrades(record, at).slice(1 - maxConsecutiveUpgrades), { bootId, at, from }],
  };
}

function resultOf(record: NodeRecord, event: EventOf<'RUN_FINISHED'>, message: string): Partial<NodeRecord> {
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

/** Returns false if a self-reported confirmation must not change the record. */
export function isOpenToReport({ expectConfigured, returnRequested }: NodeRecord): boolean {
  // A configured node's identity is free, so any machine with a token can report an invented run under it.
  return !expectConfigured || returnRequested === true;
}

function confirmed(record: NodeRecord, event: EventOf<'NODE_CONFIRMED'>, at: number): Change {
  const { runId, onItsOwnWord, configurationDigest } = event;
  const isLatest = record.run?.runId === runId;
  if (onItsOwnWord && !isLatest && !isOpenToReport(record)) return undefined;
  const runs = withRuns(record, event, at);
  // Discovery repeats a report for some time, even after the node has returned to provisioning mode.
  if (record.confirmed !== undefined && !isLatest && record.confirmed.runId >= runId) return runs;
  const bootId = findRun(record, runId)?.bootId;
  const change = {
    ...runs,
    confirmed: { at, runId, bootId, configurationDigest },
    unconfirmedRun: undefined,
    rollbacks: undefined,
  };
  const hasNewerRun = (record.run?.runId ?? '') > runId && record.state === 'AWAITING_CONFIRMATION';
  const wasReprovisioned = isLatest && record.reprovisionedBy !== undefined && record.state === 'WAITING';
  if (hasNewerRun || wasReprovisioned) return change;
  return {
    ...change,
    ...running(record, at),
    // The node has restarted, so the certificate of the configured boot is obsolete.
    certificateSha256: bootId === undefined || record.bootId === bootId ? '' : record.certificateSha256,
  };
}

/** The node runs its confirmed configuration. */
function running(record: NodeRecord, at: number): Change {
  return {
    ...upgradesEnded(record, at),
    state: 'CONFIRMED',
    reason: '',
    message: '',
    expectConfigured: true,
    returnRequested: undefined,
    reprovisionedBy: undefined,
    failures: 0,
    rollbacks: undefined,
    nextRetryAt: undefined,
  };
}

function missed(record: NodeRecord, event: EventOf<'CONFIRMATION_MISSED'>, at: number): Change {
  if (record.confirmed?.runId === event.runId) return undefined;
  const runs = withRuns(record, event, at);
  if (record.run?.runId !== event.runId || record.state !== 'AWAITING_CONFIRMATION') return runs;
  return { ...runs, ...failed('CONFIRMATION_MISSED', 'the node did not confirm its configuration in time') };
}

function rolledBack(record: NodeRecord, event: EventOf<'ACTIVATION_FAILED'>, at: number): Change {
  const { runId, backoffMs, failuresInRow } = event;
  const change = {
    ...withRuns(record, event, at),
    rollbacks: { count: failuresInRow, runId },
    failures: Math.max(record.failures, failuresInRow),
    // The return to provisioning mode is explained, so it does not count towards a loop.
    provisioned: undefined,
  };
  if (backoffMs === undefined) return change;
  return {
    ...change,
    ...failed(activationReason(event.message), storableText(event.message, maxMessageLength)),
    expectConfigured: false,
    nextRetryAt: at + Math.floor(backoffMs),
    released: undefined,
  };
}

/** Applies an event to its run, if the record has that run. */
function withRuns(record: NodeRecord, event: RecordedEvent & { readonly runId: RunId }, at: number): Change {
  if (findRun(record, event.runId) === undefined) return undefined;
  const [run, previousRun, unconfirmedRun] = [record.run, record.previousRun, record.unconfirmedRun].map(
    (each) => each && applyToRun(each, event, at),
  );
  return { run, previousRun, unconfirmedRun };
}

function failed(reason: string, message: string): Pick<NodeRecord, 'state' | 'reason' | 'message'> {
  return { state: 'FAILED', reason, message };
}
