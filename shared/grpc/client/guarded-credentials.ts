// Channel credentials that prevent socket leaks. If a peer accepts a connection and stays silent, grpc-js
// keeps the socket open even after the channel is closed. The fix uses the private _createSecureConnector
// API, so grpc-js is pinned to an exact version and test/integration/grpc-credentials.test.ts checks the
// behaviour.

import { Socket } from 'node:net';
import { CallCredentials, ChannelCredentials, type ChannelOptions } from '@grpc/grpc-js';
import type { Clock } from '../../async/clock.ts';
import { AddressError, parseHostPort } from '../../net/addresses.ts';

type Connector = ReturnType<ChannelCredentials['_createSecureConnector']>;
type Target = Parameters<ChannelCredentials['_createSecureConnector']>[0];

/** How long a closed channel may take to close its own sockets. */
const graceMs = 250;

/** TCP keepalive detects a peer that lost power and keeps firewall state, and no gRPC policy restricts it. */
const tcpKeepaliveMs = 10_000;

/** Tracks a channel's sockets and destroys any that remain after the channel is closed. */
export class SocketGuard {
  readonly #clock: Clock;
  readonly #sockets = new Set<Socket>();
  #released = false;
  #cancelGraceTimer = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @throws Error if the channel is already closed */
  track(socket: Socket): void {
    if (this.#released) {
      socket.destroy();
      throw new Error('the channel was closed');
    }
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      if (this.#sockets.size === 0) this.#cancelGraceTimer();
    });
  }

  release(): void {
    this.#released = true;
    if (this.#sockets.size === 0) return;
    const timer = this.#clock.setTimer(graceMs, () => {
      for (const socket of this.#sockets) socket.destroy();
    });
    this.#cancelGraceTimer = () => timer.cancel();
  }
}

/** An established TCP connection that is not yet secured. */
export interface PendingConnection {
  readonly socket: Socket;
  /** The host of the channel's target or its override, with IPv6 unbracketed. Empty if there is none. */
  readonly host: string;
  /** Register any additional sockets with this guard. */
  readonly guard: SocketGuard;
}

/**
 * Secures a connection and returns the socket to use for calls. If it rejects, the socket is destroyed and
 * the call fails with UNAVAILABLE and the error's message.
 */
export type SecureConnection = (connection: PendingConnection) => Promise<Socket>;

export class GuardedCredentials extends ChannelCredentials {
  readonly #clock: Clock;
  readonly #secure: SecureConnection | undefined;

  /** @param secure undefined for plaintext */
  constructor(clock: Clock, secure?: SecureConnection) {
    super();
    this.#clock = clock;
    this.#secure = secure;
  }

  override _isSecure(): boolean {
    return this.#secure !== undefined;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(
    target: Target,
    options: ChannelOptions,
    callCredentials: CallCredentials = CallCredentials.createEmpty(),
  ): Connector {
    const guard = new SocketGuard(this.#clock);
    const host = options['grpc.ssl_target_name_override'] ?? hostOf(target);
    return {
      connect: async (socket) => {
        guard.track(socket);
        if (socket instanceof Socket) socket.setKeepAlive(true, tcpKeepaliveMs);
        if (this.#secure === undefined) return { socket, secure: false };
        return { socket: await this.#secure({ socket, host, guard }), secure: true };
      },
      waitForReady: async () => {},
      getCallCredentials: () => callCredentials,
      destroy: () => guard.release(),
    };
  }
}

function hostOf({ path }: Target): string {
  try {
    return parseHostPort(path).host;
  } catch (error) {
    if (error instanceof AddressError) return '';
    throw error;
  }
}
