// Moves connections from the kernel's backlog into the accept queue before any of them is served.

import type { Clock } from '../../async/clock.ts';
import type { AcceptQueue, Connection } from './accept-queue.ts';

/** If the backlog never empties, draining and admission take turns of this length. */
const turnMs = 500;

/**
 * Returns a connection listener that pauses admission until an event-loop iteration passes without a new connection.
 *
 * Node.js accepts one connection per iteration. If each were served at once, the excess would stay in the kernel's
 * backlog until its callers had timed out, because the queue can shed only accepted connections.
 */
export function drainBacklogInto<T extends Connection>(
  queue: Pick<AcceptQueue<T>, 'enter' | 'pause' | 'resume'>,
  clock: Pick<Clock, 'monotonic'>,
): (connection: T) => void {
  let isDraining = false;
  let hasArrived = false;
  let nextDrainAt = Number.NEGATIVE_INFINITY;
  const afterIteration = (until: number) => {
    const now = clock.monotonic();
    if (hasArrived && now < until) {
      hasArrived = false;
      setImmediate(afterIteration, until);
      return;
    }
    if (hasArrived) nextDrainAt = now + turnMs;
    isDraining = false;
    queue.resume();
  };
  return (connection) => {
    hasArrived = true;
    if (!isDraining && clock.monotonic() >= nextDrainAt) {
      isDraining = true;
      queue.pause();
      setImmediate(afterIteration, clock.monotonic() + turnMs);
    }
    queue.enter(connection);
  };
}
