// Makes unary calls to one IP address directly on the grpc-js transport. Calls to nodes do not need a
// channel's resolver, load balancer or retries. The transport is not public API, so grpc-js is pinned to an
// exact version, only this folder imports it, and test/integration/grpc-direct.test.ts compares its behaviour
// with a channel's.

import { type ChannelCredentials, type ChannelOptions, status } from '@grpc/grpc-js';
import type { Transport } from '@grpc/grpc-js/build/src/transport.js';
import { systemClock } from '../../../async/clock.ts';
import { peerClock } from '../../../async/responsive-clock.ts';
import { messageOf } from '../../../errors.ts';
import { RpcError } from '../../errors.ts';
import type { CallUnaryOptions } from '../call.ts';
import { describeCallFailure, timeoutMessage } from '../describe-failure.ts';
import { type Exchange, exchange, type Request } from './exchange.ts';
import { type OpenSocket, Transports } from './transports.ts';

const minExcusingStallMs = 1000;

/** Connects on demand and reconnects after a disconnect. Never sends a call twice. */
export class DirectConnection {
  readonly #transports: Transports;

  /**
   * @param address IP address and port, with IPv6 in brackets
   * @param options only connection-level options apply: keepalive, flow control and maximum reply size
   * @param open replaces TCP, in which case the address is only the calls' authority
   * @throws AddressError if the address is invalid
   */
  constructor(address: string, credentials: ChannelCredentials, options: ChannelOptions, open?: OpenSocket) {
    this.#transports = new Transports(address, credentials, options, open);
  }

  /**
   * Makes a unary call without retries. Time during which this process is stalled does not count towards the
   * timeout.
   *
   * @returns the serialised reply
   * @throws RpcError if the call fails; the signal's reason as soon as the signal is aborted
   */
  call(request: Request, { timeoutMs, signal }: Omit<CallUnaryOptions, 'metadata'>): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      let sent: (Exchange & { readonly transport: Transport }) | undefined;
      let isSettled = false;
      const end = <T>(settle: (value: T) => void, value: T) => {
        isSettled = true;
        timer.cancel();
        signal?.removeEventListener('abort', onAbort);
        settle(value);
      };
      const abort = (error: unknown) => {
        end(reject, error);
        sent?.cancel();
      };
      const onAbort = () => abort(signal?.reason);
      const timer = peerClock.setTimer(timeoutMs, () => {
        abort(this.#deadlineError(timeoutMs, sent !== undefined));
        // The connection may be dead, so a retry must not use it.
        if (sent !== undefined) this.#transports.discard(sent.transport);
      });
      const dueAt = peerClock.monotonic() + timeoutMs;
      signal?.addEventListener('abort', onAbort);
      this.#connect(() => isSettled)
        .then((transport) => {
          if (isSettled) return;
          // Must be the system clock, which grpc-js uses to compute the grpc-timeout header.
          const deadline = systemClock.now() + dueAt - peerClock.monotonic();
          sent = { ...exchange(transport, request, deadline), transport };
          sent.reply.then(
            (reply) => end(resolve, reply),
            (error: unknown) => end(reject, error),
          );
        })
        .catch((cause: unknown) => abort(notSent(cause)));
    });
  }

  /** Fails unsent calls immediately. The credentials' socket guard ends calls that are in flight. */
  close(): void {
    this.#transports.close();
  }

  /** Connects again if this process stalled during a failed attempt, because the peer may have given up on it. */
  async #connect(isSettled: () => boolean): Promise<Transport> {
    const stalledBefore = peerClock.stalledMs;
    try {
      return await this.#transports.current();
    } catch (error) {
      if (isSettled() || peerClock.stalledMs - stalledBefore < minExcusingStallMs) throw error;
      return await this.#transports.current();
    }
  }

  /** If the call never connected, includes the previous connection error, which may be the only clue. */
  #deadlineError(timeoutMs: number, wasSent: boolean): RpcError {
    const { failure } = this.#transports;
    const timeout = timeoutMessage(wasSent ? 'no answer' : 'no connection', timeoutMs / 1000);
    const message =
      wasSent || failure === '' ? timeout : `${timeout}; previous error: ${describeCallFailure(failure)}`;
    return new RpcError(status.DEADLINE_EXCEEDED, message, { neverConnected: !wasSent });
  }
}

function notSent(cause: unknown): RpcError {
  const message = messageOf(cause);
  // Keeps the reason for which a tunnel was refused.
  const reason = cause instanceof Error && cause.cause instanceof RpcError ? cause.cause.reason : '';
  return new RpcError(status.UNAVAILABLE, message, { neverConnected: true, reason, cause });
}
