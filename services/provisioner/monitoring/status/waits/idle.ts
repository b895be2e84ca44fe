// Computes the waits of a host that is held, backing off or released.

import { count } from '../../../../../shared/text.js';
import { formatAdvice, formatSpan, joinSentences } from '../../../diagnosis/format.js';
import { deferredByHelper, describeLastRun } from '../../../diagnosis/last-run.js';
import { loopAdvice } from '../../../diagnosis/provisioning.js';
import { staleAfterIntervals } from '../../../fleet/staleness.js';
import { backoffLeftMs } from '../../../model/node-past.js';
import type { RecordedRun } from '../../../model/node-record.js';
import {
  breakerWait,
  checkReportingAdvice,
  confirmationWait,
  globalWaits,
  pauseWait,
  sightingWait,
  staleWait,
} from './blockers.js';
import type { HostFacts, Wait, WaitContext } from './wait.js';

export function heldWaits(subject: HostFacts, until: number, context: WaitContext): Wait[] {
  const run = lastEnded(subject);
  const { summary, advice } = describeHoldCause(run);
  const message = joinSentences(summary, describeHoldEffect(run), formatAdvice(advice));
  // A host that was provisioned or shut down needs no further run, so a pause or an open breaker does not affect
  // it.
  const stopped = needsNoFurtherRun(run) ? [] : globalWaits(context);
  return [{ cause: 'HOLD', until, message }, ...confirmationWait(subject), ...stopped];
}

function needsNoFurtherRun(run: RecordedRun | undefined): boolean {
  return run?.outcome === 'PROVISIONED' || run?.outcome === 'SHUT_DOWN' || run?.confirmation === 'CONFIRMED';
}

function describeHoldCause(run: RecordedRun | undefined): ReturnType<typeof describeLastRun> {
  // A superseded run only leads to a hold if another provisioner superseded it.
  if (run?.outcome !== 'SUPERSEDED') return describeLastRun(run);
  return {
    summary: `Another provisioner of this site is provisioning the node: ${run.message}`,
    advice: 'Run only one provisioner per site',
  };
}

function describeHoldEffect(run: RecordedRun | undefined): string {
  return needsNoFurtherRun(run)
    ? 'The hold keeps late sightings from starting another run. A new boot in provisioning ' +
        'mode is queued immediately'
    : 'After the hold, the host is released and its next sighting queues it again';
}

export function backingOffWaits(subject: HostFacts, until: number, context: WaitContext): Wait[] {
  const run = lastEnded(subject);
  const isDeferred = subject.record.loop === undefined && run?.outcome === 'DEFERRED';
  const first: Wait = {
    cause: isDeferred ? 'DEFERRED' : 'BACKOFF',
    until,
    message: describeBackoff(subject, run),
  };
  const sighting = staleWait(
    subject,
    context,
    'the host will be released unless it is sighted before the backoff ends',
  );
  return [
    first,
    ...confirmationWait(subject),
    ...(sighting.length > 0 ? sighting : discoveryMissingWait(context)),
    ...globalWaits(context),
  ];
}

/** Staleness is not evaluated while no discovery service is connected. */
function discoveryMissingWait(context: WaitContext): Wait[] {
  if (context.discoveryMissing === undefined) return [];
  return [sightingWait(context, 'The host will still be run when the backoff ends')];
}

function describeBackoff(
  { record: { loop, failures: failuresInRow } }: HostFacts,
  run: RecordedRun | undefined,
): string {
  const { summary, advice } = describeLastRun(run);
  const next = 'After this delay, the host is queued if it was sighted recently, and otherwise released';
  if (loop !== undefined) {
    const frequency = `${count(loop.times, 'time', 'times')} within ${formatSpan(loop.withinMs)}`;
    const situation = `The node is looping: it returned to provisioning mode, or reported that it would, ${frequency}`;
    return joinSentences(situation, summary, next, formatAdvice(loopAdvice));
  }
  const isStreak =
    failuresInRow > 1 && run !== undefined && run.outcome !== 'REFUSED' && !isHelperDeferral(run);
  return joinSentences(
    isStreak ? `${failuresInRow} runs in a row have failed` : '',
    summary,
    next,
    formatAdvice(advice),
  );
}

function isHelperDeferral(run: RecordedRun): boolean {
  return run.outcome === 'DEFERRED' && deferredByHelper(run);
}

export function releasedWaits(subject: HostFacts, context: WaitContext): Wait[] {
  const run = lastEnded(subject);
  const { state, released, retiredAt } = subject.record;
  const isStoppedByOperator =
    state === 'SHUT_DOWN' && (run?.outcome !== 'SHUT_DOWN' || retiredAt !== undefined);
  const hasConfiguration = state !== 'WAITING' && released?.cause === 'CONFIGURED';
  if (state === 'CONFIRMED' || isStoppedByOperator || hasConfiguration) return [];
  const confirmation = confirmationWait(subject);
  if (state === 'AWAITING_CONFIRMATION' && confirmation.length > 0) return confirmation;
  const sighting = sightingWait(context, describeRelease(subject, run, context));
  const delay = remainingDelayWait(subject, run, context);
  return [...pauseWait(context), sighting, ...delay, ...breakerWait(context), ...confirmation];
}

