// Splits a call's request bytes into uncompressed messages, within limits. It replaces the grpc-js decoder, which
// has one size limit per server, inflates any number of messages at once, and keeps a whole network buffer alive
// for each fragment of an unfinished message.

import { gunzipSync, inflateSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { errorCode } from '../../errors.ts';
import type { MemoryAccount } from '../../net/connection-limiter.ts';
import { RpcError } from '../errors.ts';

export interface RequestDecoderOptions {
  /** Applies before and after decompression. */
  readonly maxMessageBytes: number;
  /** If finite, messages stay charged until the call ends. Otherwise they do until more data is read. */
  readonly maxMessages: number;
  /** The value of the grpc-encoding header. */
  readonly encoding: string;
  readonly account: MemoryAccount;
}

/** A compression flag and a 32-bit length. */
const prefixBytes = 5;

/** An estimate of the objects that accompany a queued message. */
const messageOverheadBytes = 512;

/** One chunk may always inflate to this size, so that a stream can carry many small compressed messages. */
const minInflatedBytesPerChunk = 1 << 20;

export class RequestDecoder {
  readonly #options: RequestDecoderOptions;
  readonly #prefix = Buffer.alloc(prefixBytes);
  /** The message being received, with its prefix. Undefined until the prefix is complete. */
  #frame: Buffer | undefined;
  #filled = 0;
  #messages = 0;
  /** The charge for the messages that the previous write returned. */
  #returnedBytes = 0;

  constructor(options: RequestDecoderOptions) {
    this.#options = options;
  }

  /**
   * Returns the messages that the chunk completes, each with its prefix.
   *
   * @throws RpcError; the decoder must not be used afterwards
   */
  write(chunk: Buffer): Buffer[] {
    const { maxMessages, maxMessageBytes } = this.#options;
    if (maxMessages === Number.POSITIVE_INFINITY) this.#charge(-this.#returnedBytes);
    this.#returnedBytes = 0;
    const frames: Buffer[] = [];
    for (let offset = 0; offset < chunk.length;) {
      const copied = chunk.copy(this.#frame ?? this.#prefix, this.#filled, offset);
      offset += copied;
      this.#filled += copied;
      if (this.#frame === undefined && this.#filled === prefixBytes) this.#frame = this.#allocate();
      if (this.#frame === undefined || this.#filled < this.#frame.length) continue;
      const isCompressed = this.#frame[0] === 1 && this.#options.encoding !== 'identity';
      if (isCompressed && this.#returnedBytes > Math.max(maxMessageBytes, minInflatedBytesPerChunk)) {
        throw exhausted('too many compressed messages arrived at once');
      }
      const frame = isCompressed ? this.#inflate(this.#frame) : this.#frame;
      frames.push(frame);
      this.#returnedBytes += frame.length + messageOverheadBytes;
      this.#frame = undefined;
      this.#filled = 0;
    }
    return frames;
  }

  #allocate(): Buffer {
    const { maxMessages, maxMessageBytes } = this.#options;
    if (++this.#messages > maxMessages) {
      if (maxMessages === 1) throw new RpcError(status.UNIMPLEMENTED, 'this method takes only one request');
      throw exhausted(`a call to this method may carry at most ${maxMessages} requests`);
    }
    const length = this.#prefix.readUInt32BE(1);
    if (length > maxMessageBytes) {
      throw exhausted(`Received message larger than max (${length} vs ${maxMessageBytes})`);
    }
    this.#charge(prefixBytes + length + messageOverheadBytes);
    const frame = Buffer.allocUnsafe(prefixBytes + length);
    this.#prefix.copy(frame);
    return frame;
  }

  #inflate(compressed: Buffer): Buffer {
    const { encoding, maxMessageBytes } = this.#options;
    const message = decompress(compressed.subarray(prefixBytes), encoding, maxMessageBytes);
    this.#charge(prefixBytes + message.length - compressed.length);
    const prefix = Buffer.alloc(prefixBytes);
    prefix.writeUInt32BE(message.length, 1);
    return Buffer.concat([prefix, message]);
  }

  #charge(bytes: number): void {
    if (!this.#options.account.charge(bytes)) throw exhausted('open calls hold too much memory');
  }
}

function decompress(bytes: Buffer, encoding: string, maxOutputLength: number): Buffer {
  if (encoding !== 'gzip' && encoding !== 'deflate') {
    const message = `the compression "${encoding}" is not supported; use gzip, deflate or none`;
    throw new RpcError(status.UNIMPLEMENTED, message);
  }
  try {
    return (encoding === 'gzip' ? gunzipSync : inflateSync)(bytes, { maxOutputLength });
  } catch (cause) {
    if (errorCode(cause) === 'ERR_BUFFER_TOO_LARGE') {
      throw exhausted(`Received message that decompresses to a size larger than ${maxOutputLength}`);
    }
    throw new RpcError(status.INTERNAL, 'the request cannot be decompressed', { cause });
  }
}

function exhausted(message: string): RpcError {
  return new RpcError(status.RESOURCE_EXHAUSTED, message, { reason: 'REQUEST_TOO_LARGE' });
}
