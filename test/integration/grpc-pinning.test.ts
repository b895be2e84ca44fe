// Tests certificate pinning on node channels: no data goes to a peer with another certificate, and no socket leaks.

import { connect } from 'node:net';
import { type ChannelCredentials, status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { IdentifyResponse, NodeAgentServiceClient } from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { nodeChannelOptions } from '../../shared/grpc/client/channel.ts';
import {
  insecureNodeCredentials,
  learningNodeCredentials,
  pinMismatch,
  pinnedNodeCredentials,
} from '../../shared/grpc/client/node-credentials.ts';
import { unary } from '../../shared/grpc/server/handler.ts';
import { fixedServerCredentials } from '../../shared/grpc/server/server-credentials.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { dayMs, makeCertificate, type TestCertificate } from '../support/certificates.ts';
import { ipTarget } from '../support/ip-target.ts';
import { startTestServer } from './grpc-support.ts';
import { startPeer, startTls } from './peers.ts';

const lastYear = {
  notBefore: new Date(Date.now() - 400 * dayMs),
  notAfter: new Date(Date.now() - 35 * dayMs),
};

const kinds = [
  ['P-256', { key: 'P-256' }],
  ['ed25519', { key: 'ED25519' }],
  ['RSA', { key: 'RSA' }],
  ['expired', lastYear],
  ['for clients only', { usages: ['clientAuth'] }],
  ['for another name', { dns: ['elsewhere.example.net'] }],
] as const;

function identify(address: string, credentials: ChannelCredentials, timeoutMs = 10_000) {
  const client = new NodeAgentServiceClient(ipTarget(address), credentials, nodeChannelOptions);
  onTestFinished(() => client.close());
  return { client, reply: callUnary(client.identify.bind(client), {}, { timeoutMs }) };
}

/** Starts a node that implements Identify and counts the calls. */
async function startNode(certificate: TestCertificate) {
  let callCount = 0;
  const { server } = await startTestServer({
    agent: {
      identify: unary(silentLogger(), () => {
        callCount++;
        return IdentifyResponse.fromPartial({ identity: 'n1' });
      }),
    },
    credentials: fixedServerCredentials(certificate.certificatePem, certificate.keyPem),
  });
  return { address: server.address, callCount: () => callCount };
}

test.each(kinds)('the pinned certificate is accepted: %s', async (_kind, fields) => {
  const certificate = await makeCertificate(fields);
  const node = await startNode(certificate);
  const { reply } = identify(node.address, pinnedNodeCredentials(certificate.sha256));
  expect((await reply).identity).toBe('n1');
});

test.each(kinds)(
  'another certificate fails with a pin mismatch before the call is sent: %s',
  async (_kind, fields) => {
    const node = await startNode(await makeCertificate(fields));
    const { sha256 } = await makeCertificate(fields);
    const { reply } = identify(node.address, pinnedNodeCredentials(sha256));
    await expect(reply).rejects.toMatchObject({
      code: status.UNAVAILABLE,
      message: expect.stringContaining(pinMismatch),
      neverConnected: true,
    });
    expect(node.callCount()).toBe(0);
  },
);

test('a peer with another certificate receives no application data', async () => {
  const { certificatePem, keyPem } = await makeCertificate();
  const { address, received } = await startTls({ cert: certificatePem, key: keyPem, ALPNProtocols: ['h2'] });
  const { client, reply } = identify(address, pinnedNodeCredentials('00'.repeat(32)));
  await expect(reply).rejects.toMatchObject({ message: expect.stringContaining(pinMismatch) });
  client.close();
  expect(received).toEqual([]);
});

test('the certificate of a first contact is learned before anything is sent', async () => {
  const certificate = await makeCertificate();
  const node = await startNode(certificate);
  const learned: string[] = [];
  const credentials = learningNodeCredentials((hash) => {
    expect(node.callCount()).toBe(0);
    learned.push(hash);
  });
  await identify(node.address, credentials).reply;
  expect(learned).toEqual([certificate.sha256]);
});

test('the certificate learned at first contact is pinned for later connections', async () => {
  const first = await startNode(await makeCertificate());
  const second = await startNode(await makeCertificate());
  const credentials = learningNodeCredentials(() => {});
  await identify(first.address, credentials).reply;
  const { reply } = identify(second.address, credentials);
  await expect(reply).rejects.toMatchObject({ message: expect.stringContaining(pinMismatch) });
});

test('a TLS channel sends no call to a plaintext peer', async () => {
  let callCount = 0;
  const { server } = await startTestServer({
    agent: {
      identify: unary(silentLogger(), () => {
        callCount++;
        return IdentifyResponse.fromPartial({});
      }),
    },
  });
  const { reply } = identify(server.address, pinnedNodeCredentials('00'.repeat(32)));
  await expect(reply).rejects.toMatchObject({ code: status.UNAVAILABLE, neverConnected: true });
  expect(callCount).toBe(0);
});

test('a plaintext channel sends no call to a TLS peer', async () => {
  const node = await startNode(await makeCertificate());
  const { reply } = identify(node.address, insecureNodeCredentials());
  await expect(reply).rejects.toMatchObject({ code: status.UNAVAILABLE, neverConnected: true });
});

test('a peer limited to TLS 1.2 is rejected', async () => {
  const { certificatePem, keyPem, sha256 } = await makeCertificate();
  const { address } = await startTls({
    cert: certificatePem,
    key: keyPem,
    ALPNProtocols: ['h2'],
    maxVersion: 'TLSv1.2',
  });
  const { reply } = identify(address, pinnedNodeCredentials(sha256));
  await expect(reply).rejects.toMatchObject({ code: status.UNAVAILABLE, neverConnected: true });
});

test('a peer that does not negotiate HTTP/2 is rejected', async () => {
  const { certificatePem, keyPem, sha256 } = await makeCertificate();
  const { address } = await startTls({ cert: certificatePem, key: keyPem });
  const { reply } = identify(address, pinnedNodeCredentials(sha256));
  await expect(reply).rejects.toMatchObject({ message: expect.stringContaining('HTTP/2') });
});

test('a refused connection fails as neverConnected before the deadline', async () => {
  const { server } = await startTestServer();
  await server.stop(0);
  const { reply } = identify(server.address, pinnedNodeCredentials('00'.repeat(32)));
  await expect(reply).rejects.toMatchObject({
    code: status.UNAVAILABLE,
    message: expect.stringContaining('ECONNREFUSED'),
    neverConnected: true,
  });
});

test('calls to a silent peer fail at the handshake timeout and leak no socket', async () => {
  const { address, sockets, allClosed } = await startPeer((socket) => socket.resume());
  const credentials = pinnedNodeCredentials('00'.repeat(32), { handshakeMs: 100 });
  const calls = Array.from({ length: 20 }, () => identify(address, credentials));
  for (const { reply } of calls) {
    await expect(reply).rejects.toMatchObject({
      code: status.UNAVAILABLE,
      message: expect.stringMatching(/handshake.*100 ms/),
      neverConnected: true,
    });
  }
  // On a busy machine, the peer accepts a connection after the client has given up.
  await expect.poll(() => sockets).toHaveLength(20);
  await allClosed();
});

test('a channel that is closed during a handshake leaves no socket', async () => {
  const { address, sockets, connected, allClosed } = await startPeer((socket) => socket.resume());
  const credentials = pinnedNodeCredentials('00'.repeat(32), { handshakeMs: 600_000 });
  const { client, reply } = identify(address, credentials, 200);
  await Promise.all([
    connected,
    expect(reply).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED, neverConnected: true }),
  ]);
  client.close();
  expect(sockets).toHaveLength(1);
  await allClosed();
});

