// Unary calls to one IP address, over the transport of grpc-js and without its channel, whose resolver, balancer and
// retries a node does not need. The transport is no part of the library's public interface: its version is pinned
// exactly, nothing outside this folder imports it, and test/integration/grpc-direct.test.ts compares calls with those
// over a channel (docs/decisions/grpc.md).

import { type ChannelCredentials, type ChannelOptions, status } from '@grpc/grpc-js';
import { systemClock } from '../../../async/clock.js';
import { RpcError } from '../../errors.js';
import type { CallUnaryOptions } from '../call.js';
import { describeCallFailure, notInTime } from '../describe-failure.js';
import { type Exchange, exchange, type Request } from './exchange.js';
import { Transports } from './transports.js';

/** It connects when a call needs it to, and again after a loss. No call is ever sent twice. */
export class DirectConnection {
  readonly #transports: Transports;

  /**
   * @param address IP and port, IPv6 in brackets
   * @param options of a channel; those count that are about a connection: keepalive, windows, the greatest reply
   * @throws AddressError where it is no address
   */
  constructor(address: string, credentials: ChannelCredentials, options: ChannelOptions) {
    this.#transports = new Transports(address, credentials, options);
  }

  /**
   * Makes one call, once.
   *
   * @returns the reply, serialised
   * @throws RpcError with what the peer, or grpc-js, said; the signal's reason as soon as it is aborted
   */
  call(request: Request, { timeoutMs, signal }: Omit<CallUnaryOptions, 'metadata'>): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      // No other clock would do: grpc-js reads the machine's to tell the peer how long it has.
      const deadline = systemClock.now() + timeoutMs;
      let sent: Exchange | undefined;
      let isOver = false;
      const end = <T>(settle: (value: T) => void, value: T) => {
        isOver = true;
        timer.cancel();
        signal?.removeEventListener('abort', onAbort);
        settle(value);
      };
      const giveUp = (error: unknown) => {
        end(reject, error);
        sent?.cancel();
      };
      const onAbort = () => giveUp(signal?.reason);
      const timer = systemClock.setTimer(timeoutMs, () => giveUp(this.#late(timeoutMs, sent !== undefined)));
      signal?.addEventListener('abort', onAbort);
      this.#transports
        .current()
        .then((transport) => {
          if (isOver) return;
          sent = exchange(transport, request, deadline);
          sent.reply.then(
            (reply) => end(resolve, reply),
            (error: unknown) => end(reject, error),
          );
        })
        .catch((cause: unknown) => giveUp(notSent(cause)));
    });
  }

  /** Calls that were not sent fail at once. What becomes of the others is the credentials' matter. */
  close(): void {
    this.#transports.close();
  }

  /** A call that waited for a connection in vain tells why the one before failed: that may be all that is ever known. */
  #late(timeoutMs: number, wasSent: boolean): RpcError {
    const { failure } = this.#transports;
    const what = notInTime(wasSent ? 'no answer' : 'no connection', timeoutMs / 1000);
    const message =
      wasSent || failure === '' ? what : `${what}; before that: ${describeCallFailure(failure)}`;
    return new RpcError(status.DEADLINE_EXCEEDED, message, { neverConnected: !wasSent });
  }
}

function notSent(cause: unknown): RpcError {
  const message = cause instanceof Error ? cause.message : String(cause);
  return new RpcError(status.UNAVAILABLE, message, { neverConnected: true, cause });
}
