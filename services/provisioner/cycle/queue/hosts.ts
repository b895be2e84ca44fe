// The host table and all state transitions. Making every transition here keeps the queue, the counts and the timers
// consistent with each host's state.
//
// A host is QUEUED when its node is sighted, and RUNNING while a worker has it. After the run, it is HELD so that late
// sightings start no second run, BACKING_OFF after repeated failures, refusals or deferrals, QUEUED again after an
// interruption, or released. For example, a provisioned node is HELD for `hold` and then released. admission.ts maps
// each state and event to an action. disposition.ts maps a run's outcome to the next state.

import type { Clock } from '../../../../shared/async/clock.ts';
import { BTree } from '../../../../shared/btree.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { EventSink, QueueCause, ReleaseCause } from '../../model/event.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { RunInProgress } from '../run/run.ts';
import type { HostState } from './admission.ts';
import { Drops } from './drops.ts';
import type { Deadline, Host, HostStateData } from './host.ts';
import { RunQueue } from './run-queue.ts';

const releaseMessages: Readonly<Record<ReleaseCause, string>> = {
  HOLD_OVER: 'the hold expired; the next sighting admits the node again',
  RUN_FINISHED: 'the run ended without a hold or backoff; the next sighting admits the node again',
  GONE: 'the node shut down, or its lease expired',
  CONFIGURED: 'the node started with a configuration',
  NOT_SIGHTED: 'the node was not sighted recently enough for a retry; the next sighting admits it again',
  QUEUE_FULL: 'the queue was full; a later sighting admits the node when there is room',
  OPERATOR: 'an operator released the host; the next sighting admits the node again',
};

export interface HostsOptions extends Pick<Runtime, 'clock' | 'events'> {
  readonly queueLimit: number;
  /** Called just before a host is released, while its state is still intact. */
  readonly onRelease?: (host: Host, cause: ReleaseCause) => void;
}

export class Hosts {
  readonly #clock: Clock;
  readonly #events: EventSink;
  readonly #onRelease: HostsOptions['onRelease'];
  readonly #hosts = new Map<Identity, Host>();
  /** The same hosts sorted by identity, for paging. */
  readonly #sorted = new BTree<string, Host>();
  readonly #counts: Record<HostState, number> = { QUEUED: 0, RUNNING: 0, HELD: 0, BACKING_OFF: 0 };
  readonly #queue: RunQueue;
  readonly #drops: Drops;

  constructor(options: HostsOptions) {
    this.#onRelease = options.onRelease;
    this.#clock = options.clock;
    this.#events = options.events;
    this.#queue = new RunQueue(options.queueLimit);
    this.#drops = new Drops(options.clock, options.events);
  }

  get(identity: Identity): Host | undefined {
    return this.#hosts.get(identity);
  }

  /** Iterates over the hosts in identity order, beginning at `start`. Invalid once a host is added or released. */
  from(start: string): Iterable<Host> {
    return this.#sorted.values(start);
  }

  /** Iterates over the queued hosts in dequeue order. Invalid once the queue changes. */
  queuedInOrder(): Iterable<Host> {
    return this.#queue.inOrder();
  }

  get counts(): Readonly<Record<HostState, number>> {
    return this.#counts;
  }

  get queued(): number {
    return this.#queue.size;
  }

  get hasCapacity(): boolean {
    return this.#queue.hasCapacity;
  }

  /** How long the oldest queued host has waited, in milliseconds; 0 if the queue is empty. */
  get oldestQueuedMs(): number {
    const oldest = this.#queue.oldest;
    return oldest === undefined ? 0 : this.#clock.monotonic() - oldest.queuedAt;
  }

  /** Adds and queues a host. If the queue is full, the host is counted as dropped instead. */
  admit(host: Host, cause: QueueCause = 'ADMITTED'): void {
    if (!this.#queue.hasCapacity) {
      this.#drops.add(host.identity);
      return;
    }
    this.#enqueue(this.add(host), 'TAIL', cause);
  }

  /** Adds a host without queueing it. The caller must synchronously move it to another state. */
  add(host: Host): Host {
    this.#hosts.set(host.identity, host);
    this.#sorted.set(host.identity, host);
    this.#counts[host.state.kind] += 1;
    return host;
  }

  /**
   * Queues a host after a hold or backoff. The host is released instead if its node has left, or if the queue is
   * full, which counts as a drop.
   */
  requeue(host: Host, cause: QueueCause): void {
    if (host.left !== undefined) {
      this.release(host, host.left);
    } else if (this.#queue.hasCapacity) {
      this.#enqueue(host, 'TAIL', cause);
    } else {
      this.#drops.add(host.identity);
      this.release(host, 'QUEUE_FULL');
    }
  }

  /** Queues a host after its run, even if the queue is full. */
  requeueFromRun(host: Host, at: 'HEAD' | 'TAIL', cause: QueueCause): void {
    this.#enqueue(host, at, cause);
  }

  /** Dequeues the next host. The caller must synchronously move it to another state or release it. */
  take(): Host | undefined {
    return this.#queue.take();
  }

  run(host: Host, run: RunInProgress): void {
    this.#move(host, { kind: 'RUNNING', run, boot: host.node.bootId });
  }

  hold(host: Host, ms: number): void {
    // The fetched data is no longer needed: a hold ends with either a release or a new boot.
    host.fetched = undefined;
    const end = this.#deadline(ms, () => this.release(host, 'HOLD_OVER'));
    this.#move(host, { kind: 'HELD', end });
  }

  backOff(host: Host, ms: number, onEnd: () => void): void {
    this.#move(host, { kind: 'BACKING_OFF', end: this.#deadline(ms, onEnd) });
  }

  release(host: Host, cause: ReleaseCause): void {
    this.#onRelease?.(host, cause);
    this.drop(host);
    const message = releaseMessages[cause];
    this.#events.publish({ type: 'HOST_RELEASED', identity: host.identity, cause, message });
  }

  /** Removes a host without an event. In a cluster, the host lives on at its next owner. */
  drop(host: Host): void {
    this.#leave(host);
    this.#counts[host.state.kind] -= 1;
    this.#hosts.delete(host.identity);
    this.#sorted.delete(host.identity);
  }

  #deadline(ms: number, callback: () => void): Deadline {
    return { at: this.#clock.monotonic() + ms, timer: this.#clock.setTimer(ms, callback) };
  }

  #enqueue(host: Host, at: 'HEAD' | 'TAIL', cause: QueueCause): void {
    this.#move(host, { kind: 'QUEUED' });
    if (at === 'TAIL') {
      host.queuedAt = this.#clock.monotonic();
      this.#queue.pushTail(host);
    } else {
      this.#queue.pushHead(host);
    }
    const { address, bootId } = host.node;
    this.#events.publish({ type: 'HOST_QUEUED', identity: host.identity, cause, address, bootId });
  }

  #move(host: Host, to: HostStateData): void {
    this.#leave(host);
    this.#counts[host.state.kind] -= 1;
    this.#counts[to.kind] += 1;
    host.state = to;
    host.since = this.#clock.monotonic();
  }

  /** Removes the host from the queue or cancels its timer, depending on its current state. */
  #leave(host: Host): void {
    const state = host.state;
    switch (state.kind) {
      case 'QUEUED':
        this.#queue.remove(host);
        return;
      case 'RUNNING':
        return;
      case 'HELD':
      case 'BACKING_OFF':
        state.end.timer.cancel();
    }
  }
}
