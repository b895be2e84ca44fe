// Computes a host's waits, each with its cause and its deadline. All functions are pure.

import { count } from '../../../../../shared/text.ts';
import { backoffLeftMs } from '../../../model/node-past.ts';
import type { RecordedRun } from '../../../model/node-record.ts';
import { colon, formatSpan, formatTimestamp } from '../../diagnosis/format.ts';
import { runWaits } from './running.ts';
import type { HostFacts, Wait, WaitContext } from './wait.ts';

/** Returns the host's waits, the most important first. Empty if the host is not waiting. */
export function waitsOf(host: HostFacts, context: WaitContext): Wait[] {
  const { situation, isStale } = host;
  switch (situation.state) {
    case 'QUEUED':
      return [
        ...globalWaits(context),
        queueWait(situation.position, context),
        ...(isStale ? [sightingWait(host, context)] : []),
      ];
    case 'RUNNING':
      return runWaits(situation.progress, context);
    case 'HELD':
      return heldWaits(host, situation.until, context);
    case 'BACKING_OFF':
      return [
        delayWait(host, situation.until),
        ...confirmationWait(host),
        ...(isStale || context.discoveryMissing !== undefined ? [sightingWait(host, context)] : []),
        ...globalWaits(context),
      ];
    case 'RELEASED':
      return releasedWaits(host, context);
  }
}

function heldWaits(host: HostFacts, until: number, context: WaitContext): Wait[] {
  const { outcome, confirmation } = lastEnded(host) ?? {};
  const isDone = outcome === 'PROVISIONED' || outcome === 'SHUT_DOWN' || confirmation === 'CONFIRMED';
  return [
    { cause: 'HOLD', until, details: 'The hold keeps sightings of this boot from starting another run' },
    ...confirmationWait(host),
    ...(isDone ? [] : globalWaits(context)),
  ];
}

function releasedWaits(host: HostFacts, context: WaitContext): Wait[] {
  const { state, released, retiredAt } = host.record;
  const isStoppedByOperator =
    state === 'SHUT_DOWN' && (lastEnded(host)?.outcome !== 'SHUT_DOWN' || retiredAt !== undefined);
  const hasConfiguration = state !== 'WAITING' && released?.cause === 'CONFIGURED';
  if (state === 'CONFIRMED' || isStoppedByOperator || hasConfiguration) return [];
  const confirmation = confirmationWait(host);
  if (state === 'AWAITING_CONFIRMATION' && confirmation.length > 0) return confirmation;
  // A backoff or deferral in the record outlasts the host, and applies again when the node is admitted.
  const leftMs = backoffLeftMs(host.record, context.now);
  const delay = leftMs === 0 ? [] : [delayWait(host, context.now + leftMs)];
  return [
    ...pauseWait(context),
    sightingWait(host, context),
    ...delay,
    ...breakerWait(context),
    ...confirmation,
  ];
}

function queueWait(position: number, { workers }: WaitContext): Wait {
  const details = `The host is at position ${position} in the queue, with ${workers.busy} of ${count(workers.total, 'worker')} busy`;
  return { cause: 'TURN', details };
}

function delayWait(host: HostFacts, until: number): Wait {
  const isDeferred = host.record.loop === undefined && lastEnded(host)?.outcome === 'DEFERRED';
  return {
    cause: isDeferred ? 'DEFERRED' : 'BACKOFF',
    until,
    details: 'No run starts before this delay ends',
  };
}

function sightingWait({ lastSightedAt }: HostFacts, context: WaitContext): Wait {
  const { now, discoveryMissing, queueIsFull, queueLimit, intervalMs } = context;
  const cause = 'SIGHTING';
  if (discoveryMissing !== undefined)
    return { cause, details: `No nodes can be sighted: ${discoveryMissing}` };
  if (queueIsFull)
    return {
      cause,
      details: `The queue is full (queue_limit ${queueLimit}), so sightings of new hosts are dropped`,
    };
  const last =
    lastSightedAt === undefined
      ? ''
      : `, and this one was last sighted ${formatSpan(now - lastSightedAt)} ago`;
  return { cause, details: `Live nodes are sighted every ${formatSpan(intervalMs)}${last}` };
}

function confirmationWait({ pending }: HostFacts): Wait[] {
  if (pending === undefined) return [];
  const details =
    pending.run.outcome === 'PROVISIONED'
      ? 'The node has not yet reported that it started with the new configuration'
      : 'The node was configured by a run that could not restart it, and may still restart by itself';
  return [{ cause: 'CONFIRMATION', until: pending.until, details }];
}

/** Returns the waits that block all runs. */
function globalWaits(context: WaitContext): Wait[] {
  return [...pauseWait(context), ...leaseWait(context), ...breakerWait(context)];
}

function pauseWait({ pause }: WaitContext): Wait[] {
  if (pause === undefined) return [];
  const by = pause.by === '' ? '' : ` by ${pause.by}`;
  return [
    {
      cause: 'PAUSED',
      details: `Provisioning was paused at ${formatTimestamp(pause.since)}${by}${colon(pause.message)}`,
    },
  ];
}

function leaseWait({ suspendedReason }: WaitContext): Wait[] {
  if (suspendedReason === undefined) return [];
  return [{ cause: 'NOT_LEADER', details: `This member is suspended, because ${suspendedReason}` }];
}

function breakerWait({ breaker: { open, reason, message }, now }: WaitContext): Wait[] {
  if (open === undefined) return [];
  const details = `The helper has failed for every node since ${formatTimestamp(open.since)}, most recently with ${reason}${colon(message)}`;
  return [{ cause: 'BREAKER', until: open.nextProbeAt > now ? open.nextProbeAt : undefined, details }];
}

function lastEnded({ runs }: HostFacts): RecordedRun | undefined {
  // A run that was interrupted by a crash has no outcome, but its node can still confirm it or report a rollback.
  return runs.find(
    ({ outcome, confirmation }) =>
      outcome !== undefined || confirmation === 'CONFIRMED' || confirmation === 'ACTIVATION_FAILED',
  );
}
