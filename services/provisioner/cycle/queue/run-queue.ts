// The queue of hosts that wait for a run. Hosts from interrupted runs go first, in their original order.

import { type Host, sourceOf } from './host.ts';
import { Queue } from './queue.ts';

export class RunQueue {
  readonly #limit: number;
  readonly #queue: Queue<Host>;
  /** Sorted by `dequeueOrder`. Bounded by the number of workers, because it is drained before the main queue. */
  readonly #requeued: Host[] = [];
  #dequeueCount = 0;

  constructor(limit: number) {
    this.#limit = limit;
    this.#queue = new Queue(limit);
  }

  get size(): number {
    return this.#requeued.length + this.#queue.size;
  }

  get hasCapacity(): boolean {
    return this.size < this.#limit;
  }

  /** The host that has waited longest. With round-robin, it is not necessarily the next one. */
  get oldest(): Host | undefined {
    let oldest = this.#queue.oldest;
    for (const host of this.#requeued.toReversed()) {
      if (oldest === undefined || host.queuedAt <= oldest.queuedAt) oldest = host;
    }
    return oldest;
  }

  /** Appends a host, even beyond the limit. The caller checks {@link hasCapacity} if the limit applies. */
  pushTail(host: Host): void {
    this.#queue.pushTail(host, sourceOf(host.node));
  }

  /** Returns a dequeued host to the head of the queue, preserving the original dequeue order. */
  pushHead(host: Host): void {
    const behind = this.#requeued.findIndex(({ dequeueOrder }) => dequeueOrder > host.dequeueOrder);
    this.#requeued.splice(behind < 0 ? this.#requeued.length : behind, 0, host);
  }

  /** Removes and returns the next host; undefined if the queue is empty. */
  take(): Host | undefined {
    const first = this.#requeued.shift();
    if (first !== undefined) return first;
    const next = this.#queue.take();
    if (next !== undefined) next.dequeueOrder = ++this.#dequeueCount;
    return next;
  }

  /** Iterates in the order in which `take` would return the hosts. Invalid once the queue changes. */
  *inOrder(): IterableIterator<Host> {
    yield* this.#requeued;
    yield* this.#queue.inOrder();
  }

  /** Removes a host from any position. Does nothing if the host is not queued. */
  remove(host: Host): void {
    const at = this.#requeued.indexOf(host);
    if (at >= 0) this.#requeued.splice(at, 1);
    else this.#queue.remove(host);
  }
}
