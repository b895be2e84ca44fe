// Tests the gRPC server over real connections: health checks, limits, shutdown and listen errors.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import {
  type ClientReadableStream,
  credentials,
  makeGenericClientConstructor,
  type ServiceDefinition,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { service as healthService } from 'grpc-health-check';
import { expect, onTestFinished, test } from 'vitest';
import { sleep, systemClock } from '../../shared/async/clock.ts';
import {
  NodeDiscoveryServiceClient,
  WatchNodesRequest,
} from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import {
  ConfigureRequest,
  IdentifyResponse,
  NodeAgentServiceClient,
} from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { fromServiceError, type RpcError } from '../../shared/grpc/errors.ts';
import { routeLibraryLog } from '../../shared/grpc/library-log.ts';
import { type CallContext, serverStream, unary } from '../../shared/grpc/server/handler.ts';
import { defaultServerOptions, startServer } from '../../shared/grpc/server/server.ts';
import { AddressError, formatHostPort } from '../../shared/net/addresses.ts';
import { ListenError } from '../../shared/net/listen-error.ts';
import { systemLookup } from '../../shared/net/lookup.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { ipTarget } from '../support/ip-target.ts';
import { numbered, startTestServer, untilStable } from './grpc-support.ts';

const log = silentLogger();
routeLibraryLog(log);
const request = WatchNodesRequest.fromPartial({});

function identify(agent: NodeAgentServiceClient): Promise<IdentifyResponse> {
  return callUnary(agent.identify.bind(agent), {}, { timeoutMs: 10_000 });
}

function answered(): IdentifyResponse {
  return IdentifyResponse.fromPartial({ identity: 'node1' });
}

/** Returns the error that ends the stream. Rejects if the stream ends with OK. */
function endOf(stream: ClientReadableStream<unknown>): Promise<RpcError> {
  stream.on('data', () => {});
  return new Promise((resolve, reject) => {
    stream.on('end', () => reject(new Error('the stream ended without an error')));
    stream.on('error', (error: ServiceError) => resolve(fromServiceError(error)));
  });
}

interface HealthClient {
  check(request: { service: string }): Promise<string>;
  list(): Promise<unknown>;
  watch(request: { service: string }): ClientReadableStream<{ status: string }>;
}

function healthClient(address: string): HealthClient {
  const Client = makeGenericClientConstructor(healthService as ServiceDefinition, 'Health');
  const client = new Client(address, credentials.createInsecure());
  onTestFinished(() => client.close());
  return {
    check: (of) =>
      new Promise((resolve, reject) => {
        client.Check?.(of, (error: ServiceError | null, reply: { status: string }) =>
          error === null ? resolve(reply.status) : reject(fromServiceError(error)),
        );
      }),
    list: () =>
      new Promise((resolve, reject) => {
        client.List?.({}, (error: ServiceError | null, reply: { statuses: unknown }) =>
          error === null ? resolve(reply.statuses) : reject(fromServiceError(error)),
        );
      }),
    watch: (of) => client.Watch?.(of) as ClientReadableStream<{ status: string }>,
  };
}

test('health checks cover the server and each service', async () => {
  const { server } = await startTestServer();
  const health = healthClient(server.address);
  expect(await health.check({ service: '' })).toBe('SERVING');
  expect(await health.check({ service: 'slipway.node.v1.NodeAgentService' })).toBe('SERVING');
  await expect(health.check({ service: 'no.such.Service' })).rejects.toMatchObject({
    code: status.NOT_FOUND,
  });
  server.setServing(false);
  expect(await health.check({ service: '' })).toBe('NOT_SERVING');
  expect(await health.list()).toEqual({
    '': { status: 'NOT_SERVING' },
    'slipway.node.v1.NodeAgentService': { status: 'NOT_SERVING' },
    'slipway.discovery.v1.NodeDiscoveryService': { status: 'NOT_SERVING' },
  });
  server.setServing(true);
  expect(await health.check({ service: 'slipway.discovery.v1.NodeDiscoveryService' })).toBe('SERVING');
});

