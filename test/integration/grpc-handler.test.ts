// Tests the handler wrappers over real connections: errors, cancellation and backpressure.

import { once } from 'node:events';
import { connect } from 'node:http2';
import { type ClientReadableStream, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import {
  NodeDiscoveryServiceService,
  WatchNodesRequest,
  type WatchNodesResponse,
} from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { IdentifyResponse, type NodeAgentServiceClient } from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { fromServiceError, RpcError } from '../../shared/grpc/errors.ts';
import { type CallContext, serverStream, unary } from '../../shared/grpc/server/handler.ts';
import { loggerTo, silentLogger } from '../../shared/telemetry/logger.ts';
import { numbered, numberOf, startTestServer, untilStable } from './grpc-support.ts';

const log = silentLogger();
const request = WatchNodesRequest.fromPartial({});

function identify(agent: NodeAgentServiceClient, metadata = new Metadata()): Promise<IdentifyResponse> {
  return callUnary(agent.identify.bind(agent), {}, { timeoutMs: 5000, metadata });
}

/** Collects the messages and the final error of a stream. */
function readAll(stream: ClientReadableStream<WatchNodesResponse>): Promise<{
  readonly numbers: readonly number[];
  readonly error: RpcError | undefined;
}> {
  const numbers: number[] = [];
  return new Promise((resolve) => {
    stream.on('data', (response: WatchNodesResponse) => numbers.push(numberOf(response)));
    stream.on('end', () => resolve({ numbers, error: undefined }));
    stream.on('error', (error: ServiceError) => resolve({ numbers, error: fromServiceError(error) }));
  });
}

test('a handler returns its reply and sees the peer, authority and metadata', async () => {
  const seen = Promise.withResolvers<CallContext>();
  const { agent, server } = await startTestServer({
    agent: {
      identify: unary(log, async (_request, context) => {
        seen.resolve(context);
        return IdentifyResponse.fromPartial({ identity: 'node1' });
      }),
    },
  });
  const metadata = new Metadata();
  metadata.set('slipway-site', 'blue');
  expect(await identify(agent, metadata)).toMatchObject({ identity: 'node1' });
  const context = await seen.promise;
  expect(context.peer).toMatch(/^127\.0\.0\.1:\d+$/);
  expect(context.peerHost).toBe('127.0.0.1');
  expect(context.authority).toBe(server.address);
  expect(context.metadata.get('slipway-site')).toEqual(['blue']);
});

test('an IPv4-mapped peer address is reported as IPv4', async () => {
  const seen = Promise.withResolvers<CallContext>();
  const { agent } = await startTestServer({
    listen: '[::ffff:127.0.0.1]:0',
    agent: {
      identify: unary(log, (_request, context) => {
        seen.resolve(context);
        return IdentifyResponse.fromPartial({});
      }),
    },
  });
  await identify(agent);
  expect(await seen.promise).toMatchObject({
    peer: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
    peerHost: '127.0.0.1',
  });
});

test('a successful call does not abort the signal', async () => {
  const contexts: CallContext[] = [];
  const { agent } = await startTestServer({
    agent: {
      identify: unary(log, (_request, context) => {
        contexts.push(context);
        return IdentifyResponse.fromPartial({});
      }),
    },
  });
  await identify(agent);
  await identify(agent);
  expect(contexts.map(({ signal }) => signal.aborted)).toEqual([false, false]);
});

test('an RpcError reaches the caller with all its fields', async () => {
  const { agent } = await startTestServer({
    agent: {
      identify: unary(log, () => {
        throw new RpcError(status.ABORTED, 'another site holds the node', {
          reason: 'LOCKED',
          retryAfterMs: 1500,
          metadata: { site: 'blue' },
        });
      }),
    },
  });
  await expect(identify(agent)).rejects.toMatchObject({
    code: status.ABORTED,
    message: 'another site holds the node',
    reason: 'LOCKED',
    retryAfterMs: 1500,
    metadata: { site: 'blue' },
    neverConnected: false,
  });
});

test('an oversized error does not break the connection', async () => {
  const { agent } = await startTestServer({
    agent: {
      identify: unary(log, () => {
        const description = '\ud800'.repeat(200_000);
        const violations = Array.from({ length: 100 }, () => ({ field: description, description }));
        throw new RpcError(status.INVALID_ARGUMENT, description, { reason: 'ARGUMENT_INVALID', violations });
      }),
    },
  });
  for (let time = 0; time < 2; time++) {
    await expect(identify(agent)).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
      reason: 'ARGUMENT_INVALID',
    });
  }
});

test.each([
  ['rejects with', () => Promise.reject(new Error('ENOENT: /etc/slipway/secret'))],
  [
    'throws',
    () => {
      throw new TypeError('undefined is not a function');
    },
  ],
])('a handler that %s an unexpected error logs it and returns only INTERNAL', async (_what, handle) => {
  const lines: string[] = [];
  const destination = { write: (line: string) => lines.push(line) };
  const logger = loggerTo(destination, { service: 'test', site: 'test', level: 'info' });
  const { agent } = await startTestServer({ agent: { identify: unary(logger, handle) } });
  await expect(identify(agent)).rejects.toMatchObject({
    code: status.INTERNAL,
    message: 'internal error',
    metadata: {},
  });
  expect(lines.join('')).toMatch(/"level":"error"/);
  expect(lines.join('')).toMatch(/"rpc":"\/slipway.node.v1.NodeAgentService\/Identify"/);
  expect(lines.join('')).toMatch(/grpc-handler\.test\.ts/);
});

