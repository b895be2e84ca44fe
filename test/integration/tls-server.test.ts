// Tests a TLS server with stalled handshakes, other protocols, connection limits and session resumption.

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Writable } from 'node:stream';
import { connect as connectTls, createSecureContext, type TLSSocket } from 'node:tls';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../shared/async/clock.ts';
import {
  IdentifyResponse,
  NodeAgentServiceClient,
  NodeAgentServiceService,
} from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { nodeChannelOptions, serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { pinnedNodeCredentials } from '../../shared/grpc/client/node-credentials.ts';
import { certificateAuthenticator } from '../../shared/grpc/server/certificate-authenticator.ts';
import { unary } from '../../shared/grpc/server/handler.ts';
import { type RunningServer, type StartServerOptions, startServer } from '../../shared/grpc/server/server.ts';
import {
  fixedServerCredentials,
  mutualServerCredentials,
} from '../../shared/grpc/server/server-credentials.ts';
import { loggerTo, silentLogger } from '../../shared/telemetry/logger.ts';
import { defaultRolePatterns } from '../../shared/tls/roles.ts';
import { makeCertificate, type TestCertificate } from '../support/certificates.ts';
import { ipTarget } from '../support/ip-target.ts';
import { open, startTestServer } from './grpc-support.ts';
import { ofService, TestSite } from './tls-support.ts';

let certificate: TestCertificate;

beforeAll(async () => {
  certificate = await makeCertificate();
});

async function serve(options: Partial<StartServerOptions> = {}): Promise<RunningServer> {
  const { certificatePem, keyPem } = certificate;
  const server = await startServer({
    listen: '127.0.0.1:0',
    log: silentLogger(),
    services: [
      open(NodeAgentServiceService, {
        identify: unary(silentLogger(), () => IdentifyResponse.fromPartial({ identity: 'n1' })),
      }),
    ],
    reflection: false,
    credentials: fixedServerCredentials(certificatePem, keyPem),
    ...options,
  });
  onTestFinished(() => server.stop(0));
  return server;
}

async function identify({ address }: Pick<RunningServer, 'address'>): Promise<string> {
  const credentials = pinnedNodeCredentials(certificate.sha256);
  const client = new NodeAgentServiceClient(ipTarget(address), credentials, nodeChannelOptions);
  try {
    return (await callUnary(client.identify.bind(client), {}, { timeoutMs: 10_000 })).identity;
  } finally {
    client.close();
  }
}

/** Connects, sends `bytes` and then stays silent. */
async function stall({ port }: RunningServer, bytes = Buffer.of()): Promise<Socket> {
  const socket = connect(port, '127.0.0.1');
  socket.on('error', () => {});
  onTestFinished(() => void socket.destroy());
  await once(socket, 'connect');
  socket.write(bytes);
  socket.resume();
  return socket;
}

function closed(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.once('close', () => resolve()));
}

/** The start of a TLS handshake: the header of a 512-byte record whose body never arrives. */
const halfHello = Buffer.from('160301020001', 'hex');

test('a peer that stalls its handshake is closed', async () => {
  const { certificatePem, keyPem } = certificate;
  const server = await serve({ credentials: fixedServerCredentials(certificatePem, keyPem, 100) });
  const stalled = await Promise.all([stall(server), stall(server, halfHello)]);
  await Promise.all(stalled.map(closed));
});

test('stalled handshakes do not block the accept queue', async () => {
  const server = await serve({
    acceptQueue: { concurrency: { min: 2, max: 2 }, sourceOf: () => 'all', onShed: () => {} },
  });
  await Promise.all([stall(server), stall(server, halfHello)]);
  expect(await identify(server)).toBe('n1');
});

test('anonymous connections are limited to 256, and authenticated connections are not evicted', async () => {
  const site = await TestSite.create();
  const { files } = await site.hold(ofService('discovery'));
  const server = await serve({
    credentials: mutualServerCredentials(files),
    authenticator: certificateAuthenticator(defaultRolePatterns, systemClock),
  });
  const known = new NodeAgentServiceClient(
    server.address,
    await site.client(ofService('operator')),
    serviceChannelOptions,
  );
  onTestFinished(() => known.close());
  const call = () => callUnary(known.identify.bind(known), {}, { timeoutMs: 20_000 });
  await call();
  const channel = known.getChannel().getConnectivityState(false);
  const anonymous: Socket[] = [];
  for (let count = 0; count < 300; count++) anonymous.push(await stall(server, halfHello));
  await expect.poll(() => anonymous.filter((socket) => socket.closed).length).toBe(300 - 256);
  expect(anonymous.slice(0, 300 - 256).every((socket) => socket.closed)).toBe(true);
  expect(known.getChannel().getConnectivityState(false)).toBe(channel);
  expect((await call()).identity).toBe('n1');
  const newcomer = new NodeAgentServiceClient(
    server.address,
    await site.client(ofService('operator')),
    serviceChannelOptions,
  );
  onTestFinished(() => newcomer.close());
  expect((await callUnary(newcomer.identify.bind(newcomer), {}, { timeoutMs: 20_000 })).identity).toBe('n1');
});

