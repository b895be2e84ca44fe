// Emits lease events to watchers, and deduplicates STARTUP, UPGRADED and PROVISIONED. A duplicate that has a
// check-in becomes CHECKED_IN.

import type { Clock } from '../../../shared/async/clock.ts';
import type { Announcement } from '../model/announcement.ts';
import { isSameBoot } from '../model/boot.ts';
import type { NodeEvent, NodeGoneEvent, ProvisionedEvent, Sighting } from '../model/node-event.ts';
import { announcedNode, type Lease, nodeOf } from './lease.ts';
import type { ProvisionedNodes } from './provisioned.ts';
import type { Transition } from './transition.ts';

export class LeaseEvents {
  readonly #clock: Clock;
  readonly #provisioned: ProvisionedNodes;
  readonly #emit: (event: NodeEvent) => void;

  /** @param emit receives each event, in order */
  constructor(clock: Clock, provisioned: ProvisionedNodes, emit: (event: NodeEvent) => void) {
    this.#clock = clock;
    this.#provisioned = provisioned;
    this.#emit = emit;
  }

  /** Emits an event without deduplication. */
  emit(type: (Sighting | NodeGoneEvent)['type'], lease: Lease): void {
    this.#emit({ type, time: this.#clock.now(), node: nodeOf(lease) });
  }

  /** Emits the event for a report, unless it is a duplicate. */
  report(lease: Lease, from: Announcement, event: Transition['event']): void {
    if (event === undefined) return;
    switch (event) {
      case 'STARTUP':
        if (!lease.startedUp) this.#emitStartup(lease);
        lease.startedUp = true;
        return;
      case 'UPGRADED':
        if (!lease.upgraded) this.emit('UPGRADED', lease);
        lease.upgraded = true;
        return;
      case 'PROVISIONED':
        this.#emitProvisioned(lease, from);
        return;
      case 'SIGHTED':
      case 'SHUTDOWN':
        this.emit(event, lease);
        return;
    }
  }

  /** Emits the state of a lease again. A configured node's event is repeated only while it is retained. */
  repeat(lease: Lease): void {
    const retained = this.#provisioned.get(lease.identity)?.provisionedEvent;
    if (lease.phase === 'PROVISIONING') this.emit('SIGHTED', lease);
    else if (lease.phase === 'CONFIGURED' && retained && isSameBoot(retained.node, lease))
      this.#emit(retained);
  }

  /** Emits CONFLICT for a newcomer that claims the incumbent's identity. */
  conflict(incumbent: Lease, newcomer: Announcement): void {
    const time = this.#clock.now();
    this.#emit({ type: 'CONFLICT', time, node: nodeOf(incumbent), newcomer: announcedNode(newcomer, time) });
  }

  /** A configured boot that gets its identity back from this one is then reported again. */
  #emitStartup(lease: Lease): void {
    const retained = this.#provisioned.get(lease.identity);
    if (retained !== undefined) retained.isDisplaced = true;
    lease.provisionedEventId = '';
    this.emit('STARTUP', lease);
  }

  /** A duplicate has the same event ID (from any boot), or the same boot, run ID and configuration digest. */
  #emitProvisioned(lease: Lease, from: Announcement): void {
    const { eventId, runId, configurationDigest, serviceProblems } = from;
    const entry = this.#provisioned.get(lease.identity);
    const retained = entry?.isDisplaced ? undefined : entry;
    const repeated = lease.provisionedEventId === eventId || retained?.eventId === eventId;
    lease.provisionedEventId = eventId;
    if (repeated || (retained !== undefined && hasSameContent(retained.provisionedEvent, from))) {
      this.#emitCheckedIn(lease, from);
      return;
    }
    const time = this.#clock.now();
    const node = nodeOf(lease);
    const provisionedEvent: ProvisionedEvent = {
      type: 'PROVISIONED',
      time,
      node,
      runId,
      configurationDigest,
      ...(serviceProblems && { serviceProblems }),
    };
    this.#provisioned.add(eventId, provisionedEvent);
    this.#emit(provisionedEvent);
  }

  #emitCheckedIn(lease: Lease, { checkIn, runId, configurationDigest }: Announcement): void {
    if (checkIn === undefined) return;
    const node = nodeOf(lease);
    const retained = this.#provisioned.get(lease.identity);
    if (retained !== undefined && isSameBoot(retained.provisionedEvent.node, node))
      retained.provisionedEvent = { ...retained.provisionedEvent, node };
    this.#emit({ type: 'CHECKED_IN', time: this.#clock.now(), node, runId, configurationDigest });
  }
}

function hasSameContent(provisionedEvent: ProvisionedEvent, from: Announcement): boolean {
  return (
    isSameBoot(provisionedEvent.node, from) &&
    provisionedEvent.runId === from.runId &&
    provisionedEvent.configurationDigest === from.configurationDigest
  );
}
