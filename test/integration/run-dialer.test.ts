// Tests the node dialer: certificate pinning, proof binding and the client certificate.

import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { type Metadata, Server, ServerCredentials, type ServiceDefinition } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createDialer, createFirstContact } from '../../services/provisioner/cycle/node-client/dialer.ts';
import {
  type CallFailure,
  type NodeAddress,
  type NodeAgent,
  NodeCallError,
} from '../../services/provisioner/model/node-agent.ts';
import { systemClock } from '../../shared/async/clock.ts';
import {
  GetRunStatusResponse,
  IdentifyResponse,
  NodeAgentServiceService,
  RunStage,
} from '../../shared/gen/slipway/node/v1/node.ts';
import { readNodeMetadata } from '../../shared/grpc/node-metadata.ts';
import { type Identity, newBootId, newRunId, parseIdentity } from '../../shared/model/identity.ts';
import { parseCidr } from '../../shared/net/dial-policy.ts';
import { verifyProof } from '../../shared/trust/proof.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { makeCertificate, type TestCertificate } from '../support/certificates.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import { startPeer } from './peers.ts';

const [own, another] = await Promise.all([
  makeCertificate({ name: 'n1' }),
  makeCertificate({ name: 'n1', notAfter: new Date(Date.now() - 1000) }),
]);

const caller = {
  identity: parseIdentity('n1.example.net') as Identity,
  bootId: newBootId(),
  challenge: Buffer.alloc(32, 7),
  runId: newRunId(),
  fence: 1_893_456_000_000n,
  secret: new Secret('s3cret'),
};

const limits = (timeoutMs = 5_000) => ({ timeoutMs, signal: new AbortController().signal });

/** Starts an agent that implements Identify and GetRunStatus. Without a certificate it uses plaintext. */
async function serve(certificate?: TestCertificate): Promise<{ address: string; received: Metadata[] }> {
  const received: Metadata[] = [];
  const { identify, getRunStatus } = NodeAgentServiceService;
  const server = new Server();
  const reply =
    (message: object) =>
    (call: { readonly metadata: Metadata }, callback: (error: null, reply: object) => void) => {
      received.push(call.metadata);
      callback(null, message);
    };
  const { identity, bootId, challenge } = caller;
  server.addService({ identify, getRunStatus } as unknown as ServiceDefinition, {
    identify: reply(IdentifyResponse.fromPartial({ identity, bootId, challenge })),
    getRunStatus: reply(GetRunStatusResponse.fromPartial({ stage: RunStage.NONE })),
  });
  onTestFinished(() => server.forceShutdown());
  const credentials =
    certificate === undefined
      ? ServerCredentials.createInsecure()
      : ServerCredentials.createSsl(null, [
          {
            private_key: Buffer.from(certificate.keyPem),
            cert_chain: Buffer.from(certificate.certificatePem),
          },
        ]);
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync('127.0.0.1:0', credentials, (error, bound) => (error ? reject(error) : resolve(bound))),
  );
  return { address: `127.0.0.1:${port}`, received };
}

const dialing = {
  site: 'test',
  provisioner: 'p1',
  maxInventoryBytes: 1 << 20,
  networks: [parseCidr('127.0.0.0/8')],
  tlsMode: 'required',
  clock: systemClock,
  observer: { observe: () => {} },
} as const;

function open(node: NodeAddress, tlsMode: 'required' | 'insecure' = 'required') {
  const agent = createDialer({ ...dialing, tlsMode })(node);
  onTestFinished(() => agent.close());
  return agent;
}

async function failureOf(call: Promise<unknown>): Promise<CallFailure> {
  const error = await call.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  if (!(error instanceof NodeCallError)) throw new Error(`expected a NodeCallError, got ${String(error)}`);
  return error.failure;
}

/** Returns true if the proof in the metadata is bound to this certificate. */
function isBoundTo(metadata: Metadata | undefined, certificateSha256: string): boolean {
  if (metadata === undefined) throw new Error('the agent received no call');
  const { identity, runId, challenge } = caller;
  const input = { secret: 's3cret', identity, runId, challenge, certificateSha256 };
  return verifyProof(readNodeMetadata(metadata).proof, input);
}

