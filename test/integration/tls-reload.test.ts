// Tests certificate and CA rotation in running services.

import { X509Certificate } from 'node:crypto';
import { connect as connectTcp } from 'node:net';
import { type ClientReadableStream, status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../shared/async/clock.ts';
import {
  DiscoverResponse,
  NodeDiscoveryServiceClient,
  NodeDiscoveryServiceService,
  type WatchNodesResponse,
} from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { registryCredentials, serviceCredentials } from '../../shared/grpc/client/service-credentials.ts';
import { certificateAuthenticator } from '../../shared/grpc/server/certificate-authenticator.ts';
import { serverStream, unary, unimplemented } from '../../shared/grpc/server/handler.ts';
import { startServer } from '../../shared/grpc/server/server.ts';
import {
  anchoredServerCredentials,
  mutualServerCredentials,
} from '../../shared/grpc/server/server-credentials.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { defaultRolePatterns } from '../../shared/tls/roles.ts';
import { pinOf } from '../../shared/trust/ca-pin.ts';
import {
  dayMs,
  makeAuthority,
  makeCertificate,
  type TestCertificate,
  type TestCertificateOptions,
} from '../support/certificates.ts';
import { numbered, numberOf } from './grpc-support.ts';
import { startPeer } from './peers.ts';
import { type Held, hold, ofService } from './tls-support.ts';

const log = silentLogger();

/** A service that streams numbers on demand, and the TLS files of the service and its client. */
interface Fixture {
  readonly service: Held;
  readonly client: Held;
  /** The consumer listener. `nodes` is the node listener. */
  readonly address: string;
  readonly nodes: string;
  /** Sends the next number to every watcher. */
  emit(): void;
}

let oldCa: TestCertificate;
let newCa: TestCertificate;
let fixture: Fixture;
/** How far the clock of the servers is ahead. */
let serverAheadMs: number;

const discovery = (issuer: TestCertificate) => makeCertificate({ issuer, ...ofService('discovery') });
const provisioner = (issuer: TestCertificate) => makeCertificate({ issuer, ...ofService('provisioner') });

beforeEach(async () => {
  serverAheadMs = 0;
  oldCa = await makeAuthority({ name: 'site CA' });
  newCa = await makeAuthority({ name: 'site CA' });
  fixture = await setUp();
});

async function setUp(): Promise<Fixture> {
  const service = await hold(await discovery(oldCa), [oldCa]);
  const client = await hold(await provisioner(oldCa), [oldCa]);
  const watchers = new Set<() => void>();
  let number = 0;
  const implementation = {
    watchNodes: serverStream<object, WatchNodesResponse>(log, async (_request, { signal }, write) => {
      await new Promise<never>((_resolve, reject) => {
        watchers.add(() => void write(numbered(number)).catch(reject));
        signal.addEventListener('abort', () => reject(signal.reason));
        void write(numbered(0)).catch(reject);
      });
    }),
    listNodes: unimplemented('ListNodes'),
    discover: unary(log, () => DiscoverResponse.fromPartial({})),
  };
  const clock = { ...systemClock, now: () => Date.now() + serverAheadMs };
  const serving = { listen: '127.0.0.1:0', log, clock, reflection: false } as const;
  const consumers = await startServer({
    ...serving,
    services: [
      {
        definition: NodeDiscoveryServiceService,
        implementation,
        access: {
          WatchNodes: ['provisioner'],
          ListNodes: ['provisioner'],
          Discover: ['provisioner'],
          AcknowledgeCheckIns: ['provisioner'],
        },
      },
    ],
    credentials: mutualServerCredentials(service.files),
    authenticator: certificateAuthenticator(defaultRolePatterns, systemClock),
  });
  const nodes = await startServer({
    ...serving,
    services: [
      {
        definition: NodeDiscoveryServiceService,
        implementation,
        access: { WatchNodes: 'OPEN', ListNodes: 'OPEN', Discover: 'OPEN', AcknowledgeCheckIns: 'OPEN' },
      },
    ],
    credentials: anchoredServerCredentials(service.files),
  });
  onTestFinished(async () => {
    await Promise.all([consumers.stop(0), nodes.stop(0)]);
  });
  const emit = () => {
    number++;
    for (const send of watchers) send();
  };
  return { service, client, address: consumers.address, nodes: nodes.address, emit };
}

async function change({ folder, files }: Held, certificate: TestCertificate, trusted: TestCertificate[]) {
  folder.put(certificate, trusted);
  await files.refresh();
  expect(files.current.certificatePem).toContain(certificate.certificatePem);
}

function connect(address: string, channel = serviceCredentials(fixture.client.files, 'discovery')) {
  const client = new NodeDiscoveryServiceClient(address, channel, serviceChannelOptions);
  onTestFinished(() => client.close());
  return client;
}

/** Makes one call over a new connection. */
async function call(
  address = fixture.address,
  channel = serviceCredentials(fixture.client.files, 'discovery'),
) {
  const client = connect(address, channel);
  await callUnary(client.discover.bind(client), {}, { timeoutMs: 10_000 });
}

/** An open watch that has received its first message. */
class Watch {
  readonly #stream: ClientReadableStream<WatchNodesResponse>;
  readonly #ended: Promise<never>;

  private constructor(client: NodeDiscoveryServiceClient) {
    this.#stream = client.watchNodes({ resume: undefined, filter: undefined });
    this.#ended = new Promise((_resolve, reject) => this.#stream.on('error', reject));
    this.#ended.catch(() => {});
    onTestFinished(() => this.#stream.cancel());
  }

  static async open(client: NodeDiscoveryServiceClient): Promise<Watch> {
    const watch = new Watch(client);
    await watch.next();
    return watch;
  }

  /** Resolves with the next number, or rejects if the stream has ended. */
  next(): Promise<number> {
    const received = new Promise<number>((resolve) =>
      this.#stream.once('data', (message: WatchNodesResponse) => resolve(numberOf(message))),
    );
    return Promise.race([received, this.#ended]);
  }
}

test('renewing the server certificate keeps open watches and accepts new connections', async () => {
  const watch = await Watch.open(connect(fixture.address));
  const { certificatePem } = fixture.service.files.current;
  await change(fixture.service, await discovery(oldCa), [oldCa]);
  expect(fixture.service.files.current.certificatePem).not.toBe(certificatePem);
  await call();
  const received = watch.next();
  fixture.emit();
  expect(await received).toBe(1);
});

test('a CA is rotated in three stages, and a watch stays open until its CA is removed', async () => {
  const watch = await Watch.open(connect(fixture.address));
  const asNode = (ca: TestCertificate) => registryCredentials({ kind: 'HASH', caSha256: ca.sha256 });
  const both = [oldCa, newCa];
  // Trust both CAs, issue from the new one, then remove the old one.
  const moves = [
    [await discovery(oldCa), both, await provisioner(oldCa), both],
    [await discovery(newCa), both, await provisioner(oldCa), both],
    [await discovery(newCa), both, await provisioner(newCa), both],
    [await discovery(newCa), [newCa], await provisioner(newCa), [newCa]],
  ] as const;
  for (const [index, [ofServer, serverTrusts, ofClient, clientTrusts]] of moves.entries()) {
    await change(fixture.service, ofServer, [...serverTrusts]);
    await call();
    await change(fixture.client, ofClient, [...clientTrusts]);
    await call();
    await call(fixture.nodes, asNode(index === 0 ? oldCa : newCa));
    if (index === moves.length - 1) break;
    const received = watch.next();
    fixture.emit();
    expect(await received).toBe(index + 1);
  }
  await expect(watch.next()).rejects.toMatchObject({ code: status.UNAUTHENTICATED });
  await expect(call(fixture.nodes, asNode(oldCa))).rejects.toThrow(oldCa.sha256);
});

test('existing channel credentials use the reloaded files', async () => {
  const channel = serviceCredentials(fixture.client.files, 'discovery');
  await call(fixture.address, channel);
  await change(fixture.client, await provisioner(newCa), [oldCa, newCa]);
  await expect(call(fixture.address, channel)).rejects.toMatchObject({ reason: 'CERTIFICATE_INVALID' });
  await change(fixture.service, await discovery(newCa), [newCa]);
  await call(fixture.address, channel);
});

test('a client from a removed CA loses its stream and cannot make new calls', async () => {
  const old = connect(fixture.address);
  const ofNew = await hold(await provisioner(newCa), [oldCa, newCa]);
  await change(fixture.service, await discovery(oldCa), [oldCa, newCa]);
  const newClient = connect(fixture.address, serviceCredentials(ofNew.files, 'discovery'));
  const watch = await Watch.open(old);
  const newWatch = await Watch.open(newClient);
  const discover = (client: NodeDiscoveryServiceClient) =>
    callUnary(client.discover.bind(client), {}, { timeoutMs: 10_000 });
  await discover(old);
  await discover(newClient);
  await change(fixture.service, await discovery(newCa), [newCa]);
  await expect(discover(old)).rejects.toMatchObject({ reason: 'CERTIFICATE_INVALID' });
  await discover(newClient);
  await expect(watch.next()).rejects.toMatchObject({ code: status.UNAUTHENTICATED });
  const received = newWatch.next();
  fixture.emit();
  expect(await received).toBe(1);
});

test.each(['certificate', 'CA'])('a stream ends when the %s of its client expires', async (expiring) => {
  const notAfter = new Date(Date.now() + dayMs);
  const issuer = expiring === 'CA' ? await makeAuthority({ name: 'old CA', notAfter }) : oldCa;
  await change(fixture.service, await discovery(oldCa), [oldCa, issuer]);
  const certificate = await makeCertificate({
    issuer,
    ...ofService('provisioner'),
    ...(expiring === 'certificate' && { notAfter }),
  });
  const expiringClient = await hold(certificate, [oldCa, issuer]);
  const watch = await Watch.open(
    connect(fixture.address, serviceCredentials(expiringClient.files, 'discovery')),
  );
  const other = await Watch.open(connect(fixture.address));
  serverAheadMs = 2 * dayMs;
  await expect(watch.next()).rejects.toMatchObject({
    code: status.UNAUTHENTICATED,
    details: expect.stringContaining('expired'),
  });
  const received = other.next();
  fixture.emit();
  expect(await received).toBe(1);
});

test('a client closes its connection when it removes the CA of the server', async () => {
  const watch = await Watch.open(connect(fixture.address));
  await change(fixture.client, await provisioner(newCa), [newCa]);
  await expect(watch.next()).rejects.toMatchObject({ code: status.UNAVAILABLE });
});

describe('a CA that is renewed with the same key', () => {
  const renew = (ca: TestCertificate, options: TestCertificateOptions = {}) =>
    makeAuthority({ name: 'site CA', keys: ca.keys, ...options });
  const byHash = (ca: TestCertificate) => registryCredentials({ kind: 'HASH', caSha256: ca.sha256 });
  const byKey = (ca: TestCertificate) =>
    registryCredentials({ kind: 'HASH', ...pinOf(new X509Certificate(ca.certificatePem)) });

  test.each(['first', 'last'])('keeps streams and both pins working if it is listed %s', async (place) => {
    const watch = await Watch.open(connect(fixture.address));
    const renewed = await renew(oldCa);
    await change(
      fixture.service,
      await discovery(oldCa),
      place === 'first' ? [renewed, oldCa] : [oldCa, renewed],
    );
    await call(fixture.nodes, byHash(oldCa));
    await call(fixture.nodes, byHash(renewed));
    const received = watch.next();
    fixture.emit();
    expect(await received).toBe(1);
  });

  test('keeps both pins working if it is an intermediate', async () => {
    const original = await makeAuthority({ name: 'issuing CA', issuer: oldCa });
    const renewed = await renew(original, { name: 'issuing CA', issuer: oldCa });
    await change(fixture.service, await discovery(original), [renewed, original]);
    await call(fixture.nodes, byHash(original));
    await call(fixture.nodes, byHash(renewed));
  });

  test('is accepted for a token that pins the expired original', async () => {
    const expired = await renew(oldCa, { notAfter: new Date(Date.now() - 60_000) });
    await change(fixture.service, await discovery(oldCa), [expired, oldCa]);
    await call(fixture.nodes, byHash(expired));
  });

  test('is accepted without the original only by a token that pins the key', async () => {
    await change(fixture.service, await discovery(oldCa), [await renew(oldCa)]);
    await call(fixture.nodes, byKey(oldCa));
    await expect(call(fixture.nodes, byHash(oldCa))).rejects.toThrow(oldCa.sha256);
    await expect(call(fixture.nodes, byKey(newCa))).rejects.toThrow('no CA with the key hash');
  });

  test('replaces an expired certificate in the cache of an agent', async () => {
    const expired = await renew(oldCa, { notAfter: new Date(Date.now() - 60_000) });
    const learned: string[] = [];
    const onLearned = (pem: string) => learned.push(pem);
    const anchor = { caSha256: expired.sha256, cachedPem: expired.certificatePem, onLearned };
    await call(fixture.nodes, registryCredentials({ kind: 'HASH', ...anchor }));
    expect(learned).toEqual([expect.stringContaining(oldCa.certificatePem)]);
  });
});

test('a client whose CA is removed during the handshake cannot make calls', async () => {
  const handshakeStarted = Promise.withResolvers<void>();
  const gone = Promise.withResolvers<void>();
  const { address } = await startPeer((near) => {
    const far = connectTcp(Number(fixture.address.split(':')[1]), '127.0.0.1');
    onTestFinished(() => void far.destroy());
    far.on('error', () => {});
    far.pipe(near);
    near.once('data', (hello) => {
      far.write(hello);
      near.on('data', (bytes) => {
        handshakeStarted.resolve();
        void gone.promise.then(() => far.write(bytes));
      });
    });
  });
  const called = expect(call(address)).rejects.toMatchObject({ reason: 'CERTIFICATE_INVALID' });
  await handshakeStarted.promise;
  await change(fixture.service, await discovery(newCa), [newCa]);
  gone.resolve();
  await called;
});

test('a client from a removed CA is rejected on a new connection', async () => {
  await call();
  const { certificatePem, keyPem, caPem } = fixture.client.files.current;
  expect(caPem).toBe(oldCa.certificatePem);
  await change(fixture.service, await discovery(newCa), [newCa]);
  fixture.client.folder.write('ca', oldCa.certificatePem + newCa.certificatePem);
  await fixture.client.files.refresh();
  expect(fixture.client.files.current).toMatchObject({ certificatePem, keyPem });
  await expect(call()).rejects.toMatchObject({ reason: 'CERTIFICATE_INVALID' });
});

test('half-written or mismatched files are ignored until they are valid', async () => {
  const fresh = await discovery(oldCa);
  const { folder, files } = fixture.service;
  const before = files.current;
  folder.write('cert', fresh.certificatePem.slice(0, 200));
  await files.refresh();
  await call();
  folder.write('cert', fresh.certificatePem);
  await files.refresh();
  await call();
  expect(files.current).toBe(before);
  folder.write('key', fresh.keyPem);
  await files.refresh();
  await call();
  expect(files.current.certificatePem).toBe(fresh.certificatePem);
});
