// Enforces the limits on each call: metadata and request size, time to send the request, and concurrency. Charges
// the memory of each call to its connection.

import type { Http2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import {
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServiceDefinition,
  status,
} from '@grpc/grpc-js';
import type { Clock } from '../../async/clock.ts';
import type { ConnectionLimiter, MemoryAccount } from '../../net/connection-limiter.ts';
import { RpcError, toStatus } from '../errors.ts';
import { CallCounter } from './call-counter.ts';
import type { BaseCall } from './library-hooks.ts';
import { RequestDecoder } from './request-decoder.ts';

export interface MethodLimits {
  /** The size of one request. Defaults to the server's `grpc.max_receive_message_length`. */
  readonly maxRequestBytes?: number;
  /** The requests in one call, for a method that takes a stream. Unlimited by default. */
  readonly maxRequests?: number;
  /**
   * Concurrent calls, of which a quarter is reserved for clients with few calls. A client is a certificate, or
   * else an address. By default only the connection quotas apply.
   */
  readonly maxCalls?: number;
  /** The reason code for exceeding `maxCalls`. Default CALLS_LIMIT. */
  readonly reason?: string;
}

/** Limits for a service, keyed by RPC name, such as `WatchNodes`. */
export type LimitTable = Readonly<Record<string, MethodLimits>>;

// The hard limit of gRPC core.
/** A call's metadata. @limit grpc `RESOURCE_EXHAUSTED`, `REQUEST_TOO_LARGE`. */
const maxMetadataBytes = 16 << 10;

/** An estimate of the objects behind an open call. */
const callOverheadBytes = 16 << 10;

/**
 * The time to send a request. An RPC with a large size limit allows the time that this size takes at the slowest upload
 * rate.
 * @limit grpc `DEADLINE_EXCEEDED`, `REQUEST_TIMEOUT`.
 */
const minRequestTimeoutMs = 30_000;

/**
 * The slowest upload rate, in bytes per second, at which a request of an RPC's largest size arrives in time.
 * @limit grpc `DEADLINE_EXCEEDED`, `REQUEST_TIMEOUT`.
 */
const requestBytesPerSecond = 16_000;

const retryAfterMs = 1000;

/** Tracks the memory charged to one stream, so that it is released when the stream closes. */
interface StreamAccount extends MemoryAccount {
  readonly metadataBytes: number;
}

export class CallLimits {
  readonly #limiter: Pick<ConnectionLimiter, 'accountOf'>;
  readonly #maxRequestBytes: number;
  readonly #clock: Clock;
  readonly #methods = new Map<string, MethodLimits & { readonly counter: CallCounter | undefined }>();
  readonly #sessions = new WeakMap<Http2Session, MemoryAccount>();
  readonly #streams = new WeakMap<ServerHttp2Stream, StreamAccount>();

  constructor(limiter: Pick<ConnectionLimiter, 'accountOf'>, maxRequestBytes: number, clock: Clock) {
    this.#limiter = limiter;
    this.#maxRequestBytes = maxRequestBytes;
    this.#clock = clock;
  }

  /**
   * @param defaults apply to the RPCs that the table omits
   * @throws Error if the table names an unknown RPC
   */
  add(definition: ServiceDefinition, table: LimitTable = {}, defaults?: MethodLimits): void {
    const unused = new Set(Object.keys(table));
    for (const { path } of Object.values(definition)) {
      const name = rpcName(path);
      const limits = unused.delete(name) ? table[name] : defaults;
      if (limits === undefined) continue;
      const counter = limits.maxCalls === undefined ? undefined : new CallCounter(limits.maxCalls);
      this.#methods.set(path, { ...limits, counter });
    }
    for (const name of unused) throw new Error(`limits are defined for the unknown RPC ${name}`);
  }

  /** Charges a new stream to its connection until the stream closes. */
  track(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const { session } = stream;
    if (session === undefined) return;
    const account = this.#sessions.getOrInsertComputed(session, () =>
      this.#limiter.accountOf(session.socket),
    );
    let held = 0;
    const charge = (bytes: number) => {
      held += bytes;
      return account.charge(bytes);
    };
    const metadataBytes = sizeOf(headers);
    this.#streams.set(stream, { charge, metadataBytes });
    stream.once('close', () => account.charge(-held));
    charge(callOverheadBytes + metadataBytes);
  }

  /** Must be the server's first interceptor. It starts last, so calls that lack a role are not counted. */
  readonly interceptor: ServerInterceptor = ({ path, requestStream }, intercepted) => {
    const call = intercepted as BaseCall;
    const limits = this.#methods.get(path);
    const account = this.#streams.get(call.stream) ?? { charge: () => false, metadataBytes: 0 };
    const maxMessageBytes = limits?.maxRequestBytes ?? this.#maxRequestBytes;
    const maxMessages = requestStream ? (limits?.maxRequests ?? Number.POSITIVE_INFINITY) : 1;
    const encoding = call.incomingEncoding;
    useDecoder(call, new RequestDecoder({ maxMessageBytes, maxMessages, encoding, account }));
    if (!requestStream) this.#awaitRequest(call, maxMessageBytes);
    const counter = limits?.counter;
    const fits = account.metadataBytes <= maxMetadataBytes;
    if (fits && counter === undefined) return intercepted as ServerInterceptingCall;
    return new ServerInterceptingCall(call, {
      start: (next) => {
        const refusal = fits ? counter && count(call, counter, path, limits?.reason) : metadataError();
        if (refusal === undefined) next();
        else refuse(call, refusal);
      },
    });
  };

  #awaitRequest(call: BaseCall, maxBytes: number): void {
    const ms = Math.max(minRequestTimeoutMs, (1000 * maxBytes) / requestBytesPerSecond);
    const timer = this.#clock.setTimer(ms, () => {
      const message = `the request did not arrive within ${Math.round(ms / 1000)} s`;
      refuse(call, new RpcError(status.DEADLINE_EXCEEDED, message, { reason: 'REQUEST_TIMEOUT' }));
    });
    const cancel = () => timer.cancel();
    call.stream.once('end', cancel).once('close', cancel);
  }
}

