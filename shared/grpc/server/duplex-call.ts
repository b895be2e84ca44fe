// Adapts an event-driven handler to a bidirectional grpc-js stream, with bounds on unsent messages and on the time
// that a silent peer can hold it.

import { type handleBidiStreamingCall, Metadata, type ServerDuplexStream, status } from '@grpc/grpc-js';
import type { Clock } from '../../async/clock.ts';
import type { Endpoints } from '../../net/connection-limiter.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { RpcError, toStatus } from '../errors.ts';
import { type CallContext, ServerCallContext } from './context.ts';
import { connectionOf, streamOf } from './library-hooks.ts';

/** The server's side of a stream. Its methods do nothing after the stream has ended. */
export interface DuplexCall<Res> {
  readonly context: CallContext;
  connection(): Endpoints;
  /** Sends the response headers. Call it before the first message. */
  sendHeaders(headers: Record<string, string>): void;
  /**
   * Queues a message. Fails the call if the peer has left too many bytes unread.
   *
   * @param bytes the size of the message's payload
   */
  send(message: Res, bytes?: number): void;
  /** Ends the call with OK after the queued messages, or with the error. */
  end(error?: RpcError): void;
}

export interface DuplexHandler<Req> {
  /** An exception ends the call. If it returns a promise, no message is read until that has settled. */
  message(message: Req): void | Promise<void>;
  /** Called exactly once. A broken connection cannot always be distinguished from a normal end. */
  ended(): void;
}

/** The memory that a queued message takes besides its payload, so that tiny messages are bounded too. */
const messageOverheadBytes = 256;

/**
 * The time to send the first message of CallHome or OpenTunnel.
 * @limit discovery `DEADLINE_EXCEEDED`, `REQUEST_TIMEOUT`.
 */
const firstMessageTimeoutMs = 10_000;

// The peer has to read the last messages and end its side. grpc-js would wait forever.
/**
 * The time to close a CallHome or OpenTunnel stream after discovery has ended it.
 * @limit discovery The stream is reset.
 */
const closeTimeoutMs = 30_000;

/** Creates a bidirectional-streaming handler. */
export function duplexStream<Req, Res>(
  { log, clock }: { readonly log: Logger; readonly clock: Clock },
  maxBacklogBytes: number,
  start: (call: DuplexCall<Res>) => DuplexHandler<Req>,
): handleBidiStreamingCall<Req, Res> {
  return (call: ServerDuplexStream<Req, Res>) => {
    const context = new ServerCallContext(call, log);
    context.stopWithServer();
    let isOpen = true;
    let backlogBytes = 0;
    const stream = streamOf(call);
    let timer = clock.setTimer(firstMessageTimeoutMs, () => {
      const message = `the first message did not arrive within ${firstMessageTimeoutMs / 1000} s`;
      end(new RpcError(status.DEADLINE_EXCEEDED, message, { reason: 'REQUEST_TIMEOUT' }));
    });
    stream.once('close', () => timer.cancel());
    const end = (error?: RpcError) => {
      if (!isOpen) return;
      isOpen = false;
      timer.cancel();
      if (!stream.destroyed) timer = clock.setTimer(closeTimeoutMs, () => stream.destroy());
      context.finish();
      if (error === undefined) call.end();
      else call.emit('error', toStatus(error));
      handler.ended();
    };
    const fail = (error: unknown) => {
      if (error instanceof RpcError) return end(error);
      context.log.error({ event: 'handler_failed', err: error }, 'handler failed');
      end(new RpcError(status.INTERNAL, 'internal error'));
    };
    const send = (message: Res, bytes = 0) => {
      if (!isOpen) return;
      backlogBytes += bytes + messageOverheadBytes;
      if (backlogBytes > maxBacklogBytes) {
        return end(new RpcError(status.RESOURCE_EXHAUSTED, 'the peer does not read its messages'));
      }
      call.write(message, () => {
        backlogBytes -= bytes + messageOverheadBytes;
      });
    };
    const sendHeaders = (headers: Record<string, string>) =>
      call.sendMetadata(Metadata.fromHttp2Headers(headers));
    const handler = start({ context, connection: () => connectionOf(call), sendHeaders, send, end });
    context.signal.addEventListener('abort', () => fail(context.signal.reason));
    call.once('end', () => end());
    call.on('data', (message: Req) => {
      if (!isOpen) return;
      timer.cancel();
      try {
        const work = handler.message(message);
        if (work === undefined) return;
        call.pause();
        work.then(() => call.resume(), fail);
      } catch (error) {
        fail(error);
      }
    });
  };
}
