// Handles connections to dead nodes: resets them, or keeps them open without responding, even to a handshake.

import type { Socket } from 'node:net';
import type { ConnectionHandling } from './persona.ts';

export class DeadConnections {
  readonly #open = new Set<Socket>();
  #closed = false;

  /** The number of connections that are being kept open. */
  get openCount(): number {
    return this.#open.size;
  }

  /**
   * Takes over a connection if its node is dead.
   *
   * @param socket paused and not yet read from
   * @returns false if the node serves connections normally
   */
  intercept(socket: Socket, connections: ConnectionHandling): boolean {
    switch (connections) {
      case 'SERVED':
        return false;
      case 'RESET':
        socket.resetAndDestroy();
        return true;
      case 'SILENT':
        this.#keepOpen(socket);
        return true;
    }
  }

  /** Closes all open connections, and closes later ones as they arrive. */
  close(): void {
    this.#closed = true;
    for (const socket of this.#open) socket.destroy();
  }

  #keepOpen(socket: Socket): void {
    this.#open.add(socket);
    socket.once('close', () => this.#open.delete(socket));
    // The peer may reset the connection at any time.
    socket.on('error', () => {});
    // Discards incoming data. A paused socket would never emit `close`.
    socket.resume();
    if (this.#closed) socket.destroy();
  }
}
