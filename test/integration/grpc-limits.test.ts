// Tests the limits that every gRPC server enforces on calls and connections.

import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { deflateSync, gzipSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { NodeDiscoveryServiceService } from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { serverStream, unary } from '../../shared/grpc/server/handler.ts';
import { type StartServerOptions, startServer } from '../../shared/grpc/server/server.ts';
import { formatHostPort } from '../../shared/net/addresses.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import {
  framed,
  healthCheck,
  healthWatch,
  nameMessage,
  rawCall,
  rawSession,
  rawUnary,
} from '../support/raw-http2.ts';
import { numbered, open } from './grpc-support.ts';

const log = silentLogger();
const { watchNodes, listNodes } = NodeDiscoveryServiceService;
const reflection = '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo';
const empty = framed(Buffer.alloc(0));
const gzip = { 'grpc-encoding': 'gzip' };

async function serve(options: Partial<StartServerOptions> = {}): Promise<string> {
  const service = open(NodeDiscoveryServiceService, {
    listNodes: unary(log, () => ({ nodes: [], nextPageToken: '' })),
    watchNodes: serverStream(log, async (_request, { signal }, write) => {
      await write(numbered(1));
      await once(signal, 'abort');
    }),
  });
  const services = [{ ...service, limits: { WatchNodes: { maxCalls: 20 } } }];
  const server = await startServer({ listen: '127.0.0.1:0', log, services, ...options });
  onTestFinished(() => server.stop(0));
  return server.address;
}

test.each([healthCheck, healthWatch, reflection])(
  '%s refuses a large request from its prefix and closes the stream',
  async (path) => {
    const call = rawCall(rawSession(await serve()), path);
    call.stream.write(framed(Buffer.alloc(10), { declared: 1025 }));
    expect(await call.closed).toBe(status.RESOURCE_EXHAUSTED);
  },
);

test.each([
  ['gzip', gzipSync],
  ['deflate', deflateSync],
])('a %s request is served, and is limited by its inflated size', async (encoding, compress) => {
  const session = rawSession(await serve());
  const check = (name: string) =>
    rawUnary(session, healthCheck, framed(compress(nameMessage(name)), { compressed: true }), {
      'grpc-encoding': encoding,
    });
  expect(await check('slipway.discovery.v1.NodeDiscoveryService')).toBe(status.OK);
  expect(await check('x'.repeat(65_000))).toBe(status.RESOURCE_EXHAUSTED);
});

test('corrupt data, an unknown compression and a second request each get their status', async () => {
  const session = rawSession(await serve());
  const junk = framed(Buffer.from('junk'), { compressed: true });
  expect(await rawUnary(session, healthCheck, junk, gzip)).toBe(status.INTERNAL);
  expect(await rawUnary(session, healthCheck, junk, { 'grpc-encoding': 'lzma' })).toBe(status.UNIMPLEMENTED);
  expect(await rawUnary(session, healthCheck, Buffer.concat([empty, empty]))).toBe(status.UNIMPLEMENTED);
});

test('a request that arrives one byte at a time is served', async () => {
  const call = rawCall(rawSession(await serve()), healthCheck);
  for (const byte of framed(nameMessage('slipway.discovery.v1.NodeDiscoveryService'))) {
    await new Promise((resolve) => call.stream.write(Buffer.from([byte]), resolve));
  }
  call.stream.end();
  expect(await call.closed).toBe(status.OK);
});

test('oversized metadata is refused', async () => {
  const session = rawSession(await serve());
  expect(await rawUnary(session, healthCheck, empty, { pad: 'x'.repeat(15_000) })).toBe(status.OK);
  expect(await rawUnary(session, healthCheck, empty, { pad: 'x'.repeat(17_000) })).toBe(
    status.RESOURCE_EXHAUSTED,
  );
});

test('an unfinished request times out, but a watch does not', async () => {
  const clock = new FakeClock();
  const session = rawSession(await serve({ clock }));
  const unfinished = rawCall(session, healthCheck);
  unfinished.stream.write(framed(Buffer.alloc(1), { declared: 100 }));
  const watch = rawCall(session, healthWatch);
  watch.stream.end(empty);
  await watch.replied;
  await clock.advance(30_000);
  expect(await unfinished.closed).toBe(status.DEADLINE_EXCEEDED);
  expect(await rawUnary(session, healthCheck, empty)).toBe(status.OK);
  expect(watch.stream.closed).toBe(false);
});

