// Tests that DirectConnection behaves like a grpc-js channel for every kind of reply, and how it connects and times
// out. It relies on grpc-js internals, which may change in any version.

import { once } from 'node:events';
import { constants, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import { gzipSync } from 'node:zlib';
import { Client, Metadata, status } from '@grpc/grpc-js';
import { StreamDecoder } from '@grpc/grpc-js/build/src/stream-decoder.js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { callUnary, type UnaryMethod } from '../../shared/grpc/client/call.ts';
import { nodeChannelOptions } from '../../shared/grpc/client/channel.ts';
import { describeCallFailure } from '../../shared/grpc/client/describe-failure.ts';
import { DirectConnection } from '../../shared/grpc/client/direct/connection.ts';
import { insecureNodeCredentials } from '../../shared/grpc/client/node-credentials.ts';
import { RpcError, toStatus } from '../../shared/grpc/errors.ts';
import { ipTarget } from '../support/ip-target.ts';
import { startPeer } from './peers.ts';

type Answer = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

const path = '/slipway.test.Service/Call';
const message = Buffer.from('request');
const longTimeout = { timeoutMs: 20_000 };
const grpcHeaders = { ':status': 200, 'content-type': 'application/grpc' };

function framed(content: string | Buffer, compressed = 0): Buffer {
  const head = Buffer.of(compressed, 0, 0, 0, 0);
  head.writeUInt32BE(Buffer.byteLength(content), 1);
  return Buffer.concat([head, Buffer.from(content)]);
}

function replying(
  body: Buffer,
  headers = {},
  trailers: IncomingHttpHeaders = { 'grpc-status': '0' },
): Answer {
  return (stream) => {
    stream.respond({ ...grpcHeaders, ...headers }, { waitForTrailers: true });
    stream.once('wantTrailers', () => stream.sendTrailers(trailers));
    stream.end(body);
  };
}

function failingWith(error: RpcError): Answer {
  const { code, details, metadata } = toStatus(error);
  const trailers = { ...metadata.toHttp2Headers(), 'grpc-status': code, 'grpc-message': encodeURI(details) };
  return (stream) => stream.respond({ ...grpcHeaders, ...trailers }, { endStream: true });
}

/** Starts an HTTP/2 server that passes each complete request to `answer`. */
async function serve(answer: Answer) {
  const requests: { readonly headers: IncomingHttpHeaders; readonly body: Buffer }[] = [];
  const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    const chunks: Buffer[] = [];
    stream.on('error', () => {});
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.once('end', () => {
      requests.push({ headers, body: Buffer.concat(chunks) });
      answer(stream, headers);
    });
  });
  const peer = await startPeer((socket) => server.emit('connection', socket));
  return { ...peer, requests };
}

function connect(address: string, options = nodeChannelOptions) {
  const connection = new DirectConnection(address, insecureNodeCredentials(), options);
  onTestFinished(() => connection.close());
  return {
    call: (limits: Parameters<DirectConnection['call']>[1] = longTimeout) =>
      connection.call({ path, message, metadata: new Metadata() }, limits),
    close: () => connection.close(),
  };
}

function callOverChannel(address: string): Promise<Buffer> {
  const client = new Client(ipTarget(address), insecureNodeCredentials(), nodeChannelOptions);
  onTestFinished(() => client.close());
  const same = (bytes: Buffer) => bytes;
  const invoke: UnaryMethod<Buffer, Buffer> = (request, metadata, options, callback) =>
    client.makeUnaryRequest(path, same, same, request, metadata, options, (error, reply = Buffer.of()) =>
      callback(error, reply),
    );
  return callUnary(invoke, message, longTimeout);
}

/** Reduces the result of a call to the fields that callers use. */
function endOf(call: Promise<Buffer>): Promise<object> {
  return call.then(
    (reply) => ({ code: status.OK, reply: reply.toString() }),
    ({ code, message, reason, retryAfterMs, neverConnected }: RpcError) => ({
      code,
      message: describeCallFailure(message),
      reason,
      retryAfterMs,
      neverConnected,
    }),
  );
}

const gzip = { 'grpc-encoding': 'gzip' };
const locked = new RpcError(status.ABORTED, 'it is held – wait', { reason: 'LOCKED', retryAfterMs: 1500 });