/** A backoff or deferral in the record outlasts the host, and applies again when the node is admitted. */
function remainingDelayWait(
  { record }: HostFacts,
  run: RecordedRun | undefined,
  { now }: WaitContext,
): Wait[] {
  const leftMs = backoffLeftMs(record, now);
  if (leftMs === 0) return [];
  const isDeferred = record.loop === undefined && run?.outcome === 'DEFERRED';
  const message = 'No run starts before this delay ends, even if the node is sighted';
  return [{ cause: isDeferred ? 'DEFERRED' : 'BACKOFF', until: now + leftMs, message }];
}

/** Explains why the host was released and how it will be admitted again. */
function describeRelease(subject: HostFacts, run: RecordedRun | undefined, context: WaitContext): string {
  const { queueLimit, intervalMs } = context;
  const { summary, advice } = describeLastRun(run);
  const next = `The next sighting queues the host again; live nodes are sighted every ${formatSpan(intervalMs)}`;
  const sightingInfo = describeSighting(subject, context);
  // A node that was shut down is not expected to report.
  const sightingAdvice = run?.outcome === 'SHUT_DOWN' ? undefined : sightingInfo.advice;
  const allAdvice = formatAdvice([sightingAdvice, advice].filter((text) => text !== undefined).join('. '));
  const { released, state } = subject.record;
  if (state === 'WAITING' && subject.record.reprovisionedBy !== undefined)
    return joinSentences('An operator returned the node to provisioning mode', next);
  if (released === undefined && subject.runs.length === 0 && subject.record.admittedAt === undefined) {
    const why = 'The node was sighted during a pause or while the queue was full, and has not been queued';
    return joinSentences(why, next, formatAdvice(context.queueIsFull ? queueFullAdvice : ''));
  }
  // A previous process exited while it had the host.
  if (released === undefined)
    return joinSentences(describeRestart(subject), summary, next, sightingInfo.summary, allAdvice);
  switch (released.cause) {
    case 'GONE': {
      const gone = 'The node shut down or its lease expired';
      return joinSentences(gone, summary, next, sightingInfo.summary, allAdvice);
    }
    case 'NOT_SIGHTED':
      return joinSentences(
        'The retry was skipped because the last sighting was stale',
        summary,
        next,
        sightingInfo.summary,
        allAdvice,
      );
    case 'QUEUE_FULL': {
      const full = `The host could not be queued again because the queue is full (queue_limit ${queueLimit})`;
      const room = 'A later sighting queues it once there is room';
      return joinSentences(full, room, formatAdvice(queueFullAdvice));
    }
    case 'OPERATOR':
      return joinSentences('An operator released the host', summary, next, sightingInfo.summary, allAdvice);
    default:
      return joinSentences(summary, next, sightingInfo.summary, allAdvice);
  }
}

function describeRestart({ runs }: HostFacts): string {
  const [newest] = runs;
  const during = newest?.earlier && newest.outcome === undefined ? ' during its last run' : '';
  return `The node has not been sighted since the provisioner was restarted${during}`;
}

/** Describes the last sighting, with advice if the host is stale or the queue is full. */
function describeSighting(
  { lastSightedAt }: HostFacts,
  { now, intervalMs, discoveryMissing, queueIsFull, queueLimit }: WaitContext,
): { readonly summary: string; readonly advice: string | undefined } {
  if (lastSightedAt === undefined) return { summary: '', advice: undefined };
  const ago = now - lastSightedAt;
  const sighted = `The node was last sighted ${formatSpan(ago)} ago`;
  if (queueIsFull) {
    // Dropped sightings are not recorded per host, so this host may or may not be affected.
    const full = `The queue is full (queue_limit ${queueLimit}), so sightings of new hosts are dropped`;
    return { summary: joinSentences(sighted, full), advice: queueFullAdvice };
  }
  const isLong = ago > staleAfterIntervals * intervalMs && discoveryMissing === undefined;
  return { summary: sighted, advice: isLong ? checkReportingAdvice : undefined };
}

const queueFullAdvice = 'Increase queue_limit or workers if the delay is too long';

function lastEnded({ runs }: HostFacts): RecordedRun | undefined {
  // A run that was interrupted by a crash has no outcome, but its node can still confirm it or report a rollback.
  return runs.find(
    ({ outcome, confirmation }) =>
      outcome !== undefined || confirmation === 'CONFIRMED' || confirmation === 'ACTIVATION_FAILED',
  );
}
