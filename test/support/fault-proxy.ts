// A loopback TCP proxy that injects network faults. The mode can be changed at any time.

import { createServer, type Server, type Socket } from 'node:net';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import type { Random } from '../../shared/async/random.ts';
import { formatHostPort, parseHostPort } from '../../shared/net/addresses.ts';
import { type Direction, type Peer, ProxiedConnection, type Traffic } from './proxied-connection.ts';

/** The fault applied to open and new connections. */
export type ProxyMode =
  | { readonly kind: 'PASS' }
  /** Delays data by the given time plus up to `jitterMs`, preserving order. */
  | {
      readonly kind: 'LATENCY';
      readonly toServerMs: number;
      readonly toClientMs: number;
      readonly jitterMs?: number;
    }
  /** Resets open connections on both sides, and resets new connections. */
  | { readonly kind: 'RESET' }
  /**
   * Accepts connections and discards data and FINs, in one direction or both. An affected connection never recovers in
   * that direction, because a TCP stream cannot have gaps.
   */
  | { readonly kind: 'BLACK_HOLE'; readonly direction?: Direction }
  /** Drops one peer of each open connection without notifying the other. New connections work normally. */
  | { readonly kind: 'HALF_OPEN'; readonly gone: Peer };

export interface FaultProxyOptions {
  /** The host:port to forward to. It does not have to be listening yet. */
  readonly target: string;
  /** The host:port to listen on. Defaults to a free port on 127.0.0.1. */
  readonly listen?: string;
  readonly mode?: ProxyMode;
  readonly clock?: Clock;
  readonly random?: Random;
}

/** Totals since the proxy started. */
export interface ProxyCounts extends Readonly<Traffic> {
  /** The number of connections accepted. */
  readonly connections: number;
  /** The number of connections with at least one open socket. */
  readonly open: number;
}

export class FaultProxy implements AsyncDisposable {
  readonly #options: FaultProxyOptions;
  readonly #server: Server;
  readonly #open = new Set<ProxiedConnection>();
  readonly #traffic: Traffic = { toServer: 0, toClient: 0, swallowed: 0 };
  #mode: ProxyMode;
  #connections = 0;

  private constructor(options: FaultProxyOptions) {
    this.#options = options;
    this.#mode = options.mode ?? { kind: 'PASS' };
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => this.#accept(client));
  }

  /**
   * Starts listening.
   *
   * @throws Error if the address is in use
   */
  static async start(options: FaultProxyOptions): Promise<FaultProxy> {
    const proxy = new FaultProxy(options);
    await proxy.#listen(parseHostPort(options.listen ?? '127.0.0.1:0'));
    return proxy;
  }

  /** The host:port on which the proxy listens. */
  get address(): string {
    const address = this.#server.address();
    if (address === null || typeof address === 'string') throw new Error('the proxy is closed');
    return formatHostPort(address.address, address.port);
  }

  get mode(): ProxyMode {
    return this.#mode;
  }

  get counts(): ProxyCounts {
    return { ...this.#traffic, connections: this.#connections, open: this.#open.size };
  }

  /** Changes the mode. Data that is already delayed keeps its delay. */
  set(mode: ProxyMode): void {
    this.#mode = mode;
    for (const connection of this.#open) this.#apply(connection);
  }

  /** Resets all open connections and stops listening. */
  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const connection of this.#open) connection.reset();
    await closed;
  }

  #listen({ host, port }: { readonly host: string; readonly port: number }): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(port, host, () => {
        this.#server.off('error', reject);
        resolve();
      });
    });
  }

  #accept(client: Socket): void {
    this.#connections++;
    if (this.#mode.kind === 'RESET') {
      client.on('error', () => {});
      client.resetAndDestroy();
      return;
    }
    const { target, clock = systemClock } = this.#options;
    const connection = new ProxiedConnection(client, {
      // Do not connect to the target if all traffic is discarded.
      target: discardsBothDirections(this.#mode) ? undefined : parseHostPort(target),
      clock,
      traffic: this.#traffic,
      delayMs: (direction) => this.#delayMs(direction),
      closed: () => this.#open.delete(connection),
    });
    this.#open.add(connection);
    if (this.#mode.kind === 'BLACK_HOLE') this.#apply(connection);
  }

  #apply(connection: ProxiedConnection): void {
    switch (this.#mode.kind) {
      case 'PASS':
      case 'LATENCY':
        return;
      case 'RESET':
        connection.reset();
        return;
      case 'BLACK_HOLE':
        connection.swallow(this.#mode.direction);
        return;
      case 'HALF_OPEN':
        connection.lose(this.#mode.gone);
    }
  }

  #delayMs(direction: Direction): number {
    if (this.#mode.kind !== 'LATENCY') return 0;
    const { toServerMs, toClientMs, jitterMs = 0 } = this.#mode;
    const { random = Math.random } = this.#options;
    return (direction === 'TO_SERVER' ? toServerMs : toClientMs) + jitterMs * random();
  }
}

function discardsBothDirections(mode: ProxyMode): boolean {
  return mode.kind === 'BLACK_HOLE' && mode.direction === undefined;
}
