// Adapts async functions to grpc-js handlers. Each call gets a cancellation signal and exactly one response,
// and thrown errors become statuses.

import type { EventEmitter } from 'node:events';
import {
  type handleServerStreamingCall,
  type handleUnaryCall,
  type ServerWritableStream,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import type { Logger } from '../../telemetry/logger.ts';
import { RpcError, toStatus } from '../errors.ts';
import { type CallContext, ServerCallContext } from './context.ts';

export type { CallContext } from './context.ts';

/**
 * Creates a unary handler.
 *
 * @param handle throws an RpcError to send a specific status. Any other error is logged and sent as INTERNAL
 *   "internal error".
 */
export function unary<Req, Res>(
  log: Logger,
  handle: (request: Req, context: CallContext) => Res | Promise<Res>,
): handleUnaryCall<Req, Res> {
  return (call, callback) => {
    const context = new ServerCallContext(call, log);
    const run = async () => handle(call.request, context);
    run().then(
      (response) => {
        context.finish();
        callback(null, response);
      },
      (error: unknown) => {
        context.finish();
        logFailure(error, context);
        callback(toStatus(error));
      },
    );
  };
}

export interface StreamOptions {
  /**
   * If true (the default), up to 16 messages are buffered so that small ones are sent together. Use false for
   * large messages: each write then waits until the message is flushed.
   */
  readonly buffered?: boolean;
}

/**
 * Creates a server-streaming handler. The stream ends with OK when `handle` returns.
 *
 * @param handle receives `write`, which applies backpressure: it resolves when the next message may be
 *   written, and rejects with the signal's reason if the client disconnects or the server stops
 */
export function serverStream<Req, Res>(
  log: Logger,
  handle: (request: Req, context: CallContext, write: (message: Res) => Promise<void>) => Promise<void>,
  { buffered = true }: StreamOptions = {},
): handleServerStreamingCall<Req, Res> {
  return (call) => {
    const context = new ServerCallContext(call, log);
    context.stopWithServer();
    const write = createWriter(call, context.signal, buffered);
    const run = async () => handle(call.request, context, write);
    run().then(
      () => {
        context.finish();
        call.end();
      },
      (error: unknown) => {
        context.finish();
        logFailure(error, context);
        call.emit('error', toStatus(error));
      },
    );
  };
}

/**
 * Creates the `write` function for {@link serverStream}. The stream buffers 16 messages; a larger buffer
 * would use more memory without improving throughput.
 */
function createWriter<Res>(
  call: ServerWritableStream<unknown, Res>,
  signal: AbortSignal,
  buffered: boolean,
): (message: Res) => Promise<void> {
  return (message) =>
    new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const onAbort = () => reject(signal.reason);
      const onWritable = () => {
        signal.removeEventListener('abort', onAbort);
        resolve();
      };
      signal.addEventListener('abort', onAbort, { once: true });
      if (!buffered) call.write(message, onWritable);
      else if (call.write(message)) onWritable();
      else call.once('drain', onWritable);
    });
}

/** Logs an expected RpcError at debug level and any other error at error level. */
function logFailure(error: unknown, context: ServerCallContext): void {
  if (error instanceof RpcError) {
    context.log.debug(
      { event: 'call_failed', code: status[error.code], reason: error.reason },
      error.message,
    );
  } else {
    context.log.error({ event: 'handler_failed', err: error }, 'handler failed');
  }
}

/** Creates a unary or streaming handler that returns UNIMPLEMENTED. */
export function unimplemented(
  rpcName: string,
): (call: EventEmitter, callback?: (refusal: StatusObject) => void) => void {
  return (call, callback) => {
    const refusal = toStatus(
      new RpcError(status.UNIMPLEMENTED, `${rpcName} is not implemented in this version`),
    );
    if (callback === undefined) call.emit('error', refusal);
    else callback(refusal);
  };
}