test.each([
  ['cancels', (controller: AbortController) => controller.abort(new Error('no longer needed')), 60_000],
  ['times out', () => {}, 150],
])("a handler's signal aborts when the caller %s", async (_what, act, timeoutMs) => {
  const started = Promise.withResolvers<void>();
  const reason = Promise.withResolvers<unknown>();
  const { agent } = await startTestServer({
    agent: {
      identify: unary(log, async (_request, { signal }) => {
        signal.addEventListener('abort', () => reason.resolve(signal.reason));
        started.resolve();
        await reason.promise;
        throw signal.reason;
      }),
    },
  });
  const controller = new AbortController();
  const call = callUnary(agent.identify.bind(agent), {}, { timeoutMs, signal: controller.signal });
  const failed = expect(call).rejects.toThrow();
  await started.promise;
  act(controller);
  await failed;
  expect(await reason.promise).toMatchObject({ name: 'RpcError', code: status.CANCELLED });
});

test('an unimplemented unary or streaming RPC fails with UNIMPLEMENTED and its name', async () => {
  const { agent, discovery } = await startTestServer();
  await expect(identify(agent)).rejects.toMatchObject({
    code: status.UNIMPLEMENTED,
    message: expect.stringContaining('Identify'),
  });
  const { error } = await readAll(discovery.watchNodes(request));
  expect(error).toMatchObject({
    code: status.UNIMPLEMENTED,
    message: expect.stringContaining('WatchNodes'),
  });
});

test('a stream delivers every message in order and ends with OK', async () => {
  const { discovery } = await startTestServer({
    discovery: {
      watchNodes: serverStream(log, async (_request, _context, write) => {
        for (let number = 0; number < 5000; number++) await write(numbered(number));
      }),
    },
  });
  const { numbers, error } = await readAll(discovery.watchNodes(request));
  expect(error).toBeUndefined();
  expect(numbers).toEqual(Array.from({ length: 5000 }, (_, index) => index));
});

test('a failing stream delivers its written messages before the error', async () => {
  const { discovery } = await startTestServer({
    discovery: {
      watchNodes: serverStream(log, async (_request, _context, write) => {
        for (let number = 0; number < 100; number++) await write(numbered(number));
        throw new RpcError(status.OUT_OF_RANGE, 'overtaken', { reason: 'OVERTAKEN' });
      }),
    },
  });
  const { numbers, error } = await readAll(discovery.watchNodes(request));
  expect(numbers).toHaveLength(100);
  expect(error).toMatchObject({ code: status.OUT_OF_RANGE, message: 'overtaken', reason: 'OVERTAKEN' });
});

test('a paused reader blocks the writer and receives every message after resuming', async () => {
  const total = 4000;
  let written = 0;
  const { discovery, agent } = await startTestServer({
    agent: { identify: unary(log, () => IdentifyResponse.fromPartial({})) },
    discovery: {
      watchNodes: serverStream(log, async (_request, _context, write) => {
        for (; written < total; written++) await write(numbered(written, 1000));
      }),
    },
  });
  const stream = discovery.watchNodes(request);
  const first = Promise.withResolvers<void>();
  const ended = Promise.withResolvers<void>();
  const numbers: number[] = [];
  stream.on('end', ended.resolve);
  stream.on('data', (response: WatchNodesResponse) => {
    numbers.push(numberOf(response));
    if (numbers.length > 1) return;
    stream.pause();
    first.resolve();
  });
  await first.promise;
  await untilStable(
    () => written,
    () => identify(agent),
  );
  expect(written).toBeLessThan(1000);
  stream.resume();
  await ended.promise;
  expect(numbers).toHaveLength(total);
});

test.each([
  [true, 15],
  [false, 0],
])(
  'with buffered: %j, %i large messages queue behind the first if the client does not read',
  async (ahead, waiting) => {
    let written = 0;
    const { server, agent } = await startTestServer({
      agent: { identify: unary(log, () => IdentifyResponse.fromPartial({})) },
      discovery: {
        watchNodes: serverStream(
          log,
          async (_request, _context, write) => {
            for (; ; written++) await write(numbered(written, 1 << 18));
          },
          { buffered: ahead },
        ),
      },
    });
    // Use raw HTTP/2, because a grpc-js client would read ahead.
    const session = connect(`http://${server.address}`);
    onTestFinished(() => session.destroy());
    const stream = session.request({
      ':method': 'POST',
      ':path': NodeDiscoveryServiceService.watchNodes.path,
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    stream.on('error', () => {});
    const emptyMessage = Buffer.alloc(5);
    stream.end(emptyMessage);
    await once(stream, 'response');
    await untilStable(
      () => written,
      () => identify(agent),
    );
    expect(written).toBe(waiting);
  },
);

test('a blocked write rejects when the reader cancels', async () => {
  const rejected = Promise.withResolvers<unknown>();
  const { discovery } = await startTestServer({
    discovery: {
      watchNodes: serverStream(log, async (_request, _context, write) => {
        try {
          for (let number = 0; ; number++) await write(numbered(number, 1000));
        } catch (error) {
          rejected.resolve(error);
          throw error;
        }
      }),
    },
  });
  const stream = discovery.watchNodes(request);
  stream.on('error', () => {});
  await new Promise((resolve) => stream.once('readable', resolve));
  stream.cancel();
  expect(await rejected.promise).toMatchObject({ name: 'RpcError', code: status.CANCELLED });
});
