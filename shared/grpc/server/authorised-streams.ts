// Tracks the streams that a client certificate authorised, and ends them when it is revoked or no longer trusted.

import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { ServerInterceptingCall, type ServerInterceptingCallInterface, status } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../async/clock.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { RpcError, toStatus } from '../errors.ts';

interface Stream {
  /** As grpc-js formats it. It identifies the connection. */
  readonly peer: string;
  readonly end: (error: RpcError) => void;
}

/** The time for a client to read the status. A client that has stopped reading cannot delay the close. */
const closeDelayMs = 1_000;
const recheckMs = 1_000;

type Disconnect = (matches: (socket: Socket) => boolean) => void;

export class AuthorisedStreams {
  readonly #streams = new Set<Stream>();
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #disconnect: Disconnect;

  constructor(clock: Clock, log: Logger, disconnect: Disconnect) {
    this.#disconnect = disconnect;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Wraps a streaming call of any direction. Its handler sees a cancellation if the call is ended here.
   *
   * @param check repeats the access check, and returns its error
   */
  track(call: ServerInterceptingCallInterface, check: () => unknown): ServerInterceptingCall {
    let ended = false;
    let timer: Timer | undefined;
    const stream: Stream = {
      peer: call.getPeer(),
      end: (error) => {
        ended = true;
        call.sendStatus(toStatus(error));
      },
    };
    const recheck = () => {
      if (ended) return;
      const error = check();
      // PeerMonitor handles a certificate that has become invalid, because it also knows the chain.
      if (error instanceof RpcError && error.reason !== 'CERTIFICATE_INVALID')
        this.#close(stream.peer, error, () => this.#disconnect((socket) => peerOf(socket) === stream.peer));
      else timer = this.#clock.setTimer(recheckMs, recheck);
    };
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          // A call that its limits refuse reaches neither listener, so tracking starts here.
          onReceiveMetadata: (metadata, pass) => {
            this.#streams.add(stream);
            timer = this.#clock.setTimer(recheckMs, recheck);
            pass(metadata);
          },
          onCancel: () => {
            timer?.cancel();
            this.#streams.delete(stream);
          },
        }),
      sendMessage: (message, next) => {
        if (!ended) next(message);
      },
    });
  }

  /** Ends a connection's streams and closes it, so that a client with a renewed certificate reconnects. */
  distrust(socket: TLSSocket, why: string): void {
    // grpc-js checks this flag on every call before it exposes the peer's certificate.
    socket.authorized = false;
    const error = new RpcError(status.UNAUTHENTICATED, why, { reason: 'CERTIFICATE_INVALID' });
    this.#close(peerOf(socket), error, () => socket.destroy());
  }

  #close(peer: string, error: RpcError, destroy: () => void): void {
    this.#log.warn(
      { event: 'client_no_longer_trusted', peer },
      `closing a client's connection: ${error.message}`,
    );
    for (const stream of this.#streams) {
      if (stream.peer === peer) stream.end(error);
    }
    this.#clock.setTimer(closeDelayMs, destroy);
  }
}

function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress}:${remotePort}`;
}
