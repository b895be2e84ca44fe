// Serialises provisioning events. The event log stores them in wire format, so each is encoded only once.

import { BinaryWriter } from '@bufbuild/protobuf/wire';
import {
  BindingChange,
  Event,
  EventType,
  IncompleteState,
  OperatorAction,
  QueueCause,
  ReleaseCause,
} from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { HostState, Outcome, Step, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { toWireServiceProblems } from '../../../shared/grpc/installation.js';
import { optionalTimestamp, toDuration, toTimestamp } from '../../../shared/grpc/time.js';
import { activationReason } from '../../../shared/model/activation-failure.js';
import type { ProvisioningEvent } from '../model/event.js';
import type { EncodeEvent } from '../state/events/log/event-log.js';
import { toWireSummary } from './convert-summary.js';

/** Identifies the provisioner that emits the events. */
export interface EventOrigin {
  readonly site: string;
  /** This provisioner's instance id. */
  readonly provisioner: string;
}

type Details = NonNullable<Event['details']>;

/** Text fields are truncated to this length. */
const maxTextBytes = 4096;

/** Returns a function that serialises an event as slipway.provisioner.v1.Event. */
export function eventEncoder({ site, provisioner }: EventOrigin): EncodeEvent {
  // One writer is reused, because a new one would have to grow its buffer for every event.
  let writer = new BinaryWriter();
  return (event, { sequence, id, at }) => {
    const message = {
      sequence: BigInt(sequence),
      id,
      time: toTimestamp(at),
      site,
      provisioner,
      identity: 'identity' in event ? event.identity : '',
      runId: ('runId' in event && event.runId) || '',
      type: EventType[event.type],
      node: event.node && toWireSummary(event.node),
      details: detailsOf(event, at),
    };
    try {
      return Event.encode(message, writer).finish();
    } catch (error) {
      // The writer may contain a partial event.
      writer = new BinaryWriter();
      throw error;
    }
  };
}

function detailsOf(event: ProvisioningEvent, at: number): Details {
  switch (event.type) {
    case 'HOST_QUEUED': {
      const { address, bootId, unexpectedReturn } = event;
      const requestedBy = event.requestedBy && truncate(event.requestedBy);
      const value = { cause: QueueCause[event.cause], address, bootId, unexpectedReturn, requestedBy };
      return { $case: 'hostQueued', value };
    }
    case 'HOST_DROPPED': {
      const { count, examples } = event;
      return { $case: 'hostDropped', value: { count: BigInt(count), examples: [...examples] } };
    }
    case 'HOST_RELEASED': {
      const value = { cause: ReleaseCause[event.cause], message: truncate(event.message) };
      return { $case: 'hostReleased', value };
    }
    case 'RUN_STARTED': {
      const { fence, bootId, address, failuresInRow: failuresInARow } = event;
      return { $case: 'runStarted', value: { fence, bootId, address, failuresInARow } };
    }
    case 'STEP_COMPLETED': {
      const { tries, durationMs } = event;
      const value = { step: Step[event.step], tries, duration: toDuration(durationMs) };
      return { $case: 'stepCompleted', value };
    }
    case 'STEP_FAILED':
      return { $case: 'stepFailed', value: stepFailed(event) };
    case 'RUN_FINISHED':
      return { $case: 'runFinished', value: runFinished(event, at) };
    case 'NODE_CONFIRMED': {
      const { onItsOwnWord, afterMs } = event;
      const configurationDigest = Buffer.from(event.configurationDigest, 'hex');
      const after = afterMs === undefined ? undefined : toDuration(afterMs);
      const serviceProblems = toWireServiceProblems(event.serviceProblems);
      return { $case: 'nodeConfirmed', value: { configurationDigest, onItsOwnWord, after, serviceProblems } };
    }
    case 'NODE_RECONFIRMED':
      return {
        $case: 'nodeReconfirmed',
        value: {
          address: event.address,
          bootId: event.bootId,
          configurationDigest: event.configurationDigest,
        },
      };
    case 'ADDRESS_CHANGED':
      return {
        $case: 'addressChanged',
        value: { address: event.address, previousAddress: event.previousAddress },
      };
    case 'NODE_CHANGED':
      return { $case: 'nodeChanged', value: {} };
    case 'CONFIRMATION_MISSED':
      return { $case: 'confirmationMissed', value: { timeout: toDuration(event.timeoutMs) } };
    case 'ACTIVATION_FAILED': {
      const { message, failuresInRow: failuresInARow, backoffMs } = event;
      const nextAttemptAt = backoffMs === undefined ? undefined : toTimestamp(at + backoffMs);
      return {
        $case: 'activationFailed',
        value: {
          message: truncate(message),
          failuresInARow,
          nextAttemptAt,
          reason: activationReason(event.cause),
          cause: event.cause,
        },
      };
    }
    case 'PROVISION_LOOP': {
      const { times, withinMs, backoffMs } = event;
      const value = { times, within: toDuration(withinMs), until: toTimestamp(at + backoffMs) };
      return { $case: 'provisionLoop', value };
    }
    case 'NODE_CONFLICT': {
      const { address, bootId, newcomerAddress, newcomerBootId = '' } = event;
      return { $case: 'nodeConflict', value: { address, bootId, newcomerAddress, newcomerBootId } };
    }
    case 'OPERATOR_COMMAND': {
      const { address, bootId, unsettled = false, force = false } = event;
      const command = { action: OperatorAction[event.action], by: truncate(event.by) };
      return { $case: 'operatorCommand', value: { ...command, address, bootId, unsettled, force } };
    }
    case 'WEBHOOK_SKIPPED': {
      const { by, webhook, eventId } = event;
      return { $case: 'webhookSkipped', value: { by: truncate(by), webhook, eventId } };
    }
    case 'BINDING_CHANGED': {
      const { change, nodeKey, previousNodeKey, enrolmentToken: token, by } = event;
      return {
        $case: 'bindingChanged',
        value: { change: BindingChange[change], nodeKey, previousNodeKey, token, by },
      };
    }
    case 'UPDATE_STARTED': {
      const { renewal, by, force, revision, cause, fingerprint, allowRemoval, rollout } = event;
      const credentials = [...(event.credentials ?? [])];
      const deadline = toTimestamp(event.deadline);
      return {
        $case: 'updateStarted',
        value: {
          renewal,
          by: truncate(by),
          force,
          revision,
          deadline,
          credentials,
          cause,
          fingerprint,
          allowRemoval,
          rollout,
        },
      };
    }
    case 'UPDATE_FINISHED': {
      const value = { ...event, state: UpdateState[event.state], message: truncate(event.message) };
      return { $case: 'updateFinished', value };
    }
    case 'UPDATE_CONFIRMED': {
      const { credentialExpiresAt: expiresAt } = event;
      const credentialExpiresAt = optionalTimestamp(expiresAt);
      return { $case: 'updateConfirmed', value: { ...event, credentialExpiresAt } };
    }
    case 'UPDATE_FAILED':
      return { $case: 'updateFailed', value: { ...event, message: truncate(event.message) } };
    case 'ROLLOUT_COMMAND':
      return { $case: 'rolloutCommand', value: { ...event, by: truncate(event.by) } };
    case 'STORE_EXPORTED':
      return { $case: 'storeExported', value: { by: event.by } };
    case 'ENROLMENT_OPENED':
      return { $case: 'enrolmentOpened', value: { by: event.by } };
    case 'OPERATOR_REVOKED':
      return {
        $case: 'operatorRevoked',
        value: { by: event.by, holder: event.holder, keyHash: event.keyHash },
      };
    case 'PROFILES_PUBLISHED': {
      const { by, revision, previousRevision, commit, change } = event;
      return { $case: 'profilesPublished', value: { by, revision, previousRevision, commit, change } };
    }
    case 'CHANGE_UNDONE': {
      const { by, change, undo, revision, automatic } = event;
      return { $case: 'changeUndone', value: { by, change, undo, revision, automatic } };
    }
    case 'SECRET_SET':
      return { $case: 'secretSet', value: { by: event.by, name: event.name, node: event.forNode ?? '' } };
    case 'SECRET_DELETED':
      return { $case: 'secretDeleted', value: { by: event.by, name: event.name, node: event.forNode ?? '' } };
    case 'TOKEN_ISSUED':
      return { $case: 'tokenIssued', value: { by: event.by, fingerprint: event.fingerprint } };
    case 'TOKEN_REVOKED':
      return { $case: 'tokenRevoked', value: { by: event.by, fingerprint: event.fingerprint } };
    case 'HOOK_OUTPUT_REQUEST':
      return { $case: 'hookOutputRequest', value: { by: event.by } };
    case 'PAUSED':
      return { $case: 'paused', value: { by: truncate(event.by), message: truncate(event.message) } };
    case 'RESUMED':
      return { $case: 'resumed', value: { by: truncate(event.by), message: truncate(event.message) } };
    case 'PROBLEM_STARTED':
      return { $case: 'problemStarted', value: { ...event, members: [...event.members] } };
    case 'PROBLEM_ENDED':
      return { $case: 'problemEnded', value: { ...event, members: [...event.members] } };
    case 'BREAKER_OPENED': {
      const { failures, reason, message } = event;
      return { $case: 'breakerOpened', value: { failures, reason, message: truncate(message) } };
    }
    case 'BREAKER_CLOSED':
      return { $case: 'breakerClosed', value: { after: toDuration(event.afterMs) } };
  }
}

function stepFailed(event: Extract<ProvisioningEvent, { type: 'STEP_FAILED' }>) {
  const { step, attempt, code, reason, message, willRetry, durationMs } = event;
  const duration = toDuration(durationMs);
  return {
    step: Step[step],
    attempt,
    code,
    reason: truncate(reason),
    message: truncate(message),
    willRetry,
    duration,
  };
}

function runFinished(event: Extract<ProvisioningEvent, { type: 'RUN_FINISHED' }>, at: number) {
  const { outcome, reason, message, durationMs, nextState, nextStateMs, unsettled, failuresInRow } = event;
  return {
    outcome: Outcome[outcome],
    reason,
    cause: event.cause,
    message: truncate(message),
    duration: toDuration(durationMs),
    nextState: HostState[nextState],
    nextStateUntil: nextStateMs === undefined ? undefined : toTimestamp(at + nextStateMs),
    unsettled,
    failuresInARow: failuresInRow,
    credentialExpiresAt: optionalTimestamp(event.credentialExpiresAt),
    lastStep: event.lastStep && Step[event.lastStep],
    bootId: event.bootId,
    upgradedFrom: event.upgradedFrom && truncate(event.upgradedFrom),
    incomplete: event.incomplete && IncompleteState[event.incomplete],
    profile: event.profile,
    revision: event.revision,
  };
}

/** Truncates text to `maxTextBytes`. Messages from nodes and helpers can be of any length. */
function truncate(text: string): string {
  if (text.length * 3 <= maxTextBytes) return text;
  const bytes = Buffer.from(text);
  if (bytes.length <= maxTextBytes) return text;
  let end = maxTextBytes - Buffer.byteLength('…');
  // Avoid splitting a UTF-8 character.
  while (((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return `${bytes.toString('utf8', 0, end)}…`;
}
