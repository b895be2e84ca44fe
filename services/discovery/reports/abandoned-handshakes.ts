// Separates nodes that reject discovery's certificate from nodes that only fetch the CA that their token pins.
// Both abandon a handshake, but the second kind sends the first report of its boot immediately afterwards.

import type { Clock } from '../../../shared/async/clock.ts';
import type { HandshakeFailure } from '../../../shared/grpc/server/handshake-watcher.ts';

const graceMs = 5000;

/** Further handshakes are not tracked. The oldest ones still reveal a flood. */
const maxPending = 10_000;

interface Pending {
  readonly failure: HandshakeFailure;
  /** Monotonic milliseconds. */
  readonly dueAt: number;
}

export class AbandonedHandshakes {
  readonly #clock: Clock;
  readonly #onFailure: (failure: HandshakeFailure) => void;
  /** Keyed by IP address, oldest first. */
  readonly #pending = new Map<string, Pending[]>();
  #size = 0;

  constructor(clock: Clock, onFailure: (failure: HandshakeFailure) => void) {
    this.#clock = clock;
    this.#onFailure = onFailure;
  }

  add(failure: HandshakeFailure): void {
    if (this.#size >= maxPending) return;
    const queue = this.#pending.getOrInsert(failure.peerIp, []);
    queue.push({ failure, dueAt: this.#clock.monotonic() + graceMs });
    this.#size++;
  }

  /** Discards one handshake from this address, because a report has followed it. */
  discardOne(peerIp: string): void {
    this.#shift(peerIp);
  }

  /**
   * Call it about once a second.
   *
   * @param overloaded discards all handshakes, because healthy nodes also time out under overload
   */
  tick(overloaded: boolean): void {
    const now = this.#clock.monotonic();
    for (const [peerIp, queue] of this.#pending) {
      while (queue[0] !== undefined && (overloaded || queue[0].dueAt <= now)) {
        if (!overloaded) this.#onFailure(queue[0].failure);
        this.#shift(peerIp);
      }
    }
  }

  #shift(peerIp: string): void {
    const queue = this.#pending.get(peerIp);
    if (queue?.shift() === undefined) return;
    this.#size--;
    if (queue.length === 0) this.#pending.delete(peerIp);
  }
}
