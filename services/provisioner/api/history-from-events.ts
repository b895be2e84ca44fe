// Rebuilds a node's history from its events, including those of previous provisioner processes.

import { type Event, QueueCause, ReleaseCause } from '../../../shared/gen/slipway/provisioner/v1/events.js';
import { Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { fromDuration } from '../../../shared/grpc/time.js';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';
import {
  type HostHistory,
  maxRunsPerHost,
  type ReleasedHost,
  type RunRecord,
  unfinishedRunDefaults,
} from '../status/host-history.js';

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/**
 * Replays a node's events into a history.
 *
 * @param events oldest first; the oldest ones may have expired
 * @param instance this provisioner's instance ID; runs of other instances are marked `earlier`
 * @returns undefined if the events contain no run and no host record
 */
export function historyFromEvents(
  identity: Identity,
  events: readonly Event[],
  instance: string,
): HostHistory | undefined {
  const runs = new Map<string, Writable<RunRecord>>();
  let released: ReleasedHost | undefined;
  for (const event of events) {
    if (event.details?.$case === 'runStarted') runs.set(event.runId, startedRun(event, instance));
    const run = runs.get(event.runId);
    if (run !== undefined) applyEvent(run, event);
    released = hostAfter(event, released);
  }
  if (released === undefined && runs.size === 0) return undefined;
  const newest = [...runs.values()].reverse().slice(0, maxRunsPerHost);
  return { identity, runs: newest, released, loop: undefined, conflict: undefined };
}

function startedRun(event: Event, instance: string): RunRecord {
  const { fence = 0n, bootId = '' } = event.details?.$case === 'runStarted' ? event.details.value : {};
  return {
    // The casts are safe: the values were validated before they were logged.
    runId: event.runId as RunId,
    fence,
    bootId: bootId as BootId,
    startedAt: timeOf(event) ?? 0,
    ...unfinishedRunDefaults,
    ...(event.provisioner !== instance && { earlier: true }),
  };
}

/** Updates the run record with one of the run's events. */
function applyEvent(run: Writable<RunRecord>, event: Event): void {
  const { details } = event;
  switch (details?.$case) {
    case 'stepCompleted':
    case 'stepFailed':
      run.lastStep = nameOf(Step, details.value.step);
      return;
    case 'runFinished': {
      const { outcome, reason, message, duration, unsettled } = details.value;
      run.outcome = nameOf(Outcome, outcome);
      run.durationMs = duration && fromDuration(duration);
      Object.assign(run, { reason, message, unsettled });
      return;
    }
    case 'nodeConfirmed':
    case 'confirmationMissed':
      run.confirmation = details.$case === 'nodeConfirmed' ? 'CONFIRMED' : 'MISSED';
      run.confirmationAt = timeOf(event);
      return;
    case 'activationFailed':
      run.confirmation = 'ACTIVATION_FAILED';
      run.confirmationAt = timeOf(event);
      run.activationMessage = details.value.message;
      return;
    default:
  }
}

/** Returns the host's last known details after the event. Queueing or running the host clears its release. */
function hostAfter(event: Event, released: ReleasedHost | undefined): ReleasedHost | undefined {
  const { details } = event;
  const known = { ...(released ?? emptyHost), cause: undefined, at: undefined };
  switch (details?.$case) {
    case 'hostQueued': {
      const { cause, address, bootId } = details.value;
      const isNew = cause === QueueCause.ADMITTED;
      const isSighted = isNew || cause === QueueCause.NEW_BOOT;
      return {
        ...known,
        address,
        bootId: bootId as BootId,
        ...(isNew && { admittedAt: timeOf(event) }),
        ...(isSighted && { lastSightedAt: timeOf(event) }),
      };
    }
    case 'runStarted': {
      const { address, bootId } = details.value;
      return { ...known, address, bootId: bootId as BootId };
    }
    case 'hostReleased': {
      const cause = nameOf(ReleaseCause, details.value.cause) as ReleasedHost['cause'];
      return { ...(released ?? emptyHost), cause, at: timeOf(event) };
    }
    default:
      return released;
  }
}

const emptyHost: ReleasedHost = {
  cause: undefined,
  at: undefined,
  address: '',
  bootId: undefined,
  version: '',
  certificateSha256: '',
  discovery: '',
  admittedAt: undefined,
  lastSightedAt: undefined,
};

function timeOf({ time }: Event): number | undefined {
  return time?.getTime();
}

type Name<Enum> = Exclude<keyof Enum, 'UNSPECIFIED' | 'UNRECOGNIZED'>;

/** @returns undefined if the value is unset or was written by a later version */
export function nameOf<Enum extends Readonly<Record<string, number>>>(
  names: Enum,
  value: number,
): Name<Enum> | undefined {
  const [name] = Object.entries(names).find(([, number]) => number === value) ?? [];
  return name === 'UNSPECIFIED' || name === 'UNRECOGNIZED' ? undefined : (name as Name<Enum> | undefined);
}