function useDecoder(call: BaseCall, decoder: RequestDecoder): void {
  call.decoder = {
    write: (chunk) => {
      try {
        return decoder.write(chunk);
      } catch (error) {
        call.decoder = { write: () => [] };
        refuse(call, error);
        return [];
      }
    },
  };
}

/** Counts the call until its stream closes. Returns the refusal if the limit is reached. */
function count(
  call: BaseCall,
  counter: CallCounter,
  path: string,
  reason = 'CALLS_LIMIT',
): RpcError | undefined {
  const client =
    call.getAuthContext().sslPeerCertificate?.fingerprint256 ?? call.getConnectionInfo().remoteAddress ?? '';
  const why = counter.acquire(client);
  if (why === undefined) {
    call.stream.once('close', () => counter.release(client));
    return undefined;
  }
  const message = `${rpcName(path)} is refused: ${why}; close one or try again later`;
  return new RpcError(status.RESOURCE_EXHAUSTED, message, { reason, retryAfterMs });
}

/** Ends the call, and closes its stream even if the client never finishes sending. */
function refuse(call: BaseCall, error: unknown): void {
  const close = () => setImmediate(() => call.stream.close());
  // After a response has begun, the status travels in trailers, which Node.js sends one iteration later.
  if (call.metadataSent) call.stream.once('wantTrailers', () => setImmediate(close));
  else close();
  call.sendStatus(toStatus(error));
}

function metadataError(): RpcError {
  const message = `the call's metadata is larger than ${maxMetadataBytes} bytes`;
  return new RpcError(status.RESOURCE_EXHAUSTED, message, { reason: 'REQUEST_TOO_LARGE' });
}

function sizeOf(headers: IncomingHttpHeaders): number {
  let bytes = 0;
  for (const name in headers) bytes += name.length + String(headers[name]).length;
  return bytes;
}

function rpcName(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
