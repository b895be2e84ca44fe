// Limits unauthenticated connections. Health checks and TLS handshakes are open to any peer, which could
// otherwise exhaust memory and file descriptors.

import type { Socket } from 'node:net';
import type { Connection } from './accept-queue.js';

interface AnonymousConnection {
  readonly socket: Connection;
  readonly source: string;
}

/** The addresses that uniquely identify a connection on a listener. */
type Endpoints = Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress'>;

export class AnonymousConnectionLimiter {
  readonly #maxConnections: number;
  /** Keyed by endpoints, oldest first. */
  readonly #connections = new Map<string, AnonymousConnection>();

  constructor(maxConnections: number) {
    this.#maxConnections = maxConnections;
  }

  /**
   * Tracks a connection. If the limit is exceeded, closes the oldest connection of the address that has the
   * most. Health checks are short-lived, so this evicts idle connections first.
   */
  add(socket: Endpoints & Connection): void {
    const key = keyOf(socket);
    const connection = { socket, source: socket.remoteAddress ?? '' };
    this.#connections.set(key, connection);
    socket.once('close', () => {
      if (this.#connections.get(key) === connection) this.#connections.delete(key);
    });
    if (this.#connections.size > this.#maxConnections) this.#evictOne();
  }

  /** Stops counting a connection whose peer has presented a valid certificate. */
  markAuthenticated(socket: Endpoints): void {
    this.#connections.delete(keyOf(socket));
  }

  #evictOne(): void {
    const counts = new Map<string, number>();
    for (const { source } of this.#connections.values()) counts.set(source, (counts.get(source) ?? 0) + 1);
    const maxCount = Math.max(...counts.values());
    for (const [key, { socket, source }] of this.#connections) {
      if (counts.get(source) !== maxCount) continue;
      this.#connections.delete(key);
      socket.destroy();
      return;
    }
  }
}

function keyOf({ remoteAddress, remotePort, localAddress }: Endpoints): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}
