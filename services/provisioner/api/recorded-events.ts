// Reads the events that node records and histories are built from, and converts them from wire to domain types.

import type { Clock } from '../../../shared/async/clock.ts';
import {
  BindingChange,
  Event,
  IncompleteState,
  OperatorAction,
  QueueCause,
  ReleaseCause,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { HostState, Outcome, Step, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { fromWireServiceProblems } from '../../../shared/grpc/installation.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.ts';
import { isCredentialId } from '../../../shared/model/installation.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { ProvisioningEvent } from '../model/event.ts';
import type { LogItem } from '../model/log-reader.ts';
import { activationCauseOf, runCauseOf } from '../model/message-causes.ts';
import type { FailureReason } from '../model/outcome.ts';
import { type EventStore, flushBeforeRead } from '../state/events/log/event-store.ts';
import { isRecorded } from '../state/records/apply-event.ts';
import { type HistoryEvent, type HistoryLoader, historyOf } from '../state/records/history.ts';
import type { RecordedEventSource } from '../state/records/node-records.ts';
import { StoreError } from '../state/store/log-store.ts';
import { certificatesOfSummary } from './convert-summary.ts';

const batchSize = 1_000;
/** A history has only this many of a node's newest events. A run has about fifteen, or more with retries. */
const maxHistoryEvents = 300;

/** Returns the source that replays the log. Gaps, and events with values from a later version, are skipped. */
export function recordedEvents(
  log: Pick<EventStore, 'logId' | 'last' | 'read' | 'refresh' | 'flush' | 'newest' | 'onCommitted'>,
): RecordedEventSource {
  return {
    position: () => ({ logId: log.logId, sequence: log.last }),
    committed: () => log.flush(),
    onCommitted: (listener) => log.onCommitted(listener),
    async findRun(identity, runId) {
      const items = await log.newest(identity, maxHistoryEvents).catch((error: unknown) => {
        if (error instanceof StoreError) return [];
        throw error;
      });
      const ofRun = items.filter(({ header }) => header.runId === runId);
      return historyOf(ofRun.flatMap(decode).reverse()).runs.get(runId);
    },
    async *after(sequence, isWanted) {
      await log.refresh();
      const end = log.last;
      for (let cursor = sequence; cursor < end;) {
        const items = await log.read(cursor, batchSize);
        const newest = items.at(-1);
        if (newest === undefined) return;
        cursor = newest.kind === 'GAP' ? newest.last : newest.sequence;
        yield items
          .filter(
            (item) => item.kind === 'EVENT' && isRecorded(item.header) && isWanted(item.header.identity),
          )
          .flatMap(decode);
      }
    },
  };
}

/** Returns the function that loads a node's history for GetHost. */
export function createHistoryLoader(
  events: Pick<EventStore, 'readOf' | 'flush'>,
  clock: Clock,
  log: Pick<Logger, 'warn'>,
): HistoryLoader {
  return async (identity) => {
    await flushBeforeRead(events, clock);
    try {
      const range = { order: 'NEWEST_FIRST', at: Number.MAX_SAFE_INTEGER, max: maxHistoryEvents } as const;
      return historyOf((await events.readOf(identity, range)).flatMap(decode).reverse());
    } catch (err) {
      // The caller may be investigating this very failure, so GetHost still answers from the node's record.
      log.warn(
        { event: 'history_load_failed', err, identity },
        "cannot read the node's history from the event log",
      );
      return undefined;
    }
  };
}

function decode(item: LogItem): HistoryEvent[] {
  if (item.kind === 'GAP') return [];
  const wire = Event.decode(item.bytes);
  const at = wire.time?.getTime() ?? 0;
  const event = toDomainEvent(wire, at, item.header.configurationDigest ?? '');
  return event === undefined ? [] : [{ event, at, provisioner: wire.provisioner }];
}

/** The casts are safe: the values were validated before they were logged. */
function toDomainEvent(wire: Event, at: number, configurationDigest: string): ProvisioningEvent | undefined {
  const host = { identity: wire.identity as Identity };
  const run = { ...host, runId: wire.runId as RunId };
  const msUntil = (time: Date | undefined) => time && time.getTime() - at;
  const { details, node } = wire;
  const certificates = certificatesOfSummary(node);
  switch (details?.$case) {
    case 'hostQueued': {
      const { address, bootId } = details.value;
      const cause = nameOf(QueueCause, details.value.cause) ?? 'ADMITTED';
      return {
        type: 'HOST_QUEUED',
        ...host,
        cause,
        address,
        bootId: bootId as BootId,
        unexpectedReturn: details.value.unexpectedReturn || undefined,
        requestedBy: details.value.requestedBy,
      };
    }
    case 'hostReleased': {
      const cause = nameOf(ReleaseCause, details.value.cause);
      if (cause === undefined || cause === 'LEADERSHIP_LOST') return undefined;
      return { type: 'HOST_RELEASED', ...host, cause, message: details.value.message };
    }
    case 'runStarted': {
      const { fence, address, bootId, failuresInARow: failuresInRow } = details.value;
      return { type: 'RUN_STARTED', ...run, fence, address, bootId: bootId as BootId, failuresInRow };
    }
    case 'stepCompleted':
    case 'stepFailed': {
      // A history needs only the step that a run has reached.
      const step = nameOf(Step, details.value.step);
      return step && { type: 'STEP_COMPLETED', ...run, step, tries: 0, durationMs: 0 };
    }
    case 'runFinished': {
      const { value } = details;
      const outcome = nameOf(Outcome, value.outcome);
      const nextState = nameOf(HostState, value.nextState);
      if (outcome === undefined || nextState === undefined || nextState === 'RUNNING') return undefined;
      const lastStep = nameOf(Step, value.lastStep);
      return {
        type: 'RUN_FINISHED',
        ...run,
        outcome,
        reason: value.reason as FailureReason | '',
        cause: runCauseOf({ ...value, outcome, lastStep }),
        message: value.message,
        durationMs: msOf(value.duration),
        nextState,
        nextStateMs: msUntil(value.nextStateUntil),
        lastStep,
        unsettled: value.unsettled,
        configurationDigest,
        failuresInRow: value.failuresInARow,
        credentialExpiresAt: value.credentialExpiresAt?.getTime(),
        bootId: value.bootId as BootId | undefined,
        upgradedFrom: value.upgradedFrom,
        incomplete: nameOf(IncompleteState, value.incomplete),
        profile: value.profile,
        revision: value.revision,
        certificates,
      };
    }
    case 'nodeConfirmed': {
      const { onItsOwnWord, after } = details.value;
      const digest = Buffer.from(details.value.configurationDigest).toString('hex');
      return {
        type: 'NODE_CONFIRMED',
        ...run,
        configurationDigest: digest,
        onItsOwnWord,
        afterMs: after && msOf(after),
        serviceProblems: fromWireServiceProblems(details.value.serviceProblems),
        sent: node && {
          profile: node.profile || undefined,
          revision: node.revision || undefined,
          certificates,
        },
      };
    }
    case 'nodeReconfirmed':
      return { type: 'NODE_RECONFIRMED', ...run, ...details.value, bootId: details.value.bootId as BootId };
    case 'operatorCommand': {
      const { value } = details;
      const action = nameOf(OperatorAction, value.action);
      return action && { type: 'OPERATOR_COMMAND', ...run, ...value, action, bootId: value.bootId as BootId };
    }
    case 'bindingChanged': {
      const { token: enrolmentToken, ...value } = details.value;
      const change = nameOf(BindingChange, value.change);
      return change && { type: 'BINDING_CHANGED', ...host, ...value, change, enrolmentToken };
    }
    case 'updateStarted': {
      const credentials = details.value.credentials.filter(isCredentialId);
      return {
        type: 'UPDATE_STARTED',
        ...run,
        ...details.value,
        deadline: details.value.deadline?.getTime() ?? 0,
        credentials: credentials.length > 0 ? credentials : undefined,
      };
    }
    case 'updateFinished': {
      const state = nameOf(UpdateState, details.value.state);
      if (state === undefined || state === 'PENDING' || state === 'CONFIRMED') return undefined;
      return { type: 'UPDATE_FINISHED', ...run, ...details.value, state };
    }
    case 'updateConfirmed': {
      const credentialExpiresAt = details.value.credentialExpiresAt?.getTime();
      return { type: 'UPDATE_CONFIRMED', ...run, ...details.value, credentialExpiresAt, certificates };
    }
    case 'updateFailed': {
      const cause = activationCauseOf(details.value.message, details.value.cause);
      return { type: 'UPDATE_FAILED', ...run, ...details.value, cause };
    }
    case 'confirmationMissed':
      return { type: 'CONFIRMATION_MISSED', ...run, timeoutMs: msOf(details.value.timeout) };
    case 'activationFailed': {
      const { message, failuresInARow: failuresInRow, nextAttemptAt } = details.value;
      const cause = activationCauseOf(message, details.value.cause);
      return {
        type: 'ACTIVATION_FAILED',
        ...run,
        cause,
        message,
        failuresInRow,
        backoffMs: msUntil(nextAttemptAt),
      };
    }
    case 'provisionLoop': {
      const { times, within, until } = details.value;
      return {
        type: 'PROVISION_LOOP',
        ...host,
        times,
        withinMs: msOf(within),
        backoffMs: msUntil(until) ?? 0,
      };
    }
    case 'nodeConflict': {
      const { address, bootId, newcomerAddress, newcomerBootId } = details.value;
      const newcomer = {
        newcomerAddress,
        newcomerBootId: (newcomerBootId || undefined) as BootId | undefined,
      };
      return { type: 'NODE_CONFLICT', ...host, address, bootId: bootId as BootId, ...newcomer };
    }
    default:
      return undefined;
  }
}

function msOf(duration: Parameters<typeof fromDuration>[0]): number {
  return duration === undefined ? 0 : fromDuration(duration);
}

type Name<Enum> = Exclude<keyof Enum, 'UNSPECIFIED' | 'UNRECOGNIZED'>;

/** Returns undefined if the value is unset or was written by a later version. */
function nameOf<Enum extends Readonly<Record<string, number>>>(
  names: Enum,
  value = 0,
): Name<Enum> | undefined {
  return Object.keys(names).find((name) => value > 0 && names[name] === value) as Name<Enum> | undefined;
}
