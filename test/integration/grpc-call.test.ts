// Tests how callUnary reports failures over real connections, in particular `neverConnected`.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { promisify } from 'node:util';
import { credentials, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { IdentifyResponse, NodeAgentServiceClient } from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { nodeChannelOptions, serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { unary } from '../../shared/grpc/server/handler.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { startTestServer } from './grpc-support.ts';

const log = silentLogger();

function identify(client: NodeAgentServiceClient, timeoutMs = 5000): Promise<IdentifyResponse> {
  return callUnary(client.identify.bind(client), {}, { timeoutMs });
}

test('a call that times out in its handler may have had an effect', async () => {
  const release = Promise.withResolvers<void>();
  const { agent } = await startTestServer({
    agent: {
      identify: unary(log, async () => {
        await release.promise;
        return IdentifyResponse.fromPartial({});
      }),
    },
  });
  // On a busy machine, connecting can take longer than the call's deadline.
  await promisify(agent.waitForReady.bind(agent))(Infinity);
  await expect(identify(agent, 150)).rejects.toMatchObject({
    code: status.DEADLINE_EXCEEDED,
    neverConnected: false,
  });
  release.resolve();
});

test('a call whose connection broke may have had an effect', async () => {
  const started = Promise.withResolvers<void>();
  const { server } = await startTestServer({
    agent: {
      identify: unary(log, async (_request, { signal }) => {
        started.resolve();
        await once(signal, 'abort');
        throw signal.reason;
      }),
    },
  });
  const sockets: Socket[] = [];
  const between = createServer((near) => {
    const far = connect(server.port, '127.0.0.1');
    for (const socket of [near, far]) {
      socket.on('error', () => {});
      sockets.push(socket);
    }
    near.pipe(far).pipe(near);
  });
  between.listen(0, '127.0.0.1');
  await once(between, 'listening');
  const bound = between.address();
  if (bound === null || typeof bound === 'string') throw new Error('no port');
  const client = new NodeAgentServiceClient(
    `127.0.0.1:${bound.port}`,
    credentials.createInsecure(),
    nodeChannelOptions,
  );
  onTestFinished(() => {
    client.close();
    between.close();
  });
  const failed = expect(identify(client)).rejects.toMatchObject({
    code: status.UNAVAILABLE,
    neverConnected: false,
  });
  await started.promise;
  for (const socket of sockets) socket.destroy();
  await failed;
});

test('a server cannot fake neverConnected by copying the error text of grpc-js', async () => {
  const { agent } = await startTestServer({
    agent: {
      identify: unary(log, () => {
        throw new RpcError(status.UNAVAILABLE, 'No connection established. Last error: none');
      }),
    },
  });
  await expect(identify(agent)).rejects.toMatchObject({
    message: 'No connection established. Last error: none',
    neverConnected: false,
  });
});

test('a call to an unresolvable name fails as neverConnected', async () => {
  const client = new NodeAgentServiceClient(
    'no-such-host.invalid:7430',
    credentials.createInsecure(),
    serviceChannelOptions,
  );
  onTestFinished(() => client.close());
  await expect(identify(client)).rejects.toMatchObject({ neverConnected: true });
});

test('a call on a closed client fails at once', async () => {
  const { agent } = await startTestServer();
  agent.close();
  await expect(identify(agent)).rejects.toMatchObject({ name: 'RpcError', neverConnected: true });
});

test('an oversized reply fails with RESOURCE_EXHAUSTED and no retry delay', async () => {
  const { server } = await startTestServer({
    agent: { identify: unary(log, () => IdentifyResponse.fromPartial({ version: 'x'.repeat(2 << 20) })) },
  });
  const client = new NodeAgentServiceClient(server.address, credentials.createInsecure(), nodeChannelOptions);
  onTestFinished(() => client.close());
  await expect(identify(client)).rejects.toMatchObject({
    code: status.RESOURCE_EXHAUSTED,
    retryAfterMs: undefined,
  });
});

test('an abort ends a call at once with its reason', async () => {
  const started = Promise.withResolvers<void>();
  const { agent } = await startTestServer({
    agent: {
      identify: unary(log, async (_request, { signal }) => {
        started.resolve();
        await once(signal, 'abort');
        throw signal.reason;
      }),
    },
  });
  const controller = new AbortController();
  const call = callUnary(agent.identify.bind(agent), {}, { timeoutMs: 60_000, signal: controller.signal });
  const failed = expect(call).rejects.toThrow('superseded');
  await started.promise;
  controller.abort(new Error('superseded'));
  await failed;
});
