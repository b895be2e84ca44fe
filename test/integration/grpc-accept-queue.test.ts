// Tests the accept queue with real sockets.

import { connect } from 'node:net';
import { type ChannelCredentials, credentials, type ServerCredentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import {
  IdentifyResponse,
  NodeAgentServiceClient,
  NodeAgentServiceService,
} from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { nodeChannelOptions } from '../../shared/grpc/client/channel.ts';
import { learningNodeCredentials } from '../../shared/grpc/client/node-credentials.ts';
import { unary } from '../../shared/grpc/server/handler.ts';
import { startServer } from '../../shared/grpc/server/server.ts';
import { fixedServerCredentials } from '../../shared/grpc/server/server-credentials.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { makeCertificate } from '../support/certificates.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import { agentServing, open } from './grpc-support.ts';

const cases: readonly [string, () => Promise<ServerCredentials | undefined>, () => ChannelCredentials][] = [
  ['without TLS', async () => undefined, () => credentials.createInsecure()],
  [
    'with TLS',
    async () => {
      const { certificatePem, keyPem } = await makeCertificate();
      return fixedServerCredentials(certificatePem, keyPem);
    },
    () => learningNodeCredentials(() => {}),
  ],
];

test.each(cases)('closing a connection %s frees its slot', async (_what, made, channel) => {
  const serverCredentials = await made();
  const identify = unary(silentLogger(), () => IdentifyResponse.fromPartial({ identity: 'n1' }));
  const server = await startServer({
    listen: '127.0.0.1:0',
    services: [open(NodeAgentServiceService, agentServing({ identify }))],
    ...(serverCredentials && { credentials: serverCredentials }),
    log: silentLogger(),
    acceptQueue: { concurrency: { min: 1, max: 1 }, sourceOf: () => '', onShed: () => {} },
    // The clock never advances, so no slot is freed by a timeout.
    clock: new FakeClock(),
  });
  const clients: NodeAgentServiceClient[] = [];
  onTestFinished(async () => {
    for (const client of clients) client.close();
    await server.stop(0);
  });
  for (let turn = 0; turn < 5; turn++) {
    const client = new NodeAgentServiceClient(server.address, channel(), nodeChannelOptions);
    clients.push(client);
    const reply = await callUnary(client.identify.bind(client), {}, { timeoutMs: 10_000 });
    expect(reply.identity).toBe('n1');
    client.close();
  }
});

test("takes a burst out of the kernel's backlog before it serves the first connection", async () => {
  const burst = 100;
  let queued = 0;
  const queuedAtAdmission: number[] = [];
  const server = await startServer({
    listen: '127.0.0.1:0',
    services: [],
    log: silentLogger(),
    acceptQueue: { concurrency: { min: 1, max: 1 }, sourceOf: () => String(queued++), onShed: () => {} },
    intercept: (socket) => {
      queuedAtAdmission.push(queued);
      socket.destroy();
      return true;
    },
    clock: new FakeClock(),
  });
  onTestFinished(() => server.stop(0));
  // On loopback, the kernel completes all these connections before the server's next poll.
  for (let index = 0; index < burst; index++) connect(server.port, '127.0.0.1').on('error', () => {});
  await expect.poll(() => queuedAtAdmission.length).toBe(burst);
  expect(queuedAtAdmission[0]).toBe(burst);
});
