// Moves connections from the kernel's backlog into the accept queue before any of them is served.

import type { Clock } from '../../async/clock.js';
import type { AcceptQueue, Connection } from './accept-queue.js';

/** Admission resumes after this long, so that a flood that never lets the backlog empty cannot stop it. */
const maxDrainMs = 500;

/**
 * Returns a connection listener that pauses admission until an event-loop iteration passes without a new connection.
 *
 * Node.js accepts one connection per iteration. If each were served at once, the excess would wait in the kernel,
 * where the queue cannot shed it, and every caller would time out before its turn.
 */
export function drainBacklogInto<T extends Connection>(
  queue: Pick<AcceptQueue<T>, 'enter' | 'pause' | 'resume'>,
  clock: Pick<Clock, 'monotonic'>,
): (connection: T) => void {
  let isDraining = false;
  let hasArrived = false;
  const afterIteration = (until: number) => {
    isDraining = hasArrived && clock.monotonic() < until;
    hasArrived = false;
    if (isDraining) setImmediate(afterIteration, until);
    else queue.resume();
  };
  return (connection) => {
    hasArrived = true;
    if (!isDraining) {
      isDraining = true;
      queue.pause();
      setImmediate(afterIteration, clock.monotonic() + maxDrainMs);
    }
    queue.enter(connection);
  };
}
