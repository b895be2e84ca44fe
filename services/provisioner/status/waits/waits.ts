// Computes what a host is waiting for, until when, and what the operator can do. All functions are pure.

import { staleWait, standstill } from './blockers.js';
import { at, count, say, todo } from './format.js';
import { backingOffWaits, heldWaits, releasedWaits } from './idle.js';
import { runWaits } from './running.js';
import type { HostFacts, Wait, WaitContext } from './wait.js';

/** Returns the host's waits, the most important first. Empty if the host is not waiting. */
export function waitsOf(subject: HostFacts, circumstances: WaitContext): Wait[] {
  return withConflict(waitsIn(subject, circumstances), subject);
}

function waitsIn(subject: HostFacts, circumstances: WaitContext): Wait[] {
  const { standing } = subject;
  switch (standing.state) {
    case 'QUEUED':
      return [
        ...standstill(circumstances),
        turnWait(standing.place, circumstances),
        ...staleWait(subject, circumstances, passedOver),
      ];
    case 'RUNNING':
      return runWaits(standing.progress, circumstances);
    case 'HELD':
      return heldWaits(subject, standing.until, circumstances);
    case 'BACKING_OFF':
      return backingOffWaits(subject, standing.until, circumstances);
    case 'RELEASED':
      return releasedWaits(subject, circumstances);
  }
}

function turnWait(place: number, circumstances: WaitContext): Wait {
  const { workers, runsPerSecond, now } = circumstances;
  const before = place - 1;
  const isFull = workers.busy >= workers.total;
  const turn =
    before <= 0
      ? 'It is the next in the queue'
      : `${count(before, 'host is', 'hosts are')} before it in the queue`;
  const all = workers.total === 1 ? 'the only worker is busy' : `all ${workers.total} workers are busy`;
  const busy = isFull ? all : `${workers.busy} of ${count(workers.total, 'worker is', 'workers are')} busy`;
  // The recent rate predicts nothing while runs are blocked.
  const isLong = runsPerSecond > 0 && before / runsPerSecond > 1 && standstill(circumstances).length === 0;
  const pace = isLong
    ? `At the pace of the last minute its turn comes at about ${at(now + (before / runsPerSecond) * 1_000)}`
    : '';
  const help = isFull && before > 0 ? 'Raise workers where that takes too long' : '';
  return { cause: 'TURN', until: undefined, message: say(`${turn}; ${busy}`, pace, todo(help)) };
}

const passedOver =
  'where it is not sighted again before its turn it is passed over and released (SKIPPED_STALE)';

/** Puts an identity conflict at the start of the first message, because the operator must see it first. */
function withConflict(waits: Wait[], { past: { conflict } }: HostFacts): Wait[] {
  const [first, ...others] = waits;
  if (conflict === undefined || first === undefined) return waits;
  const machines = `${conflict.address} and ${conflict.newcomerAddress}`;
  const what = `Two machines speak in its name: ${machines}, last at ${at(conflict.at)}. The first keeps it while it answers; find out which of them it is`;
  return [{ ...first, message: say(what, first.message) }, ...others];
}
