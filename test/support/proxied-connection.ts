// One connection through a fault proxy: two sockets and a flow in each direction. Forwards FINs and resets as well as
// data.

import { connect, type Socket } from 'node:net';
import type { Clock } from '../../shared/async/clock.ts';
import { Flow } from './proxied-flow.ts';

export type Direction = 'TO_SERVER' | 'TO_CLIENT';
export type Peer = 'CLIENT' | 'SERVER';

/** The numbers of bytes forwarded and discarded. */
export interface Traffic {
  toServer: number;
  toClient: number;
  swallowed: number;
}

export interface ProxiedConnectionOptions {
  /** If undefined, no upstream connection is opened. */
  readonly target: { readonly host: string; readonly port: number } | undefined;
  readonly clock: Clock;
  /** The counters that this connection increments. */
  readonly traffic: Traffic;
  /** Returns the delay for each chunk. */
  readonly delayMs: (direction: Direction) => number;
  /** Called when both sockets are closed. */
  readonly closed: () => void;
}

export class ProxiedConnection {
  readonly #options: ProxiedConnectionOptions;
  readonly #client: Socket;
  readonly #server: Socket | undefined;
  readonly #toServer: Flow;
  readonly #toClient: Flow | undefined;
  #open = 0;

  constructor(client: Socket, options: ProxiedConnectionOptions) {
    const { target, clock, traffic, delayMs } = options;
    this.#options = options;
    this.#client = client;
    this.#server = target && connect({ ...target, allowHalfOpen: true, noDelay: true });
    const swallowed = (bytes: number) => {
      traffic.swallowed += bytes;
    };
    this.#toServer = new Flow(client, this.#server, {
      clock,
      delayMs: () => delayMs('TO_SERVER'),
      passed: (bytes) => {
        traffic.toServer += bytes;
      },
      swallowed,
    });
    this.#toClient =
      this.#server &&
      new Flow(this.#server, client, {
        clock,
        delayMs: () => delayMs('TO_CLIENT'),
        passed: (bytes) => {
          traffic.toClient += bytes;
        },
        swallowed,
      });
    this.#watch(client, this.#toServer, this.#toClient);
    if (this.#server && this.#toClient) this.#watch(this.#server, this.#toClient, this.#toServer);
  }

  /** Resets both sockets. */
  reset(): void {
    this.#toServer.stop();
    this.#toClient?.stop();
    this.#client.resetAndDestroy();
    this.#server?.resetAndDestroy();
  }

  /** Discards all further data and FINs in one direction, or in both if `direction` is undefined. */
  swallow(direction: Direction | undefined): void {
    if (direction !== 'TO_CLIENT') this.#toServer.swallow();
    if (direction !== 'TO_SERVER') this.#toClient?.swallow();
  }

  /** Drops the peer without notifying the other side, whose data is then discarded. */
  lose(peer: Peer): void {
    this.swallow(undefined);
    (peer === 'CLIENT' ? this.#client : this.#server)?.resetAndDestroy();
  }

  /**
   * @param inbound the flow from the socket
   * @param outbound the flow to the socket
   */
  #watch(socket: Socket, inbound: Flow, outbound: Flow | undefined): void {
    this.#open++;
    // Every error is followed by a 'close' event.
    socket.on('error', () => {});
    socket.on('close', () => {
      outbound?.stop();
      // If both sides have sent a FIN, the other socket closes by itself.
      if (!inbound.ended || !outbound?.ended) inbound.abort();
      if (--this.#open === 0) this.#options.closed();
    });
  }
}
