// Injects accepted sockets into a grpc-js server. Keeps one injector per set of credentials, so that
// credentials can be released together with their connections.

import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { type Server, ServerCredentials } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../async/clock.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { AuthorisedStreams } from './authorised-streams.ts';
import type { HandshakeWatcher } from './handshake-watcher.ts';
import { createTlsTerminator } from './tls-termination.ts';

type Injector = ReturnType<Server['createConnectionInjector']>;

/** Counts connections against their quotas. */
interface Limiter {
  add(socket: Socket): void;
  /** Called if the peer presented a valid certificate. */
  markAuthenticated(socket: TLSSocket): void;
}

interface Entry {
  readonly injector: Injector;
  /** Accepts a socket that has not been read from. */
  readonly accept: (socket: Socket) => void;
  readonly sockets: Set<Socket>;
}

export class Injectors {
  readonly #server: Server;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #streams: AuthorisedStreams;
  readonly #limiter: Limiter | undefined;
  readonly #handshakes: HandshakeWatcher | undefined;
  readonly #entries = new Map<ServerCredentials, Entry>();
  readonly #sockets = new Set<Socket>();
  readonly #graceTimers = new Set<Timer>();

  constructor(
    server: Server,
    clock: Clock,
    log: Logger,
    streams: AuthorisedStreams,
    limiter?: Limiter,
    handshakes?: HandshakeWatcher,
  ) {
    this.#server = server;
    this.#clock = clock;
    this.#log = log;
    this.#streams = streams;
    this.#limiter = limiter;
    this.#handshakes = handshakes;
  }

  /**
   * Validates credentials before the first connection.
   *
   * @throws Error if the credentials are unusable
   */
  prepare(credentials: ServerCredentials): void {
    this.#entryOf(credentials);
  }

  /** @param socket must be paused and not yet read from */
  inject(socket: Socket, credentials: ServerCredentials): void {
    const { accept, sockets } = this.#entryOf(credentials);
    sockets.add(socket);
    this.#sockets.add(socket);
    socket.once('close', () => {
      sockets.delete(socket);
      this.#sockets.delete(socket);
    });
    this.#limiter?.add(socket);
    if (this.#handshakes !== undefined) {
      this.#handshakes.watch(socket, credentials._isSecure(), () => accept(socket));
      return;
    }
    accept(socket);
    socket.resume();
  }

  /** Releases credentials. Their connections are closed after `graceMs`, so that calls can finish. */
  release(credentials: ServerCredentials, graceMs: number): void {
    const entry = this.#entries.get(credentials);
    if (entry === undefined) return;
    this.#entries.delete(credentials);
    entry.injector.destroy();
    if (entry.sockets.size > 0) this.#schedule(graceMs, () => destroyAll(entry.sockets));
  }

  /** Sends a TCP reset on the matching connections. */
  reset(matches: (socket: Socket) => boolean): void {
    for (const socket of [...this.#sockets].filter(matches)) socket.resetAndDestroy();
  }

  /** Closes the matching connections. */
  disconnect(matches: (socket: Socket) => boolean): void {
    destroyAll([...this.#sockets].filter(matches));
  }

  /** Closes all connections, including those still in a TLS handshake, which grpc-js does not track. */
  close(): void {
    for (const timer of this.#graceTimers) timer.cancel();
    this.#graceTimers.clear();
    destroyAll(this.#sockets);
  }

  #schedule(ms: number, action: () => void): void {
    const timer = this.#clock.setTimer(ms, () => {
      this.#graceTimers.delete(timer);
      action();
    });
    this.#graceTimers.add(timer);
  }

  #entryOf(credentials: ServerCredentials): Entry {
    return this.#entries.getOrInsertComputed(credentials, () => {
      const injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
      return { injector, accept: this.#createAcceptor(injector, credentials), sockets: new Set() };
    });
  }

  #createAcceptor(injector: Injector, credentials: ServerCredentials): (socket: Socket) => void {
    const inject = (socket: Socket) => injector.injectConnection(socket);
    const onAuthenticated = (socket: TLSSocket) => this.#limiter?.markAuthenticated(socket);
    const onDistrusted = (socket: TLSSocket, why: string) => this.#streams.distrust(socket, why);
    return credentials._isSecure()
      ? createTlsTerminator(
          credentials,
          inject,
          this.#log,
          { clock: this.#clock, onDistrusted },
          onAuthenticated,
          this.#handshakes,
        )
      : inject;
  }
}

function destroyAll(sockets: Iterable<Socket>): void {
  for (const socket of sockets) socket.destroy();
}
