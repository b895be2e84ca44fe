// A bare HTTP/2 client for tests that send incomplete, oversized or compressed gRPC requests.

import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { onTestFinished } from 'vitest';
import { parseHostPort } from '../../shared/net/addresses.ts';

export const healthCheck = '/grpc.health.v1.Health/Check';
export const healthWatch = '/grpc.health.v1.Health/Watch';

export interface RawCall {
  readonly stream: ClientHttp2Stream;
  /** Resolves with the first bytes of the reply. */
  readonly replied: Promise<Buffer>;
  /** Resolves when the stream closes, with the gRPC status if there was one. */
  readonly closed: Promise<number | undefined>;
}

/** Connects without a client certificate. The connection is closed after the test. */
export function rawSession(address: string, { tls = false, from = '127.0.0.1' } = {}): ClientHttp2Session {
  const session = tls
    ? connect(`https://${address}`, { rejectUnauthorized: false, maxSessionMemory: 10_000 })
    : connect(`http://${address}`, {
        createConnection: () => connectTcp({ ...parseHostPort(address), localAddress: from }),
      });
  session.on('error', () => {});
  onTestFinished(() => session.destroy());
  return session;
}

/** Starts a call. The caller writes the request. */
export function rawCall(
  session: ClientHttp2Session,
  path: string,
  headers: OutgoingHttpHeaders = {},
): RawCall {
  const grpc = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' };
  const stream = session.request({ ...grpc, ...headers });
  let code: number | undefined;
  const onHeaders = (received: Record<string, unknown>) => {
    if ('grpc-status' in received) code = Number(received['grpc-status']);
  };
  stream.on('response', onHeaders).on('trailers', onHeaders);
  stream.on('error', () => {});
  return {
    stream,
    replied: new Promise((resolve) => stream.on('data', resolve)),
    closed: new Promise((resolve) => stream.on('close', () => resolve(code))),
  };
}

/** Makes a call with a complete request, and resolves with its status. */
export function rawUnary(
  session: ClientHttp2Session,
  path: string,
  request: Buffer,
  headers: OutgoingHttpHeaders = {},
): Promise<number | undefined> {
  const call = rawCall(session, path, headers);
  call.stream.end(request);
  return call.closed;
}

/** Prepends gRPC's message prefix, which may declare more bytes than follow. */
export function framed(message: Buffer, { compressed = false, declared = message.length } = {}): Buffer {
  const prefix = Buffer.from([compressed ? 1 : 0, 0, 0, 0, 0]);
  prefix.writeUInt32BE(declared, 1);
  return Buffer.concat([prefix, message]);
}

/** Encodes a message whose field 1 is the given string. */
export function nameMessage(name: string): Buffer {
  const length: number[] = [];
  let rest = Buffer.byteLength(name);
  for (; rest > 127; rest >>= 7) length.push((rest & 127) | 128);
  return Buffer.concat([Buffer.from([10, ...length, rest]), Buffer.from(name)]);
}
