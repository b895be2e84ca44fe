// The per-call context passed to handlers: peer details, a logger and a cancellation signal.

import { type Metadata, status } from '@grpc/grpc-js';
import { formatHostPort, unmapIp } from '../../net/addresses.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { RpcError } from '../errors.ts';
import { type AuthContext, certificateName } from './peer-name.ts';

export interface CallContext {
  readonly metadata: Metadata;
  /**
   * The peer's IP address and port, with IPv6 in brackets. `unknown` if the connection has already closed.
   */
  readonly peer: string;
  /** The peer's IP address; an IPv4 address mapped into IPv6 is given as IPv4. Empty if unknown. */
  readonly peerHost: string;
  /** The common name in the peer's verified certificate, for display only. Empty if there is none. */
  readonly peerName: string;
  /** The peer's authentication details, from which an Authenticator derives its roles. */
  readonly auth: AuthContext;
  /** The host and port that the caller claims to have dialled. */
  readonly authority: string;
  /** Aborted when the caller cancelled, the deadline passed or, for streams, the server stops. */
  readonly signal: AbortSignal;
  /** A logger with the `rpc` and `peer` fields. */
  readonly log: Logger;
}

/** Emitted on each open stream when the server stops. */
export const serverStopping = Symbol('serverStopping');

/** The members that unary and server-streaming calls have in common. */
export interface ServedCall {
  readonly metadata: Metadata;
  /** The original caller's name, on a call that a verified peer has forwarded. grpc-js never sets it. */
  readonly forwardedFor?: string;
  getPeer(): string;
  getHost(): string;
  getPath(): string;
  getAuthContext(): AuthContext;
  once(event: string | symbol, listener: () => void): unknown;
}

/**
 * Tracks one call. grpc-js also emits `cancelled` after a successful call, so the event aborts the signal
 * only before {@link finish}.
 */
export class ServerCallContext implements CallContext {
  readonly #call: ServedCall;
  readonly #baseLog: Logger;
  readonly #abort = new AbortController();
  readonly peer: string;
  readonly peerHost: string;
  #log: Logger | undefined;
  #finished = false;

  constructor(call: ServedCall, log: Logger) {
    this.#call = call;
    this.#baseLog = log;
    [this.peer, this.peerHost] = parsePeer(call.getPeer());
    call.once('cancelled', () =>
      this.#stop(status.CANCELLED, 'the call was cancelled or is past its deadline'),
    );
  }

  get metadata(): Metadata {
    return this.#call.metadata;
  }

  get peerName(): string {
    return this.#call.forwardedFor ?? certificateName(this.#call.getAuthContext());
  }

  get auth(): AuthContext {
    return this.#call.getAuthContext();
  }

  get authority(): string {
    return this.#call.getHost();
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get log(): Logger {
    this.#log ??= this.#baseLog.child({ rpc: this.#call.getPath(), peer: this.peer });
    return this.#log;
  }

  /** Aborts the call when the server stops. Used for streams; unary calls are allowed to finish. */
  stopWithServer(): void {
    this.#call.once(serverStopping, () => this.#stop(status.UNAVAILABLE, 'the server is stopping'));
  }

  /** Marks the call as complete, so that later events do not abort the signal. */
  finish(): void {
    this.#finished = true;
  }

  #stop(code: status, message: string): void {
    if (!this.#finished) this.#abort.abort(new RpcError(code, message));
  }
}

/** grpc-js omits the brackets around an IPv6 peer, so the port follows the last colon. */
function parsePeer(text: string): [peer: string, host: string] {
  const colon = text.lastIndexOf(':');
  const port = Number(text.slice(colon + 1));
  if (colon === -1 || !Number.isInteger(port)) return ['unknown', ''];
  const host = unmapIp(text.slice(0, colon));
  return [formatHostPort(host, port), host];
}
