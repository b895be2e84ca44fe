// Computes what a host is waiting for, until when, and what the operator can do. All functions are pure.

import { count } from '../../../../../shared/text.js';
import { formatAdvice, formatTimestamp, joinSentences } from '../../../diagnosis/format.js';
import { globalWaits, staleWait } from './blockers.js';
import { backingOffWaits, heldWaits, releasedWaits } from './idle.js';
import { runWaits } from './running.js';
import type { HostFacts, Wait, WaitContext } from './wait.js';

/** Returns the host's waits, the most important first. Empty if the host is not waiting. */
export function waitsOf(subject: HostFacts, context: WaitContext): Wait[] {
  return withConflict(waitsIn(subject, context), subject, context);
}

function waitsIn(subject: HostFacts, context: WaitContext): Wait[] {
  const { situation } = subject;
  switch (situation.state) {
    case 'QUEUED':
      return [
        ...globalWaits(context),
        queueWait(situation.position, context),
        ...staleWait(subject, context, skippedConsequence),
      ];
    case 'RUNNING':
      return runWaits(situation.progress, context);
    case 'HELD':
      return heldWaits(subject, situation.until, context);
    case 'BACKING_OFF':
      return backingOffWaits(subject, situation.until, context);
    case 'RELEASED':
      return releasedWaits(subject, context);
  }
}

function queueWait(position: number, context: WaitContext): Wait {
  const { workers, runsPerSecond, now } = context;
  const before = position - 1;
  const isFull = workers.busy >= workers.total;
  const turn =
    before <= 0
      ? 'The host is next in the queue'
      : `${count(before, 'host is', 'hosts are')} ahead of it in the queue`;
  const all = workers.total === 1 ? 'the only worker is busy' : `all ${workers.total} workers are busy`;
  const busy = isFull ? all : `${workers.busy} of ${count(workers.total, 'worker is', 'workers are')} busy`;
  // The recent rate predicts nothing while runs are blocked.
  const isLong = runsPerSecond > 0 && before / runsPerSecond > 1 && globalWaits(context).length === 0;
  const estimate = isLong
    ? `At the current rate, its run will start at about ${formatTimestamp(now + (before / runsPerSecond) * 1_000)}`
    : '';
  const advice = isFull && before > 0 ? 'Increase workers if the wait is too long' : '';
  return {
    cause: 'TURN',
    until: undefined,
    message: joinSentences(`${turn}; ${busy}`, estimate, formatAdvice(advice)),
  };
}

const skippedConsequence =
  'the host will be skipped and released unless it is sighted before its run starts (SKIPPED_STALE)';

/** How long an identity conflict is shown after it was last reported. */
const conflictTtlMs = 2 * 3_600_000;

/** Puts an identity conflict at the start of the first message, because the operator must see it first. */
function withConflict(waits: Wait[], { record: { conflict } }: HostFacts, { now }: WaitContext): Wait[] {
  const [first, ...others] = waits;
  if (conflict === undefined || now - conflict.at >= conflictTtlMs || first === undefined) return waits;
  const machines = `${conflict.address} and ${conflict.newcomerAddress}`;
  const situation = `Two machines report this identity: ${machines}, most recently at ${formatTimestamp(conflict.at)}. The first keeps the identity while it responds; check which one is correct`;
  return [{ ...first, message: joinSentences(situation, first.message) }, ...others];
}
