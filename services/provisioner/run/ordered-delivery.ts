// Delays a discovery event until an asynchronous lookup has finished, and keeps each node's events in order.

import type { Identity } from '../../../shared/model/identity.js';
import type { NodeEvent } from '../model/node-event.js';

/** Bounds the memory for one node during a long lookup. Later sightings replace the dropped ones. */
const maxDelayedPerNode = 16;

/**
 * Returns a function that passes events to `deliver`, synchronously unless their node has a lookup in progress.
 *
 * @param prepare starts the lookup that an event needs, if any
 * @param onError receives the errors of delayed events
 */
export function orderedDelivery(
  prepare: (event: NodeEvent) => Promise<void> | undefined,
  deliver: (event: NodeEvent) => void,
  onError: (error: unknown) => void,
): (event: NodeEvent) => void {
  const delayed = new Map<Identity, NodeEvent[]>();
  const accept = (event: NodeEvent) => {
    const { identity } = event.node;
    const queue = delayed.get(identity);
    if (queue !== undefined) {
      if (queue.push(event) > maxDelayedPerNode) queue.shift();
      return;
    }
    const lookup = prepare(event);
    if (lookup === undefined) {
      deliver(event);
      return;
    }
    const later: NodeEvent[] = [];
    delayed.set(identity, later);
    void lookup
      .finally(() => {
        delayed.delete(identity);
        deliver(event);
        for (const next of later) accept(next);
      })
      .catch(onError);
  };
  return accept;
}
