// How hosts get into line: admission, the end of a hold, the end of backing off. A node that keeps coming
// back after it was provisioned is stopped at this door and backs off first (design, section 5).

import type { Clock } from '../../../shared/async/clock.js';
import type { Random } from '../../../shared/async/random.js';
import type { EventSink } from '../model/event.js';
import { inventoryTtlIntervals } from '../model/inventory.js';
import type { SightedNode } from '../model/node-event.js';
import { type Counters, loopThreshold, loopWindowMs } from './counters.js';
import { type DispositionPolicy, loopBackoffMs } from './disposition.js';
import { type Host, newHost } from './host.js';
import type { Hosts } from './hosts.js';
import type { StalenessPolicy } from './staleness.js';

export interface EnqueuerOptions {
  readonly hosts: Hosts;
  readonly counters: Counters;
  readonly staleness: StalenessPolicy;
  readonly clock: Clock;
  readonly random: Random;
  readonly sink: EventSink;
  readonly policy: () => DispositionPolicy;
  /** Told when a host got into line by itself. */
  readonly queued: () => void;
}

export class Enqueuer {
  readonly #options: EnqueuerOptions;

  constructor(options: EnqueuerOptions) {
    this.#options = options;
  }

  /**
   * Records a node that was not known, if it fits.
   *
   * @param sightedAt monotonic milliseconds; default now
   */
  admit(node: SightedNode, sightedAt: number = this.#options.clock.monotonic()): void {
    const { hosts } = this.#options;
    const host = newHost(node, sightedAt);
    const delayMs = this.#delayMs(host);
    if (delayMs === undefined) hosts.admit(host);
    else hosts.admitBackingOff(host, delayMs, () => this.#onBackoffEnded(host));
  }

  /** Ends a hold because the node booted anew. */
  endHold(host: Host): void {
    const delayMs = this.#delayMs(host);
    if (delayMs === undefined) this.#options.hosts.requeue(host, 'NEW_BOOT');
    else this.backOff(host, delayMs);
  }

  /** Has a host wait before it is queued again. */
  backOff(host: Host, ms: number): void {
    const { hosts, staleness } = this.#options;
    // It will be too old by then; those of a whole fleet would fill the memory meanwhile.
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

  /** Milliseconds for which a looping host is to back off; undefined where it does not loop. */
  #loopBackoffMs({ identity, node }: Host): number | undefined {
    const { counters, sink, policy, random } = this.#options;
    const times = counters.sighted(identity, node.bootId);
    if (times < loopThreshold) return undefined;
    const backoffMs = loopBackoffMs(times, policy(), random);
    sink.publish({ type: 'PROVISION_LOOP', identity, times, withinMs: loopWindowMs, backoffMs });
    return backoffMs;
  }
}