test('stop() sends NOT_SERVING to health watchers, then ends every stream with UNAVAILABLE', async () => {
  const open = Promise.withResolvers<void>();
  const { server, discovery } = await startTestServer({
    discovery: {
      watchNodes: serverStream(log, async (_request, { signal }, write) => {
        await write(numbered(1));
        open.resolve();
        await once(signal, 'abort');
        throw signal.reason;
      }),
    },
  });
  const watch = endOf(discovery.watchNodes(request));
  const healthWatch = healthClient(server.address).watch({ service: '' });
  const statuses: string[] = [];
  healthWatch.on('data', (reply) => statuses.push(reply.status));
  const healthWatchEnd = endOf(healthWatch);
  await Promise.all([open.promise, once(healthWatch, 'data')]);
  await server.stop(20_000);
  expect(await watch).toMatchObject({
    code: status.UNAVAILABLE,
    message: expect.stringContaining('stopping'),
  });
  expect(await healthWatchEnd).toMatchObject({ code: status.UNAVAILABLE });
  expect(statuses).toEqual(['SERVING', 'NOT_SERVING']);
});

test('stop() lets in-flight calls finish and rejects new ones', async () => {
  const started = Promise.withResolvers<void>();
  const release = Promise.withResolvers<void>();
  const { server, agent, discovery } = await startTestServer({
    agent: {
      identify: unary(log, async () => {
        started.resolve();
        await release.promise;
        return answered();
      }),
    },
  });
  const health = healthClient(server.address);
  expect(await health.check({ service: '' })).toBe('SERVING');
  const inFlight = identify(agent);
  await started.promise;
  const stopped = server.stop(20_000);
  await expect(identify(agent)).rejects.toMatchObject({
    code: status.UNAVAILABLE,
    message: expect.stringContaining('stopping'),
    neverConnected: false,
  });
  expect(await endOf(discovery.watchNodes(request))).toMatchObject({ code: status.UNAVAILABLE });
  expect(await health.check({ service: '' })).toBe('NOT_SERVING');
  server.setServing(true);
  expect(await health.check({ service: '' })).toBe('NOT_SERVING');
  release.resolve();
  expect(await inFlight).toMatchObject({ identity: 'node1' });
  await stopped;
  await expect(identify(agent)).rejects.toMatchObject({ code: status.UNAVAILABLE, neverConnected: true });
});

test('keepalive does not abort an in-flight call during shutdown', async () => {
  const started = Promise.withResolvers<void>();
  const { server, agent } = await startTestServer({
    options: { 'grpc.keepalive_time_ms': 100, 'grpc.keepalive_timeout_ms': 50 },
    agent: {
      identify: unary(log, async () => {
        started.resolve();
        await sleep(systemClock, 600);
        return answered();
      }),
    },
  });
  const inFlight = identify(agent);
  await started.promise;
  const stopped = server.stop(20_000);
  expect(await inFlight).toMatchObject({ identity: 'node1' });
  await stopped;
});

test('stop() aborts a call and its handler after the grace period', async () => {
  const started = Promise.withResolvers<CallContext>();
  const { server, agent } = await startTestServer({
    agent: {
      identify: unary(log, async (_request, context) => {
        started.resolve(context);
        await once(context.signal, 'abort');
        throw context.signal.reason;
      }),
    },
  });
  const cut = expect(identify(agent)).rejects.toMatchObject({
    code: status.UNAVAILABLE,
    message: expect.stringContaining('stopping'),
  });
  const { signal } = await started.promise;
  await server.stop(200);
  await cut;
  expect(signal.aborted).toBe(true);
});

test('stop() does not wait out the grace period for a stalled reader', async () => {
  let written = 0;
  const { server, discovery, agent } = await startTestServer({
    agent: { identify: unary(log, answered) },
    discovery: {
      watchNodes: serverStream(log, async (_request, _context, write) => {
        for (; ; written++) await write(numbered(written, 10_000));
      }),
    },
  });
  const stream = discovery.watchNodes(request);
  stream.on('error', () => {});
  await once(stream, 'readable');
  await untilStable(
    () => written,
    () => identify(agent),
  );
  // The grace period is longer than the test timeout.
  await server.stop(3_600_000);
});

test('by default, keepalive detects a dead server within 15 s, and a dead client within 30 s', () => {
  const detectionMs = [serviceChannelOptions, defaultServerOptions].map(
    (options) => Number(options['grpc.keepalive_time_ms']) + Number(options['grpc.keepalive_timeout_ms']),
  );
  expect(detectionMs).toEqual([15_000, 30_000]);
});