const answers: readonly (readonly [what: string, code: status, answer: Answer])[] = [
  ['a reply', status.OK, replying(framed('reply'))],
  ['an empty reply', status.OK, replying(framed(''))],
  ['a reply of many frames', status.OK, replying(framed('x'.repeat(1 << 20)))],
  ['a compressed reply', status.OK, replying(framed(gzipSync('reply'), 1), gzip)],
  ['an error with details', status.ABORTED, failingWith(locked)],
  [
    'a reply and then a failure',
    status.DATA_LOSS,
    replying(framed('reply'), {}, { 'grpc-status': '15', 'grpc-message': 'lost' }),
  ],
  [
    'an unknown status code',
    status.UNKNOWN,
    replying(Buffer.of(), {}, { 'grpc-status': '99', 'grpc-message': 'odd' }),
  ],
  ['no reply', status.UNIMPLEMENTED, replying(Buffer.of())],
  ['half a reply', status.UNIMPLEMENTED, replying(framed('reply').subarray(0, 7))],
  ['a reply without a status', status.UNKNOWN, replying(framed('reply'), {}, { other: 'trailer' })],
  ['an oversized reply', status.RESOURCE_EXHAUSTED, replying(framed('x'.repeat((1 << 20) + 1)))],
  [
    'a reply that is oversized after decompression',
    status.RESOURCE_EXHAUSTED,
    replying(framed(gzipSync(Buffer.alloc(2 << 20)), 1), gzip),
  ],
  ['a corrupt compressed reply', status.INTERNAL, replying(framed('reply', 1), gzip)],
  [
    'an HTTP 503 from a proxy',
    status.UNAVAILABLE,
    (stream) => stream.respond({ ':status': 503 }, { endStream: true }),
  ],
  ['a refused stream', status.UNAVAILABLE, (stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM)],
  ['a broken stream', status.INTERNAL, (stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR)],
  [
    'a copy of the error text for unsent calls',
    status.UNAVAILABLE,
    failingWith(new RpcError(status.UNAVAILABLE, 'No connection established')),
  ],
];

test.each(answers)('%s ends a call as it does over a channel', async (_what, code, answer) => {
  const { address, requests } = await serve(answer);
  const direct = await endOf(connect(address).call());
  expect(requests).toHaveLength(1);
  expect(direct).toMatchObject(code === status.OK ? { code } : { code, neverConnected: false });
  expect(direct).toEqual(await endOf(callOverChannel(address)));
});

test('sends the same request as a channel', async () => {
  const { address, requests } = await serve(replying(framed('reply')));
  await connect(address).call();
  await callOverChannel(address);
  const [direct, overChannel] = requests;
  const { 'accept-encoding': _ofHttp, ...headers } = overChannel?.headers ?? {};
  expect({ ...direct?.headers }).toEqual({
    ...headers,
    'grpc-timeout': expect.stringMatching(/^(1\d|20)\d{3}m$/),
  });
  expect(direct?.body).toEqual(overChannel?.body);
});

test('assembles a reply without the grpc-js decoder, which keeps every fragment', async () => {
  const write = vi.spyOn(StreamDecoder.prototype, 'write');
  onTestFinished(() => write.mockRestore());
  const { address } = await serve(replying(framed('reply')));
  await callOverChannel(address);
  expect(write).toHaveBeenCalled();
  write.mockClear();
  expect(String(await connect(address).call())).toBe('reply');
  expect(write).not.toHaveBeenCalled();
});

test('names an unknown compression algorithm', async () => {
  const { address } = await serve(replying(framed('reply', 1), { 'grpc-encoding': 'snappy' }));
  await expect(connect(address).call()).rejects.toMatchObject({
    code: status.INTERNAL,
    message: expect.stringContaining('snappy'),
  });
});

test('fails a unary call at its second reply', async () => {
  const { address } = await serve((stream) => {
    stream.respond(grpcHeaders);
    stream.write(Buffer.concat([framed('one'), framed('two'), framed('three')]));
  });
  await expect(connect(address).call()).rejects.toMatchObject({
    code: status.UNIMPLEMENTED,
    neverConnected: false,
  });
});

test.each([
  ['disconnects', (socket: Socket) => socket.destroy()],
  ['uses another protocol', (socket: Socket) => socket.write('220 mail.example.net ESMTP\r\n')],
])('a call to a peer that %s fails as neverConnected and leaks no socket', async (_what, onConnection) => {
  const { address, sockets, allClosed } = await startPeer(onConnection);
  const connection = connect(address);
  await expect(connection.call()).rejects.toMatchObject({ code: status.UNAVAILABLE, neverConnected: true });
  connection.close();
  for (const socket of sockets) socket.resume();
  await allClosed();
});

test('reports a refused connection as a channel does', async () => {
  const address = '127.0.0.1:1';
  const direct = await endOf(connect(address).call());
  expect(direct).toMatchObject({ neverConnected: true, message: `connect ECONNREFUSED ${address}` });
  expect(direct).toEqual(await endOf(callOverChannel(address)));
});

test('calls share one socket until close()', async () => {
  const { address, sockets } = await serve(replying(framed('reply')));
  const connection = connect(address);
  await Promise.all([connection.call(), connection.call()]);
  await connection.call();
  expect(sockets).toHaveLength(1);
  connection.close();
  await expect(connection.call()).rejects.toMatchObject({ neverConnected: true });
  await expect.poll(() => sockets.map(({ destroyed }) => destroyed)).toEqual([true]);
});

test('does not resend a call after a connection reset, and reconnects for the next call', async () => {
  const peer = await serve((stream, headers) => {
    if (peer.requests.length === 1) peer.sockets[0]?.resetAndDestroy();
    else replying(framed('reply'))(stream, headers);
  });
  const connection = connect(peer.address);
  await expect(connection.call()).rejects.toMatchObject({ code: status.UNAVAILABLE, neverConnected: false });
  await expect(connection.call()).resolves.toEqual(Buffer.from('reply'));
  expect([peer.requests.length, peer.sockets.length]).toEqual([2, 2]);
});