describe('a node whose certificate is known', () => {
  it('gets the configured time for its TLS handshake', async () => {
    const clock = new FakeClock();
    const { address, sockets, connected } = await startPeer(() => {});
    const agent = createDialer({ ...dialing, clock, handshakeMs: 10_000 })({
      address,
      certificateSha256: own.sha256,
    });
    onTestFinished(() => agent.close());
    const failure = failureOf(agent.identify(limits(60_000)));
    await connected;
    await expect.poll(() => sockets[0]?.readableLength).toBeGreaterThan(0);
    await clock.advance(10_000);
    expect((await failure).message).toContain('within 10000 ms');
  });

  it.each(['required', 'insecure'] as const)(
    'is called over TLS with tls.mode %s, with proofs bound to its certificate',
    async (mode) => {
      const { address, received } = await serve(own);
      const agent = open({ address, certificateSha256: own.sha256 }, mode);
      expect((await agent.identify(limits())).identity).toBe(caller.identity);
      await agent.getRunStatus(caller, limits());
      expect(isBoundTo(received[1], own.sha256)).toBe(true);
      expect(isBoundTo(received[1], '')).toBe(false);
    },
  );

  it('is accepted even if the pinned certificate has expired', async () => {
    const { address } = await serve(another);
    const agent = open({ address, certificateSha256: another.sha256 });
    expect((await agent.identify(limits())).identity).toBe(caller.identity);
  });

  it('receives no call if it presents another certificate', async () => {
    const { address, received } = await serve(another);
    const agent = open({ address, certificateSha256: own.sha256 });
    for (let turn = 0; turn < 3; turn += 1) {
      const failure = await failureOf(agent.identify(limits()));
      expect(failure).toMatchObject({ kind: 'NOT_SENT', code: 'UNAVAILABLE', anotherCertificate: true });
    }
    expect(await failureOf(agent.restart(caller, 0, limits()))).toMatchObject({ anotherCertificate: true });
    expect(received).toEqual([]);
  });

  it('is never called in plaintext', async () => {
    const { address, received } = await serve();
    const agent = open({ address, certificateSha256: own.sha256 }, 'insecure');
    expect(await failureOf(agent.identify(limits()))).toMatchObject({ kind: 'NOT_SENT' });
    expect(received).toEqual([]);
  });

  it('times out and leaks no socket if it stalls the handshake', async () => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => {
      sockets.push(socket.on('error', () => {}).resume());
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const agent = open({ address: `127.0.0.1:${port}`, certificateSha256: own.sha256 });
    expect(await failureOf(agent.identify(limits(300)))).toMatchObject({
      kind: 'NOT_SENT',
      code: 'DEADLINE_EXCEEDED',
    });
    agent.close();
    await Promise.all(sockets.map((socket) => socket.closed || once(socket, 'close')));
    expect(sockets.length).toBeGreaterThan(0);
  });
});

describe('a node that may have rebooted', () => {
  it.each(['known', 'unknown'])(
    'is accepted with any certificate if its last one is %s, and proofs are bound to the new one',
    async (last) => {
      const { address, received } = await serve(another);
      const agent = open({ address, certificateSha256: last === 'known' ? own.sha256 : '', anyBoot: true });
      await agent.identify(limits());
      await agent.getRunStatus(caller, limits());
      expect(isBoundTo(received[1], another.sha256)).toBe(true);
    },
  );
});

describe('a node without a certificate', () => {
  it('is not dialled if TLS is required', async () => {
    const { address } = await serve();
    expect(() => open({ address, certificateSha256: '' })).toThrow(/certificate/);
  });

  it('is called in plaintext in insecure mode, with unbound proofs', async () => {
    const { address, received } = await serve();
    await open({ address, certificateSha256: '' }, 'insecure').getRunStatus(caller, limits());
    expect(isBoundTo(received[0], '')).toBe(true);
  });
});

describe('the client certificate', () => {
  /** Starts a TLS server that asks for a certificate, records its common name and closes the connection. */
  async function serveRequestingCertificate(): Promise<{ address: string; presented: unknown[] }> {
    const presented: unknown[] = [];
    const options = { cert: own.certificatePem, key: own.keyPem, ALPNProtocols: ['h2'] };
    const server = createTlsServer({ ...options, requestCert: true, rejectUnauthorized: false }, (socket) => {
      presented.push(socket.getPeerCertificate().subject?.CN);
      socket.destroy();
    });
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    onTestFinished(() => void server.close());
    return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, presented };
  }

  async function connectOnce(agent: NodeAgent): Promise<void> {
    await failureOf(agent.identify(limits()));
    agent.close();
  }

  it('is presented to a pinned node, to a node with a new boot and at first contact', async () => {
    const { address, presented } = await serveRequestingCertificate();
    const options = { ...dialing, clientCertificate: { current: await makeCertificate({ name: 'p1' }) } };
    await connectOnce(createDialer(options)({ address, certificateSha256: own.sha256 }));
    await connectOnce(createDialer(options)({ address, certificateSha256: another.sha256, anyBoot: true }));
    await connectOnce(createFirstContact(options)(address).agent);
    expect(presented).toEqual(['p1', 'p1', 'p1']);
  });

  it('is the reloaded one on the next connection', async () => {
    const { address, presented } = await serveRequestingCertificate();
    const clientCertificate = { current: await makeCertificate({ name: 'old' }) };
    const dial = createDialer({ ...dialing, clientCertificate });
    await connectOnce(dial({ address, certificateSha256: own.sha256 }));
    clientCertificate.current = await makeCertificate({ name: 'new' });
    await connectOnce(dial({ address, certificateSha256: own.sha256 }));
    expect(presented).toEqual(['old', 'new']);
  });

  it('does not affect an agent that does not ask for one', async () => {
    const { address } = await serve(own);
    const dial = createDialer({ ...dialing, clientCertificate: { current: another } });
    const agent = dial({ address, certificateSha256: own.sha256 });
    onTestFinished(() => agent.close());
    expect((await agent.identify(limits())).identity).toBe(caller.identity);
  });
});
