// What watchers are told of leases: some events a boot has only once, and an arrival that is repeated is the same
// one. When there is an event is the registry's matter.

import type { Clock } from '../../../shared/async/clock.js';
import type { Announcement } from '../model/announcement.js';
import { isSameBoot } from '../model/boot.js';
import type { NodeEvent, NodeGoneEvent, ProvisionedEvent, Sighting } from '../model/node-event.js';
import { announcedNode, type Lease, nodeOf } from './lease.js';
import type { ProvisionedNodes } from './provisioned.js';
import type { Transition } from './transition.js';

export class LeaseEvents {
  readonly #clock: Clock;
  readonly #provisioned: ProvisionedNodes;
  readonly #emit: (event: NodeEvent) => void;

  /** @param tell told of each event, in order */
  constructor(clock: Clock, provisioned: ProvisionedNodes, emit: (event: NodeEvent) => void) {
    this.#clock = clock;
    this.#provisioned = provisioned;
    this.#emit = emit;
  }

  /** Tells of an event that may come any number of times. */
  emit(type: (Sighting | NodeGoneEvent)['type'], lease: Lease): void {
    this.#emit({ type, time: this.#clock.now(), node: nodeOf(lease) });
  }

  /** Tells of an event, unless its boot has had it. */
  report(lease: Lease, from: Announcement, event: Transition['event']): void {
    if (event === undefined) return;
    switch (event) {
      case 'STARTUP':
        if (!lease.startedUp) this.emit('STARTUP', lease);
        lease.startedUp = true;
        return;
      case 'UPGRADED':
        if (!lease.upgraded) this.emit('UPGRADED', lease);
        lease.upgraded = true;
        return;
      case 'PROVISIONED':
        this.#arrive(lease, from);
        return;
      case 'SIGHTED':
      case 'SHUTDOWN':
        this.emit(event, lease);
        return;
    }
  }

  /** Tells of a boot that speaks for an identity which another one holds. */
  conflict(incumbent: Lease, newcomer: Announcement): void {
    const time = this.#clock.now();
    this.#emit({ type: 'CONFLICT', time, node: nodeOf(incumbent), newcomer: announcedNode(newcomer, time) });
  }

  /** A repeat is the same event: by its id, also of a later boot; by what it says, of the same boot. */
  #arrive(lease: Lease, from: Announcement): void {
    const { eventId, runId, configurationDigest } = from;
    const kept = this.#provisioned.get(lease.identity);
    const repeated = lease.provisionedEventId === eventId || kept?.eventId === eventId;
    lease.provisionedEventId = eventId;
    if (repeated || (kept !== undefined && saysTheSame(kept.provisionedEvent, from))) return;
    const time = this.#clock.now();
    const node = nodeOf(lease);
    const provisionedEvent: ProvisionedEvent = {
      type: 'PROVISIONED',
      time,
      node,
      runId,
      configurationDigest,
    };
    this.#provisioned.add(eventId, provisionedEvent);
    this.#emit(provisionedEvent);
  }
}

function saysTheSame(provisionedEvent: ProvisionedEvent, from: Announcement): boolean {
  return (
    isSameBoot(provisionedEvent.node, from) &&
    provisionedEvent.runId === from.runId &&
    provisionedEvent.configurationDigest === from.configurationDigest
  );
}
