// Queues hosts on admission and when a hold or backoff ends. A wait in the node's record, or a provisioning loop,
// delays the host first.

import type { Identity } from '../../../../shared/model/identity.ts';
import { inventoryTtlIntervals } from '../../model/inventory.ts';
import type { SightedNode } from '../../model/node-event.ts';
import {
  backoffLeftMs,
  holdLeftMs,
  isLoopReturn,
  loopThreshold,
  loopWindowMs,
  recentReturns,
} from '../../model/node-past.ts';
import type { RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import { type DispositionPolicy, loopBackoffMs } from './disposition.ts';
import { type Host, newHost } from './host.ts';
import type { Hosts } from './hosts.ts';
import type { StalenessPolicy } from './staleness.ts';

export interface EnqueuerOptions extends Pick<Runtime, 'clock' | 'random' | 'events'> {
  readonly hosts: Hosts;
  readonly recordOf: RecordOf;
  readonly staleness: StalenessPolicy;
  readonly policy: () => DispositionPolicy;
  /** Returns true if the profiles have changed what the node's last run delivered. Never rejects. */
  readonly hasNewContent?: ((identity: Identity) => Promise<boolean>) | undefined;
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
    const { hosts, recordOf, policy, clock } = this.#options;
    const host = newHost(node, sightedAt);
    const heldMs = holdLeftMs(recordOf(node.identity), node.bootId, policy().holdMs, clock.now());
    const delayMs = this.#delayMs(host);
    if (delayMs !== undefined) this.backOff(hosts.add(host), delayMs);
    else if (heldMs > 0) hosts.hold(hosts.add(host), heldMs);
    else hosts.admit(host);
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
    hosts.backOff(host, ms, () => this.endBackoff(host));
    void this.retryWithNewContent(host);
  }

  /** Ends a host's backoff if it would now receive other content than that which has failed. */
  async retryWithNewContent(host: Host): Promise<void> {
    const { hosts, hasNewContent } = this.#options;
    if (!(await hasNewContent?.(host.identity))) return;
    if (hosts.get(host.identity) === host && host.state.kind === 'BACKING_OFF') this.endBackoff(host);
  }

  endBackoff(host: Host): void {
    const { hosts, staleness, queued } = this.#options;
    if (staleness.isStale(host.lastSightedAt)) hosts.release(host, 'NOT_SIGHTED');
    else hosts.requeue(host, 'RETRIED');
    queued();
  }

  /** Returns how long the host must back off before it is queued, or undefined if it can be queued now. */
  #delayMs({ identity, node }: Host): number | undefined {
    const { recordOf, events, policy, clock, random } = this.#options;
    const [record, now] = [recordOf(identity), clock.now()];
    const leftMs = backoffLeftMs(record, now);
    if (leftMs > 0) return leftMs;
    const times = isLoopReturn(record, node.bootId) ? recentReturns(record, now).length + 1 : 0;
    if (times < loopThreshold) return undefined;
    const backoffMs = loopBackoffMs(times, policy(), random);
    events.publish({ type: 'PROVISION_LOOP', identity, times, withinMs: loopWindowMs, backoffMs });
    return backoffMs;
  }
}