test.each([
  ['in the middle of its handshake', 700],
  ['after the handshake, before HTTP/2', 1400],
])('closing the channel releases the socket of a peer that stalls %s', async (_when, bytes) => {
  const certificate = await makeCertificate();
  const { certificatePem, keyPem, sha256 } = certificate;
  const { address: behind } = await startTls({ cert: certificatePem, key: keyPem, ALPNProtocols: ['h2'] });
  const { address, allClosed } = await startPeer((near) => {
    const far = connect(Number(behind.split(':')[1]), '127.0.0.1');
    near.pipe(far);
    near.on('close', () => far.destroy());
    let passed = 0;
    far.on('data', (chunk: Buffer) => {
      near.write(chunk.subarray(0, Math.max(bytes - passed, 0)));
      passed += chunk.length;
    });
  });
  const credentials = pinnedNodeCredentials(sha256, { handshakeMs: 600_000 });
  const { client, reply } = identify(address, credentials, 300);
  await expect(reply).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED, neverConnected: true });
  client.close();
  await allClosed();
});

test('a channel that is closed after a call leaves no socket', async () => {
  const certificate = await makeCertificate();
  const node = await startNode(certificate);
  const { address, sockets, allClosed } = await startPeer((near) => {
    const far = connect(Number(node.address.split(':')[1]), '127.0.0.1');
    near.pipe(far).pipe(near);
  });
  const { client, reply } = identify(address, pinnedNodeCredentials(certificate.sha256));
  await reply;
  expect(sockets).toHaveLength(1);
  client.close();
  await allClosed();
});
