// Keeps the latest discovery events of every node by partition, so that a new owner can act on them at once.

import type { Clock } from '../../../shared/async/clock.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { NodeEvent, NodeGoneEvent, ProvisionedEvent, Sighting } from '../model/node-event.ts';

/** The oldest node is evicted first. A new owner then learns of it from its next sighting or report. */
export const maxNodesPerPartition = 4_096;

/** Agents repeat a PROVISIONED report for this long. */
const provisionedTtlMs = 600_000;

interface Entry {
  /** Kept apart, so that a late sighting from another discovery instance cannot displace a confirmation. */
  provisioned: ProvisionedEvent | undefined;
  /** The last event after `provisioned`. */
  latest: Sighting | NodeGoneEvent | undefined;
  /** Monotonic milliseconds. */
  at: number;
}

export class EventCache {
  readonly #clock: Clock;
  readonly #partitions = new Map<number, Map<Identity, Entry>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(partition: number, event: NodeEvent): void {
    if (event.type === 'CONFLICT') return;
    const entries = this.#partitions.getOrInsertComputed(partition, () => new Map());
    const { identity, bootId } = event.node;
    const entry = entries.getOrInsert(identity, { provisioned: undefined, latest: undefined, at: 0 });
    if (event.type === 'PROVISIONED') {
      entry.provisioned = event;
      entry.latest = undefined;
    } else if (isSighting(event) || !isSighting(entry.latest) || entry.latest.node.bootId === bootId) {
      entry.latest = event;
    }
    entry.at = this.#clock.monotonic();
    if (entries.size <= maxNodesPerPartition) return;
    const [oldest = identity] = entries.keys();
    entries.delete(oldest);
  }

  /** Iterates over the events of the partition's nodes. */
  of(partition: number): Iterable<Readonly<Entry>> {
    return this.#partitions.get(partition)?.values() ?? [];
  }

  /** @param isStale returns true if a sighting at that monotonic time is too old to act on */
  purge(partition: number, isStale: (at: number) => boolean): void {
    const now = this.#clock.monotonic();
    const entries = this.#partitions.get(partition);
    for (const [identity, entry] of entries ?? []) {
      if (isStale(entry.at)) entry.latest = undefined;
      if (now - entry.at > provisionedTtlMs) entry.provisioned = undefined;
      if (entry.latest === undefined && entry.provisioned === undefined) entries?.delete(identity);
    }
  }
}

function isSighting(event: NodeEvent | undefined): event is Sighting {
  return event?.type === 'STARTUP' || event?.type === 'SIGHTED' || event?.type === 'UPGRADED';
}
