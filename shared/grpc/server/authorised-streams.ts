// Tracks the streams that a client certificate authorised, and ends them when it is no longer trusted.

import type { TLSSocket } from 'node:tls';
import { ServerInterceptingCall, type ServerInterceptingCallInterface, status } from '@grpc/grpc-js';
import type { Clock } from '../../async/clock.js';
import type { Logger } from '../../telemetry/logger.js';
import { RpcError, toStatus } from '../errors.js';

interface Stream {
  /** As grpc-js formats it. It identifies the connection. */
  readonly peer: string;
  readonly end: (error: RpcError) => void;
}

/** The time for a client to read the status. A client that has stopped reading cannot delay the close. */
const closeDelayMs = 1_000;

export class AuthorisedStreams {
  readonly #streams = new Set<Stream>();
  readonly #clock: Clock;
  readonly #log: Logger;

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Wraps a streaming call of any direction. Its handler sees a cancellation if the call is ended here. */
  track(call: ServerInterceptingCallInterface): ServerInterceptingCall {
    let ended = false;
    const stream: Stream = {
      peer: call.getPeer(),
      end: (error) => {
        ended = true;
        call.sendStatus(toStatus(error));
      },
    };
    this.#streams.add(stream);
    return new ServerInterceptingCall(call, {
      start: (next) => next({ onCancel: () => this.#streams.delete(stream) }),
      sendMessage: (message, next) => {
        if (!ended) next(message);
      },
    });
  }

  /** Ends a connection's streams and closes it, so that a client with a renewed certificate reconnects. */
  distrust(socket: TLSSocket, why: string): void {
    // grpc-js checks this flag on every call before it exposes the peer's certificate.
    socket.authorized = false;
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    this.#log.warn({ event: 'client_no_longer_trusted', peer }, `closing a client's connection: ${why}`);
    const error = new RpcError(status.UNAUTHENTICATED, why, { reason: 'CERTIFICATE_INVALID' });
    for (const stream of this.#streams) {
      if (stream.peer === peer) stream.end(error);
    }
    this.#clock.setTimer(closeDelayMs, () => socket.destroy());
  }
}
