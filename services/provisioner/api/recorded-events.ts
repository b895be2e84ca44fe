// Reads the events that node records are built from, and converts them from wire to domain types.

import { Event, QueueCause, ReleaseCause } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { HostState, Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { fromDuration } from '../../../shared/grpc/time.js';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';
import type { EventStore } from '../events/log/event-store.js';
import type { LogEvent } from '../model/log-reader.js';
import type { FailureReason } from '../model/outcome.js';
import { type RecordedEvent, recordedTypes } from '../records/apply-event.js';
import type { RecordedEventSource } from '../records/node-records.js';
import { nameOf } from './history-from-events.js';

const batchSize = 1_000;
const isRecordedType: ReadonlySet<string> = new Set(recordedTypes);

/** Returns the source that replays the log. Gaps, and events with values from a later version, are skipped. */
export function recordedEvents(
  log: Pick<EventStore, 'logId' | 'last' | 'read' | 'refresh' | 'flush'>,
): RecordedEventSource {
  return {
    position: () => ({ logId: log.logId, sequence: log.last }),
    committed: () => log.flush(),
    async *after(sequence, isWanted) {
      await log.refresh();
      const end = log.last;
      for (let cursor = sequence; cursor < end; ) {
        const items = await log.read(cursor, batchSize);
        const newest = items.at(-1);
        if (newest === undefined) return;
        cursor = newest.kind === 'GAP' ? newest.last : newest.sequence;
        yield items.flatMap((item) =>
          item.kind === 'EVENT' && isRecordedType.has(item.header.type) && isWanted(item.header.identity)
            ? decode(item)
            : [],
        );
      }
    },
  };
}

function decode(item: LogEvent): { event: RecordedEvent; at: number }[] {
  const wire = Event.decode(item.bytes);
  const at = wire.time?.getTime() ?? 0;
  const event = toRecordedEvent(wire, at, item.header.configurationDigest ?? '');
  return event === undefined ? [] : [{ event, at }];
}

/** The casts are safe: the values were validated before they were logged. */
function toRecordedEvent(wire: Event, at: number, configurationDigest: string): RecordedEvent | undefined {
  const host = { identity: wire.identity as Identity };
  const run = { ...host, runId: wire.runId as RunId };
  const msUntil = (time: Date | undefined) => time && time.getTime() - at;
  const { details } = wire;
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
    case 'runFinished': {
      const { value } = details;
      const outcome = nameOf(Outcome, value.outcome);
      const nextState = nameOf(HostState, value.nextState);
      if (outcome === undefined || nextState === undefined || nextState === 'RUNNING') return undefined;
      return {
        type: 'RUN_FINISHED',
        ...run,
        outcome,
        reason: value.reason as FailureReason | '',
        message: value.message,
        durationMs: msOf(value.duration),
        nextState,
        nextStateMs: msUntil(value.nextStateUntil),
        lastStep: undefined,
        unsettled: value.unsettled,
        configurationDigest,
        failuresInRow: value.failuresInARow,
        credentialExpiresAt: value.credentialExpiresAt?.getTime(),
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
      };
    }
    case 'confirmationMissed':
      return { type: 'CONFIRMATION_MISSED', ...run, timeoutMs: msOf(details.value.timeout) };
    case 'activationFailed': {
      const { message, failuresInARow: failuresInRow, nextAttemptAt } = details.value;
      return { type: 'ACTIVATION_FAILED', ...run, message, failuresInRow, backoffMs: msUntil(nextAttemptAt) };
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
