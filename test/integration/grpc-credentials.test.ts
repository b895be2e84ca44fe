// Tests that the node channel credentials never leak a socket. They rely on grpc-js internals, which may change in
// any version.

import { connect, type Socket } from 'node:net';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { IdentifyResponse, NodeAgentServiceClient } from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { nodeChannelOptions } from '../../shared/grpc/client/channel.ts';
import { insecureNodeCredentials } from '../../shared/grpc/client/node-credentials.ts';
import { unary } from '../../shared/grpc/server/handler.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { ipTarget } from '../support/ip-target.ts';
import { startTestServer } from './grpc-support.ts';
import { startPeer } from './peers.ts';

function clientOf(address: string): NodeAgentServiceClient {
  return new NodeAgentServiceClient(ipTarget(address), insecureNodeCredentials(), nodeChannelOptions);
}

test('a node channel calls an IP address without name resolution', async () => {
  const { server } = await startTestServer({
    agent: {
      identify: unary(silentLogger(), (_request, { authority }) =>
        IdentifyResponse.fromPartial({ identity: authority }),
      ),
    },
  });
  const client = clientOf(server.address);
  onTestFinished(() => client.close());
  const reply = await callUnary(client.identify.bind(client), {}, { timeoutMs: 5000 });
  expect(reply.identity).toBe(server.address);
});

test('a channel that is closed after a call leaves no socket', async () => {
  const { server } = await startTestServer({
    agent: { identify: unary(silentLogger(), () => IdentifyResponse.fromPartial({})) },
  });
  const { address, sockets, allClosed } = await startPeer((near) => {
    const far = connect(server.port, '127.0.0.1');
    near.pipe(far).pipe(near);
  });
  const client = clientOf(address);
  await callUnary(client.identify.bind(client), {}, { timeoutMs: 5000 });
  expect(sockets.map((socket) => socket.readableEnded)).toEqual([false]);
  client.close();
  await allClosed();
});

test('a refused connection fails as neverConnected before the deadline', async () => {
  const { server } = await startTestServer();
  await server.stop(0);
  const client = clientOf(server.address);
  onTestFinished(() => client.close());
  await expect(callUnary(client.identify.bind(client), {}, { timeoutMs: 20_000 })).rejects.toMatchObject({
    code: status.UNAVAILABLE,
    message: expect.stringContaining('ECONNREFUSED'),
    neverConnected: true,
  });
});

test('calls to a silent peer time out and leak no socket', async () => {
  const { address, sockets, allClosed } = await startPeer((socket) => socket.resume());
  const closed = Array.from({ length: 20 }, async () => {
    const client = clientOf(address);
    await expect(callUnary(client.identify.bind(client), {}, { timeoutMs: 200 })).rejects.toMatchObject({
      code: status.DEADLINE_EXCEEDED,
      neverConnected: true,
    });
    client.close();
  });
  await Promise.all(closed);
  // The peer accepts one connection per event-loop iteration, so it may lag behind the deadlines.
  await expect.poll(() => sockets.length).toBe(20);
  await allClosed();
});

test('a call to a peer that disconnects or uses another protocol fails with UNAVAILABLE and leaks no socket', async () => {
  const greet = (socket: Socket) => socket.write('220 mail.example.net ESMTP\r\n');
  for (const onConnection of [(socket: Socket) => socket.destroy(), greet]) {
    const { address, sockets, allClosed } = await startPeer(onConnection);
    const client = clientOf(address);
    await expect(callUnary(client.identify.bind(client), {}, { timeoutMs: 5000 })).rejects.toMatchObject({
      code: status.UNAVAILABLE,
      neverConnected: true,
    });
    client.close();
    for (const socket of sockets) socket.resume();
    await allClosed();
  }
});

test('a channel that is closed while it connects never sends its call', async () => {
  const { address, allClosed } = await startPeer((socket) => socket.resume());
  const client = clientOf(address);
  const call = callUnary(client.identify.bind(client), {}, { timeoutMs: 5000 });
  const failed = expect(call).rejects.toMatchObject({ neverConnected: true });
  client.close();
  await failed;
  await allClosed();
});
