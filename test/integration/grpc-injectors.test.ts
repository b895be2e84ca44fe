// Tests a server that selects credentials per connection, and the effect of releasing them.

import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect, createServer, type Socket } from 'node:net';
import { Server, ServerCredentials, status } from '@grpc/grpc-js';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../shared/async/clock.ts';
import {
  GetInventoryResponse,
  IdentifyResponse,
  NodeAgentServiceClient,
  NodeAgentServiceService,
} from '../../shared/gen/slipway/node/v1/node.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { nodeChannelOptions } from '../../shared/grpc/client/channel.ts';
import { pinnedNodeCredentials } from '../../shared/grpc/client/node-credentials.ts';
import { AuthorisedStreams } from '../../shared/grpc/server/authorised-streams.ts';
import { unary } from '../../shared/grpc/server/handler.ts';
import { Injectors } from '../../shared/grpc/server/injectors.ts';
import { type RunningServer, startServer } from '../../shared/grpc/server/server.ts';
import { fixedServerCredentials } from '../../shared/grpc/server/server-credentials.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { makeCertificate, type TestCertificate } from '../support/certificates.ts';
import { ipTarget } from '../support/ip-target.ts';
import { open } from './grpc-support.ts';

let certificates: [TestCertificate, TestCertificate];

beforeAll(async () => {
  certificates = [await makeCertificate(), await makeCertificate()];
});

function credentialsOf({ certificatePem, keyPem }: TestCertificate): ServerCredentials {
  return fixedServerCredentials(certificatePem, keyPem);
}

interface SelectingServer {
  readonly server: RunningServer;
  /** The credentials for the next connection. If undefined, that connection is closed. */
  selected: ServerCredentials | undefined;
  /** Completes the pending GetInventory calls. */
  answer(): void;
}

async function startSelectingServer(): Promise<SelectingServer> {
  let answer = () => {};
  const answered = new Promise<GetInventoryResponse>((resolve) => {
    answer = () => resolve(GetInventoryResponse.fromPartial({}));
  });
  const selector = { selected: undefined as ServerCredentials | undefined, answer: () => answer() };
  const server = await startServer({
    listen: '127.0.0.1:0',
    log: silentLogger(),
    services: [
      open(NodeAgentServiceService, {
        identify: unary(silentLogger(), () => IdentifyResponse.fromPartial({ identity: 'n1' })),
        getInventory: unary(silentLogger(), () => answered),
      }),
    ],
    reflection: false,
    credentialsFor: () => selector.selected,
  });
  onTestFinished(() => server.stop(0));
  return Object.assign(selector, { server });
}

function clientOf({ address }: RunningServer, { sha256 }: TestCertificate): NodeAgentServiceClient {
  const client = new NodeAgentServiceClient(
    ipTarget(address),
    pinnedNodeCredentials(sha256),
    nodeChannelOptions,
  );
  onTestFinished(() => client.close());
  return client;
}

function identify(client: NodeAgentServiceClient): Promise<string> {
  return callUnary(client.identify.bind(client), {}, { timeoutMs: 5_000 }).then(({ identity }) => identity);
}

test('each connection uses the selected credentials, or is closed if there are none', async () => {
  const selector = await startSelectingServer();
  const [first, second] = certificates;
  selector.selected = credentialsOf(first);
  const firstClient = clientOf(selector.server, first);
  expect(await identify(firstClient)).toBe('n1');
  selector.selected = credentialsOf(second);
  expect(await identify(clientOf(selector.server, second))).toBe('n1');
  expect(await identify(firstClient)).toBe('n1');
  selector.selected = undefined;
  await expect(identify(clientOf(selector.server, first))).rejects.toMatchObject({
    code: status.UNAVAILABLE,
  });
});

test('releasing credentials closes only their connections, after pending calls finish', async () => {
  const selector = await startSelectingServer();
  const [first, second] = certificates;
  const old = credentialsOf(first);
  selector.selected = old;
  const firstClient = clientOf(selector.server, first);
  await identify(firstClient);
  const waiting = callUnary(firstClient.getInventory.bind(firstClient), {}, { timeoutMs: 5_000 });
  selector.selected = credentialsOf(second);
  const secondClient = clientOf(selector.server, second);
  await identify(secondClient);
  selector.server.release(old, 5_000);
  selector.answer();
  await waiting;
  await expect(identify(firstClient)).rejects.toThrow();
  expect(await identify(secondClient)).toBe('n1');
});

test('releasing credentials aborts calls and handshakes that exceed the grace period', async () => {
  const selector = await startSelectingServer();
  const [first] = certificates;
  selector.selected = credentialsOf(first);
  const client = clientOf(selector.server, first);
  await identify(client);
  const waiting = callUnary(client.getInventory.bind(client), {}, { timeoutMs: 20_000 });
  const stalled = connect(selector.server.port, '127.0.0.1');
  stalled.on('error', () => {});
  await once(stalled, 'connect');
  // After this call, the server has also accepted the stalled connection.
  await identify(clientOf(selector.server, first));
  const closed = once(stalled.resume(), 'close');
  selector.server.release(selector.selected, 50);
  await expect(waiting).rejects.toThrow();
  await closed;
});

test('released credentials leave no HTTP/2 server or session behind', async () => {
  const server = new Server();
  const injectors = new Injectors(
    server,
    systemClock,
    silentLogger(),
    new AuthorisedStreams(systemClock, silentLogger(), () => {}),
  );
  let next = ServerCredentials.createInsecure();
  const listener = createServer({ pauseOnConnect: true }, (socket: Socket) => injectors.inject(socket, next));
  listener.listen(0, '127.0.0.1');
  await once(listener, 'listening');
  onTestFinished(() => void listener.close());
  onTestFinished(() => server.forceShutdown());
  const address = listener.address();
  const port = typeof address === 'object' && address !== null ? address.port : 0;
  for (let boot = 0; boot < 1_000; boot++) {
    next = ServerCredentials.createInsecure();
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    await once(session, 'remoteSettings');
    const closed = once(session, 'close');
    injectors.release(next, 10_000);
    await closed;
  }
  const { http2Servers, sessions } = server as unknown as Record<string, Map<unknown, unknown>>;
  await expect.poll(() => [http2Servers?.size, sessions?.size]).toEqual([0, 0]);
  injectors.close();
});