test('a health watch of an unknown service reports SERVICE_UNKNOWN, and is not registered for changes', async () => {
  const server = await startServer({ listen: '127.0.0.1:0', log, services: [] });
  onTestFinished(() => server.stop(0));
  const watch = rawCall(rawSession(server.address), healthWatch);
  const received: Buffer[] = [];
  watch.stream.on('data', (chunk: Buffer) => received.push(chunk));
  watch.stream.end(framed(nameMessage('other')));
  await watch.replied;
  // This sends NOT_SERVING to every registered watcher.
  await server.stop(20_000);
  await watch.closed;
  expect([...Buffer.concat(received).subarray(5)]).toEqual([8, 3]);
});

test('a reflection stream carries a limited number of requests', async () => {
  const call = rawCall(rawSession(await serve()), reflection);
  call.stream.write(empty);
  await call.replied;
  call.stream.write(Buffer.concat(Array.from({ length: 1000 }, () => empty)));
  expect(await call.closed).toBe(status.RESOURCE_EXHAUSTED);
});

test('the connection that exceeds the memory quota is closed, and others are still served', async () => {
  const address = await serve({ quotas: { anonymous: { connections: 10, bytes: 10 << 20 } } });
  const [bystander, heavy] = [rawSession(address), rawSession(address)];
  expect(await rawUnary(bystander, healthCheck, empty)).toBe(status.OK);
  const closed = new Promise((resolve) => heavy.on('close', resolve));
  for (let call = 0; call < 3; call++) {
    rawCall(heavy, listNodes.path).stream.write(framed(Buffer.alloc(1), { declared: 4 << 20 }));
  }
  await closed;
  expect(await rawUnary(bystander, listNodes.path, empty)).toBe(status.OK);
});

test('finished calls return their memory to the quota', async () => {
  const session = rawSession(await serve({ quotas: { anonymous: { connections: 1, bytes: 100_000 } } }));
  for (let call = 0; call < 20; call++) {
    expect(await rawUnary(session, listNodes.path, empty)).toBe(status.OK);
    expect(await rawUnary(session, '/no.such/Method', empty)).toBe(status.UNIMPLEMENTED);
  }
});

test('one client cannot take every call of a limited method', async () => {
  const address = await serve();
  const [greedy, other] = [rawSession(address), rawSession(address, { from: '127.0.0.2' })];
  const watch = async (session: typeof greedy) => {
    const call = rawCall(session, watchNodes.path);
    call.stream.end(empty);
    return { ...call, result: await Promise.race([call.replied.then(() => 'OPEN'), call.closed]) };
  };
  const first = await watch(greedy);
  for (let count = 1; count < 15; count++) expect((await watch(greedy)).result).toBe('OPEN');
  expect((await watch(greedy)).result).toBe(status.RESOURCE_EXHAUSTED);
  for (let count = 0; count < 5; count++) expect((await watch(other)).result).toBe('OPEN');
  expect((await watch(other)).result).toBe(status.RESOURCE_EXHAUSTED);
  first.stream.close();
  await expect.poll(async () => (await watch(other)).result).toBe('OPEN');
});

test.each(['720H', '2592000S', '99999999H'])('a watch with the deadline %s stays open', async (timeout) => {
  const session = rawSession(await serve());
  const watch = rawCall(session, watchNodes.path, { 'grpc-timeout': timeout });
  watch.stream.end(empty);
  const short = await rawUnary(session, watchNodes.path, empty, { 'grpc-timeout': '50m' });
  expect(short).toBe(status.DEADLINE_EXCEEDED);
  expect(watch.stream.closed).toBe(false);
});

test('a dual-stack listener on 0.0.0.0 accepts IPv4, and IPv6 if the machine has it', async () => {
  const port = (await serve({ listen: '0.0.0.0:0', dualStack: true })).split(':')[1];
  const hasIpv6 = networkInterfaces().lo?.some(({ address }) => address === '::1');
  for (const from of hasIpv6 ? ['127.0.0.1', '::1'] : ['127.0.0.1']) {
    const session = rawSession(formatHostPort(from, Number(port)), { from });
    expect(await rawUnary(session, healthCheck, empty)).toBe(status.OK);
  }
});