test('finishes the current call after GOAWAY, and reconnects for the next call', async () => {
  const { address, sockets } = await serve((stream, headers) => {
    stream.session?.close();
    replying(framed('reply'))(stream, headers);
  });
  const connection = connect(address);
  await connection.call();
  await connection.call();
  expect(sockets).toHaveLength(2);
});

test('does not send a call that timed out while connecting', async () => {
  const seen: unknown[] = [];
  const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    seen.push(stream.id);
    replying(framed('reply'))(stream, headers);
  });
  const { address, sockets, connected } = await startPeer((socket) => socket.pause());
  const connection = connect(address);
  await expect(connection.call({ timeoutMs: 100 })).rejects.toMatchObject({
    code: status.DEADLINE_EXCEEDED,
    message: expect.stringContaining('0.1 s'),
    neverConnected: true,
  });
  await connected;
  server.emit('connection', sockets[0]);
  await connection.call();
  expect(seen).toEqual([1]);
});

test('a connection timeout includes the error of the previous connection', async () => {
  const peer = await startPeer((socket) => peer.sockets.length === 1 && socket.end());
  const connection = connect(peer.address);
  const previous = await connection.call().then(
    () => expect.fail('the call succeeded'),
    (error: RpcError) => error,
  );
  expect(previous.code).toBe(status.UNAVAILABLE);
  await expect(connection.call({ timeoutMs: 100 })).rejects.toMatchObject({
    message: expect.stringContaining(describeCallFailure(previous.message)),
    neverConnected: true,
  });
});

test('channels to nodes send no keepalive pings', () => {
  expect(Object.keys(nodeChannelOptions).filter((name) => name.includes('keepalive'))).toEqual([]);
});

test('too_many_pings is a lost connection, not a message that is too large', async () => {
  const { address } = await serve((stream) => {
    stream.session?.goaway(constants.NGHTTP2_ENHANCE_YOUR_CALM, 0, Buffer.from('too_many_pings'));
  });
  await expect(connect(address).call()).rejects.toMatchObject({
    code: status.UNAVAILABLE,
    neverConnected: false,
  });
});

test('the call after a timeout uses a new connection', async () => {
  const { address, requests, sockets } = await serve((stream, headers) => {
    if (requests.length !== 2) replying(framed('reply'))(stream, headers);
  });
  const connection = connect(address);
  await connection.call();
  await expect(connection.call({ timeoutMs: 200 })).rejects.toMatchObject({ neverConnected: false });
  await connection.call();
  expect(sockets).toHaveLength(2);
});

function stall(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

test('a stall of this process does not count towards the timeout', async () => {
  const { address, requests } = await serve(replying(framed('reply')));
  const reply = connect(address).call({ timeoutMs: 1500 });
  stall(1700);
  expect(String(await reply)).toBe('reply');
  expect(requests[0]?.headers['grpc-timeout']).toMatch(/^\d{3,4}m$/);
});

test('connects again if the peer gave up while this process was stalled', async () => {
  const server = createServer().on('stream', replying(framed('reply')));
  const { address, sockets } = await startPeer((socket) => {
    if (sockets.length > 1) server.emit('connection', socket);
    else socket.resetAndDestroy();
  });
  const reply = connect(address).call();
  stall(1200);
  expect(String(await reply)).toBe('reply');
});

test('a call that times out at the peer may have had an effect', async () => {
  const { address, requests } = await serve((stream, headers) => {
    if (requests.length === 1) replying(framed('reply'))(stream, headers);
  });
  const connection = connect(address);
  await connection.call();
  await expect(connection.call({ timeoutMs: 100 })).rejects.toMatchObject({
    code: status.DEADLINE_EXCEEDED,
    message: expect.stringContaining('0.1 s'),
    neverConnected: false,
  });
});

test('an abort ends a call with its reason and cancels the stream', async () => {
  const held = Promise.withResolvers<ServerHttp2Stream>();
  const { address } = await serve((stream) => held.resolve(stream));
  const connection = connect(address);
  const aborter = new AbortController();
  const limits = { ...longTimeout, signal: aborter.signal };
  const failed = expect(connection.call(limits)).rejects.toThrow('superseded');
  const stream = await held.promise;
  aborter.abort(new Error('superseded'));
  await Promise.all([failed, once(stream, 'close')]);
  expect(stream.rstCode).toBe(constants.NGHTTP2_CANCEL);
  await expect(connection.call(limits)).rejects.toThrow('superseded');
});

test('close() fails a call to a silent peer and leaks no socket', async () => {
  const { address, connected, allClosed } = await startPeer((socket) => socket.resume());
  const connection = connect(address);
  const failed = expect(connection.call()).rejects.toMatchObject({
    code: status.UNAVAILABLE,
    neverConnected: true,
  });
  await connected;
  connection.close();
  await failed;
  await allClosed();
});
