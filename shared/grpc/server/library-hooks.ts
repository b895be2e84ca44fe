// Reaches the parts of a grpc-js server that limits need and that have no public API. grpc-js is pinned to an
// exact version, and test/integration/grpc-limits.test.ts fails if these hooks stop working.

import type { Http2Server, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Server, ServerInterceptingCallInterface } from '@grpc/grpc-js';
import type { Endpoints } from '../../net/connection-limiter.ts';

/** Splits a stream's bytes into length-prefixed messages. */
export interface Decoder {
  write(chunk: Buffer): Buffer[];
}

/** The call that a server's first interceptor receives. */
export interface BaseCall extends ServerInterceptingCallInterface {
  readonly stream: ServerHttp2Stream;
  /** The value of the grpc-encoding header. */
  readonly incomingEncoding: string;
  readonly metadataSent: boolean;
  decoder: Decoder;
}

/** Calls the listener for each new HTTP/2 stream before grpc-js reads its headers, even for unknown methods. */
export function beforeEachStream(
  server: Server,
  listener: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void,
): void {
  const internals = server as unknown as { _setupHandlers(http2: Http2Server, ...rest: unknown[]): void };
  const setUpHandlers = internals._setupHandlers;
  internals._setupHandlers = (http2, ...rest) => {
    http2.on('stream', listener);
    setUpHandlers.call(server, http2, ...rest);
  };
}

/** Returns the HTTP/2 stream of a handler's call. */
export function streamOf(call: object): ServerHttp2Stream {
  let inner = call as Partial<{ call: object; nextCall: object; stream: ServerHttp2Stream }>;
  // Each interceptor wraps the call once more.
  while (inner.stream === undefined) inner = (inner.call ?? inner.nextCall) as typeof inner;
  return inner.stream;
}

/** Returns the addresses of the connection that carries a handler's call. */
export function connectionOf(call: object): Endpoints {
  const {
    remoteAddress,
    remotePort,
    localAddress = '',
  } = (call as { call: BaseCall }).call.getConnectionInfo();
  return { remoteAddress, remotePort, localAddress };
}
