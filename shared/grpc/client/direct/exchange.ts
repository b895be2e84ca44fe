// Sends one request over a grpc-js transport and receives its reply.

import { type Metadata, type StatusObject, status } from '@grpc/grpc-js';
import { CompressionFilter } from '@grpc/grpc-js/build/src/compression-filter.js';
import { DEFAULT_MAX_RECEIVE_MESSAGE_LENGTH } from '@grpc/grpc-js/build/src/constants.js';
import { getDeadlineTimeoutString } from '@grpc/grpc-js/build/src/deadline.js';
import type { Transport } from '@grpc/grpc-js/build/src/transport.js';
import { fromStatus, RpcError } from '../../errors.ts';
import { RequestDecoder } from '../../server/request-decoder.ts';

export interface Request {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** Serialised. */
  readonly message: Buffer;
  /** Must not be shared between calls, because headers are added to it. */
  readonly metadata: Metadata;
}

export interface Exchange {
  /** The serialised, decompressed reply. Rejects with an RpcError. */
  readonly reply: Promise<Buffer>;
  /** Cancels the call on the peer. */
  cancel(): void;
}

/** grpc-js reports the HTTP/2 error as RESOURCE_EXHAUSTED with this text, as if a message were too large. */
const enhanceYourCalm = 'Bandwidth exhausted or memory limit exceeded';

const calmMessage = 'the peer cut the call with ENHANCE_YOUR_CALM, for example because of too_many_pings';

/**
 * Sends a request.
 *
 * @param deadline Unix milliseconds; sent to the peer as grpc-timeout
 * @throws Error if the transport accepts no more calls, in which case nothing was sent
 */
export function exchange(transport: Transport, request: Request, deadline: number): Exchange {
  const { path, message, metadata } = request;
  const framedRequest = frame(message);
  const compression = new CompressionFilter(transport.getOptions(), {});
  metadata.set('grpc-timeout', getDeadlineTimeoutString(deadline));
  metadata.set('grpc-accept-encoding', 'identity,deflate,gzip');
  let received: Buffer | undefined;
  const { promise: ended, resolve: end } = Promise.withResolvers<StatusObject>();
  const listener = {
    onReceiveMetadata: (headers: Metadata) => void compression.receiveMetadata(headers),
    onReceiveMessage: (framed: Buffer) => {
      if (received !== undefined) call.cancelWithStatus(status.UNIMPLEMENTED, 'Too many responses received');
      received = framed;
      call.startRead();
    },
    onReceiveStatus: end,
  };
  const call = transport.createCall(metadata, transport.getPeerName(), path, listener, {});
  Object.assign(call, { decoder: replyDecoder(transport) });
  try {
    call.sendMessageWithContext({}, framedRequest);
    call.halfClose();
    call.startRead();
  } catch (error) {
    // Do not throw: that would mean "never sent", but the request may have been sent.
    call.cancelWithStatus(status.INTERNAL, `the request was not written: ${error}`);
  }
  return {
    reply: ended.then((outcome) => {
      if (outcome.details === enhanceYourCalm) throw new RpcError(status.UNAVAILABLE, calmMessage);
      if (outcome.code !== status.OK) throw fromStatus(outcome);
      if (received === undefined) throw new RpcError(status.UNIMPLEMENTED, 'No message received');
      return compression.receiveMessage(Promise.resolve(received)).catch(throwDecodeError);
    }),
    cancel: () => call.cancelWithStatus(status.CANCELLED, 'Cancelled on client'),
  };
}

/** The grpc-js decoder keeps an object for each fragment, so a reply in one-byte frames takes 100 times its size. */
function replyDecoder(transport: Transport): RequestDecoder {
  return new RequestDecoder({
    maxMessageBytes:
      transport.getOptions()['grpc.max_receive_message_length'] ?? DEFAULT_MAX_RECEIVE_MESSAGE_LENGTH,
    maxMessages: Number.POSITIVE_INFINITY,
    // The compression filter inflates the reply.
    encoding: 'identity',
    account: { charge: () => true },
  });
}

/** Prepends the compression flag (0) and the length, as in gRPC's Length-Prefixed-Message. */
function frame(message: Buffer): Buffer {
  const framed = Buffer.allocUnsafe(5 + message.length);
  framed.writeUInt8(0, 0);
  framed.writeUInt32BE(message.length, 1);
  message.copy(framed, 5);
  return framed;
}

/** grpc-js rejects with an Error for an unknown compression, and otherwise with a code and details. */
function throwDecodeError(cause: Error | Pick<StatusObject, 'code' | 'details'>): never {
  const { code, details } =
    cause instanceof Error ? { code: status.INTERNAL, details: cause.message } : cause;
  throw fromStatus({ code, details });
}