test('keepalive detects a dead reader and aborts its handler', async () => {
  const aborted = Promise.withResolvers<unknown>();
  const { server } = await startTestServer({
    options: { 'grpc.keepalive_time_ms': 200, 'grpc.keepalive_timeout_ms': 100 },
    discovery: {
      watchNodes: serverStream(log, async (_request, { signal }, write) => {
        await write(numbered(1));
        await once(signal, 'abort');
        aborted.resolve(signal.reason);
        throw signal.reason;
      }),
    },
  });
  const proxy = await startProxy(server.port);
  const client = new NodeDiscoveryServiceClient(proxy.address, credentials.createInsecure());
  onTestFinished(() => client.close());
  const stream = client.watchNodes(request);
  stream.on('error', () => {});
  await once(stream, 'data');
  proxy.freeze();
  expect(await aborted.promise).toMatchObject({ name: 'RpcError', code: status.CANCELLED });
});

test('a port in use fails with a ListenError that names the address', async () => {
  const { server } = await startTestServer();
  const failed = startServer({ listen: server.address, services: [], log });
  await expect(failed).rejects.toThrow(ListenError);
  await expect(failed).rejects.toThrow(server.address);
});

test('listens on every address of a host name, with one port', async () => {
  const { server } = await startTestServer({
    listen: 'localhost:0',
    agent: { identify: unary(log, answered) },
  });
  const insecure = credentials.createInsecure();
  for (const ip of await systemLookup('localhost')) {
    const client = new NodeAgentServiceClient(ipTarget(formatHostPort(ip, server.port)), insecure);
    onTestFinished(() => client.close());
    expect(await identify(client)).toMatchObject({ identity: 'node1' });
  }
});

test.each([
  ['192.0.2.1:0', ListenError, '192.0.2.1:0'],
  ['localhost', AddressError, 'host:port'],
])('the invalid listen address %s fails with a specific error', async (listen, kind, message) => {
  const failed = startServer({ listen, services: [], log });
  await expect(failed).rejects.toThrow(kind);
  await expect(failed).rejects.toThrow(message);
});

test('an oversized message is rejected, and the connection stays usable', async () => {
  const { agent } = await startTestServer({
    agent: {
      configure: unary(log, ({ configurationJson }) => ({
        message: `${configurationJson.length}`,
        configurationDigest: Buffer.alloc(0),
      })),
      identify: unary(log, answered),
    },
  });
  const configure = (bytes: number) =>
    callUnary(
      agent.configure.bind(agent),
      ConfigureRequest.fromPartial({ configurationJson: 'x'.repeat(bytes) }),
      {
        timeoutMs: 10_000,
      },
    );
  expect(await configure(4_000_000)).toMatchObject({ message: '4000000' });
  await expect(configure(5_000_000)).rejects.toMatchObject({ code: status.RESOURCE_EXHAUSTED });
  expect(await identify(agent)).toMatchObject({ identity: 'node1' });
});

test('the message size limit can be raised', async () => {
  const { agent } = await startTestServer({
    options: { 'grpc.max_receive_message_length': 16 << 20 },
    agent: { configure: unary(log, () => ({ message: 'done', configurationDigest: Buffer.alloc(0) })) },
  });
  const large = ConfigureRequest.fromPartial({ configurationJson: 'x'.repeat(15_000_000) });
  expect(await callUnary(agent.configure.bind(agent), large, { timeoutMs: 10_000 })).toMatchObject({
    message: 'done',
  });
});

test.each([
  ['junk', Buffer.alloc(100_000, 0xff)],
  ['HTTP/1.1', Buffer.from('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')],
  [
    'a preface and then junk',
    Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), Buffer.alloc(1000, 7)]),
  ],
])('%s closes only the connection that sent it', async (_what, bytes) => {
  const { server, agent } = await startTestServer({ agent: { identify: unary(log, answered) } });
  const socket = connect(server.port, '127.0.0.1');
  socket.on('error', () => {});
  socket.resume();
  socket.write(bytes);
  await once(socket, 'close');
  expect(await identify(agent)).toMatchObject({ identity: 'node1' });
});

interface TcpProxy {
  readonly address: string;
  /** Stops forwarding in both directions without closing the sockets. */
  freeze(): void;
}

/** Starts a TCP proxy that can simulate a dead link. */
async function startProxy(port: number): Promise<TcpProxy> {
  const sockets: Socket[] = [];
  const proxy = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far]) {
      socket.on('error', () => {});
      sockets.push(socket);
    }
    near.pipe(far).pipe(near);
  });
  proxy.listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  const bound = proxy.address();
  if (bound === null || typeof bound === 'string') throw new Error('the proxy has no port');
  return {
    address: `127.0.0.1:${bound.port}`,
    freeze: () => {
      for (const socket of sockets) socket.unpipe().pause();
    },
  };
}
