// Queues hosts on admission and when a hold or backoff ends. A node in a provisioning loop, or with a recent
// activation failure, backs off first.

import type { Clock } from '../../../shared/async/clock.js';
import type { Random } from '../../../shared/async/random.js';
import type { EventSink } from '../model/event.js';
import { inventoryTtlIntervals } from '../model/inventory.js';
import type { SightedNode } from '../model/node-event.js';
import { type Counters, loopThreshold, loopWindowMs } from './counters.js';
import { type DispositionPolicy, loopBackoffMs } from './disposition.js';
import { type Host, newHost } from './host.js';
import type { Hosts } from './hosts.js';
import type { RestoredWaits } from './restored-waits.js';
import type { StalenessPolicy } from './staleness.js';

export interface EnqueuerOptions {
  readonly hosts: Hosts;
  readonly counters: Counters;
  readonly restoredWaits: RestoredWaits;
  readonly staleness: StalenessPolicy;
  readonly clock: Clock;
  readonly random: Random;
  readonly sink: EventSink;
  readonly policy: () => DispositionPolicy;
  /** Called when a backoff has ended, which may have queued a host. */
  readonly queued: () => void;
}

export class Enqueuer {
  readonly #options: EnqueuerOptions;

  constructor(options: EnqueuerOptions) {
    this.#options = options;
  }

  /**
   * Creates a host for an unknown node. The node is dropped if it needs a queue slot and the queue is full.
   *
   * @param sightedAt monotonic milliseconds; defaults to now
   */
  admit(node: SightedNode, sightedAt: number = this.#options.clock.monotonic()): void {
    const { hosts, restoredWaits } = this.#options;
    if (restoredWaits.isHeld(node.identity, node.bootId)) return;
    const host = newHost(node, sightedAt);
    const delayMs = restoredWaits.take(node.identity) ?? this.#delayMs(host);
    if (delayMs === undefined) hosts.admit(host);
    else hosts.admitBackingOff(host, delayMs, () => this.#onBackoffEnded(host));
  }

  /** Ends a hold early because the node has rebooted. */
  endHold(host: Host): void {
    const delayMs = this.#delayMs(host);
    if (delayMs === undefined) this.#options.hosts.requeue(host, 'NEW_BOOT');
    else this.backOff(host, delayMs);
  }

  /** Delays a host for `ms` before it is queued again. */
  backOff(host: Host, ms: number): void {
    const { hosts, staleness } = this.#options;
    // Discard an inventory that will expire during the backoff. Keeping one per node would waste memory.
    if (ms >= inventoryTtlIntervals * staleness.intervalMs && host.fetched !== undefined) {
      const { inventory: _, ...kept } = host.fetched;
      host.fetched = kept;
    }
    hosts.backOff(host, ms, () => this.#onBackoffEnded(host));
  }

  #onBackoffEnded(host: Host): void {
    const { hosts, staleness, queued } = this.#options;
    if (staleness.isStale(host.lastSightedAt)) hosts.release(host, 'NOT_SIGHTED');
    else hosts.requeue(host, 'RETRIED');
    queued();
  }

  /** Returns how long the host must back off before it is queued, or undefined if it can be queued now. */
  #delayMs(host: Host): number | undefined {
    return this.#options.counters.activationBackoffLeftMs(host.identity) ?? this.#loopBackoffMs(host);
  }

  /** Returns the backoff in milliseconds if the node is in a provisioning loop, otherwise undefined. */
  #loopBackoffMs({ identity, node }: Host): number | undefined {
    const { counters, sink, policy, random } = this.#options;
    const times = counters.sighted(identity, node.bootId);
    if (times < loopThreshold) return undefined;
    const backoffMs = loopBackoffMs(times, policy(), random);
    sink.publish({ type: 'PROVISION_LOOP', identity, times, withinMs: loopWindowMs, backoffMs });
    return backoffMs;
  }
}