test('a server without client authentication evicts its oldest connections at the limit', async () => {
  const { address, port } = await serve({ quotas: { anonymous: { connections: 3, bytes: 1 << 20 } } });
  const watching: TLSSocket[] = [];
  // Connect sequentially, because eviction follows the connection order.
  for (let count = 0; count < 5; count++) {
    const socket = connectTls({ port, rejectUnauthorized: false, ALPNProtocols: ['h2'] });
    onTestFinished(() => void socket.destroy());
    socket.on('error', () => {}).resume();
    await once(socket, 'secureConnect');
    watching.push(socket);
  }
  await expect.poll(() => watching.map(({ closed }) => closed)).toEqual([true, true, false, false, false]);
  expect(await identify({ address })).toBe('n1');
});

test('stop() closes connections that are still in the handshake', async () => {
  const server = await serve();
  const stalled = await Promise.all([stall(server), stall(server, halfHello)]);
  const allClosed = Promise.all(stalled.map(closed));
  await server.stop(0);
  await allClosed;
});

test('stop() lets in-flight calls finish and does not wait for idle clients', async () => {
  const entered = Promise.withResolvers<void>();
  const answer = Promise.withResolvers<void>();
  const { certificatePem, keyPem, sha256 } = certificate;
  const { server } = await startTestServer({
    agent: {
      identify: unary(silentLogger(), async () => {
        entered.resolve();
        await answer.promise;
        return IdentifyResponse.fromPartial({ identity: 'n1' });
      }),
    },
    credentials: fixedServerCredentials(certificatePem, keyPem),
  });
  const client = new NodeAgentServiceClient(
    ipTarget(server.address),
    pinnedNodeCredentials(sha256),
    nodeChannelOptions,
  );
  onTestFinished(() => client.close());
  const reply = callUnary(client.identify.bind(client), {}, { timeoutMs: 20_000 });
  await entered.promise;
  const stopped = server.stop(600_000);
  answer.resolve();
  expect((await reply).identity).toBe('n1');
  await stopped;
});

test('peers that use another protocol are closed without a log line', async () => {
  const lines: string[] = [];
  const sink = new Writable({
    write: (line, _encoding, done) => {
      lines.push(String(line));
      done();
    },
  });
  const log = loggerTo(sink, { service: 'test', site: 'test', level: 'info' });
  const server = await serve({ log });
  const junk = [
    'GET / HTTP/1.1\r\nHost: a\r\n\r\n',
    'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n',
    Buffer.alloc(4096, 7).toString('latin1'),
    `${halfHello.toString('latin1')}${'x'.repeat(600)}`,
  ];
  await Promise.all(junk.map(async (text) => closed(await stall(server, Buffer.from(text, 'latin1')))));
  await Promise.all(
    [{ maxVersion: 'TLSv1.2' as const, ALPNProtocols: ['h2'] }, { ALPNProtocols: ['http/1.1'] }].map(
      async (options) => {
        const socket = connectTls({ port: server.port, rejectUnauthorized: false, ...options });
        socket.on('error', () => {});
        socket.resume();
        await closed(socket);
      },
    ),
  );
  expect(await identify(server)).toBe('n1');
  expect(lines.filter((line) => !line.includes('listening'))).toEqual([]);
});

test('a TLS 1.2 client is rejected', async () => {
  const server = await serve();
  const options = { port: server.port, rejectUnauthorized: false, ALPNProtocols: ['h2'] };
  const socket = connectTls({ ...options, maxVersion: 'TLSv1.2' });
  onTestFinished(() => void socket.destroy());
  const [error] = await once(socket, 'error');
  expect(error).toMatchObject({ code: expect.stringMatching(/PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL/) });
  const modern = connectTls(options);
  onTestFinished(() => void modern.destroy());
  await once(modern, 'secureConnect');
  expect(modern.getProtocol()).toBe('TLSv1.3');
});

test('TLS sessions are not resumed, so every connection is verified', async () => {
  const site = await TestSite.create();
  const { files } = await site.hold(ofService('discovery'));
  const server = await serve({ credentials: mutualServerCredentials(files) });
  const client = await site.issue(ofService('provisioner'));
  const sessions: Buffer[] = [];
  const dial = async (session?: Buffer): Promise<TLSSocket> => {
    const socket = connectTls({
      port: server.port,
      secureContext: createSecureContext({
        cert: client.certificatePem,
        key: client.keyPem,
        ca: site.ca.certificatePem,
      }),
      checkServerIdentity: () => undefined,
      ALPNProtocols: ['h2'],
      ...(session && { session }),
    });
    onTestFinished(() => void socket.destroy());
    socket.on('session', (bytes) => sessions.push(bytes));
    await once(socket, 'secureConnect');
    // The server's first HTTP/2 frame arrives after the session tickets.
    await once(socket, 'data');
    return socket;
  };
  await dial();
  for (const session of [...sessions]) expect((await dial(session)).isSessionReused()).toBe(false);
});

test('a plaintext HTTP/2 client gets no HTTP/2 response', async () => {
  const server = await serve();
  const socket = await stall(server, Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'));
  await closed(socket);
  expect(socket.bytesRead).toBeLessThan(32);
});

test('unusable credentials fail at start-up instead of at the first connection', async () => {
  const other = await makeCertificate();
  const credentials = fixedServerCredentials(certificate.certificatePem, other.keyPem);
  await expect(serve({ credentials })).rejects.toThrow(/key values mismatch/);
});
