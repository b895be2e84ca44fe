// Computes a node's record from its previous record and a provisioning event. All functions are pure. Applying a
// record's latest events again gives the same record, which makes replay safe.

import type { EventOf, ProvisioningEvent } from '../../model/event.ts';
import { isLoopReturn } from '../../model/node-past.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { confirmed, finished, missed, rolledBack, running, started } from './apply-run-event.ts';
import { runReplaced, updated } from './apply-update-event.ts';
import {
  atBoot,
  type Change,
  callEnded,
  configuredElsewhere,
  gone,
  idleState,
  newRecord,
  retired,
  returned,
  upgradesEnded,
  withChange,
} from './record-change.ts';
import { storableText } from './storable-text.ts';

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
  'BINDING_CHANGED',
  'UPDATE_STARTED',
  'UPDATE_FINISHED',
  'UPDATE_CONFIRMED',
  'UPDATE_FAILED',
] as const;

/** An event that can change a record. */
export type RecordedEvent = EventOf<(typeof recordedTypes)[number]>;

/** Accepts an event or its header. */
export function isRecorded<T extends Pick<ProvisioningEvent, 'type'>>(
  event: T,
): event is T & Pick<RecordedEvent, 'type'> {
  return (recordedTypes as readonly string[]).includes(event.type);
}

/** How long after a confirmation a sighting of the boot that was configured can still be in transit. */
const lateSightingMs = 10 * 60_000;

/** Returns the record after the event, or undefined if the node then has none. */
export function applyEvent(
  before: NodeRecord | undefined,
  event: RecordedEvent,
  at: number,
): NodeRecord | undefined {
  if (isForgotten(event) || (before === undefined && !createsRecord(event))) return undefined;
  const record = before ?? newRecord(event.identity, at);
  return withChange(record, changeOf(record, event, at), at);
}

/** Returns true if the event deletes the node's record. */
export function isForgotten(event: ProvisioningEvent): boolean {
  return event.type === 'BINDING_CHANGED' && event.change === 'FORGOTTEN';
}

function createsRecord(event: RecordedEvent): boolean {
  if (event.type === 'OPERATOR_COMMAND')
    return event.action !== 'RESTART' && event.action !== 'CANCEL_UPDATE' && event.unsettled !== true;
  if ('renewal' in event) return false;
  return event.type !== 'HOST_RELEASED' && event.type !== 'NODE_CONFLICT' && event.type !== 'BINDING_CHANGED';
}

/** Returns true if the event queues a confirmed node whose return to provisioning mode was not requested. */
export function isUnexpectedReturn(record: NodeRecord, event: EventOf<'HOST_QUEUED'>, at: number): boolean {
  return isReturn(record, event, at) && record.returnRequested !== true && event.cause !== 'OPERATOR';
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
      return {
        ...(event.configurationDigest !== undefined &&
          runReplaced(record, event.runId, event.configurationDigest, at)),
        ...running(record, at),
        ...atBoot(record, event),
        configuredBoot: event.bootId,
      };
    case 'CONFIRMATION_MISSED':
      return missed(record, event, at);
    case 'OPERATOR_COMMAND':
      return { ...commanded(record, event, at), ...callEnded(record, event.runId) };
    case 'BINDING_CHANGED':
      if (event.change === 'RETIRED')
        return {
          ...retired(`an operator retired the name (${event.by})`),
          retiredAt: at,
          retiredBy: event.by,
        };
      // The operator expects another machine, so its return is no surprise.
      return event.by !== '' && record.confirmed !== undefined
        ? { returnRequested: true, provisioned: undefined }
        : undefined;
    case 'UPDATE_STARTED':
    case 'UPDATE_FINISHED':
    case 'UPDATE_CONFIRMED':
    case 'UPDATE_FAILED':
      return updated(record, event, at);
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
  const startsAfresh =
    record.state === 'SHUT_DOWN' || (record.run === undefined && record.state === 'FAILED');
  const isSighted = cause === 'ADMITTED' || cause === 'NEW_BOOT';
  return {
    // A node that was shut down, or left without a run, starts afresh.
    ...(startsAfresh && { reason: '', message: '' }),
    ...(isSighted &&
      requestedBy === undefined &&
      isLoopReturn(record, bootId) &&
      returned(record, record.provisioned?.runId, at)),
    ...(requestedBy !== undefined && returnRequested(requestedBy)),
    ...atBoot(record, event),
    state: 'WAITING',
    // Only a name whose retirement the store has lost is queued.
    retiredAt: undefined,
    retiredBy: undefined,
    expectConfigured: record.expectConfigured && !isReturn(record, event, at),
    unexpectedReturnAt: event.unexpectedReturn === true ? at : record.unexpectedReturnAt,
    nextRetryAt: undefined,
    released: undefined,
    admittedAt: cause === 'ADMITTED' ? at : record.admittedAt,
    lastSightedAt: isSighted ? at : record.lastSightedAt,
  };
}

/** Exempts the node's next boot from loop detection and from the warning about an unexpected return. */
function returnRequested(by: string): Change {
  return { returnRequested: true, reprovisionedBy: storableText(by, 255), provisioned: undefined };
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
      const forced = event.force && { forcedBy: event.runId };
      // The node can return, and even be provisioned, before its reply arrives.
      if ((record.run?.runId ?? '') > runId) return { ...forced, unexpectedReturnAt: undefined };
      const requested = { ...forced, ...returnRequested(by), configuredBoot: bootId };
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
    case 'CANCEL_UPDATE':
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
