// Tests discovery's call-home services with a node and a provisioner that are written from the contract.

import { createPrivateKey, hash, sign } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:http2';
import { join } from 'node:path';
import {
  type ChannelCredentials,
  type ClientDuplexStream,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { nodeRow } from '../../cli/commands/nodes/rows.ts';
import {
  type CallHomeRequest,
  type CallHomeResponse,
  CallHomeServiceClient,
  CallHomeServiceService,
  FrameType,
  Hello,
  NodeTunnelServiceClient,
  NodeTunnelServiceService,
  type OpenTunnelResponse,
} from '../../shared/gen/slipway/discovery/v1/call_home.ts';
import { ListNodesRequest } from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { fromServiceError, type RpcError } from '../../shared/grpc/errors.ts';
import { loggerTo, silentLogger } from '../../shared/telemetry/logger.ts';
import { frameOf, maxFrameBytes, maxTunnelsPerStream } from '../../shared/tunnel/protocol.ts';
import type { TestCertificate } from '../support/certificates.ts';
import { FakeClock } from '../support/fakes/fake-clock.ts';
import { plainView } from '../support/views.ts';
import { bootCertificate, Site, signed, TokenKey } from './discovery-site.ts';
import {
  captureReport,
  discoveryClient,
  Reporter,
  registryClient,
  startDiscovery,
  Watch,
} from './discovery-support.ts';
import { startMockNode, startRegistry, temporaryFolder } from './mock-node-support.ts';

/** Records a stream's messages and its end. */
function record<Req, Res>(call: ClientDuplexStream<Req, Res>) {
  const received: Res[] = [];
  call.on('data', (message: Res) => received.push(message));
  const ended = new Promise<RpcError | undefined>((resolve) => {
    call.on('error', (error: ServiceError) => resolve(fromServiceError(error)));
    call.on('end', () => resolve(undefined));
  });
  onTestFinished(() => call.cancel());
  return { call, received, ended };
}

async function startSite(settings: Readonly<Record<string, unknown>> = {}) {
  const site = await Site.make();
  const key = new TokenKey(temporaryFolder());
  const token = await key.token();
  const app = await startDiscovery({
    tls: site.tls,
    jwt_verify_cert: key.file,
    probe_timeout: '1m',
    ...settings,
  });
  const options = { 'grpc.use_local_subchannel_pool': 1 };

  /** Creates one boot of a node. */
  const boot = async (identity: string, port = 0) => {
    const certificate = await bootCertificate();
    const reporter = new Reporter(registryClient(app, site.forNodes), identity, port, '', {
      certificate,
      token,
    });
    return { identity, certificate, reporter, bootId: reporter.bootId };
  };
  type Boot = Awaited<ReturnType<typeof boot>>;

  /** Opens a stream, and answers the challenge with a new report or with the given Hello. */
  const callHome = async (node: Boot, { replay, echo = true }: { replay?: Hello; echo?: boolean } = {}) => {
    const client = new CallHomeServiceClient(app.addresses.nodes, site.forNodes, options);
    onTestFinished(() => client.close());
    const metadata = new Metadata();
    metadata.set('authorization', `Bearer ${token}`);
    const stream = record(client.callHome(metadata));
    const send = (message: CallHomeRequest['message']) => stream.call.write({ message });
    stream.call.on('data', ({ message }: CallHomeResponse) => {
      if (echo && message?.$case === 'heartbeat') send(message);
    });
    await expect.poll(() => stream.received.length).toBe(1);
    const challenge = stream.received[0]?.message;
    if (challenge?.$case !== 'challenge') throw new Error('the stream did not start with a challenge');
    const hello =
      replay ?? helloOf(await captureReport(node.reporter), challenge.value.nonce, node.certificate);
    send({ $case: 'hello', value: hello });
    const answer = await Promise.race([
      stream.ended,
      new Promise((resolve) =>
        stream.call.once('data', ({ message }: CallHomeResponse) => resolve(message?.value)),
      ),
    ]);
    const frames = () =>
      stream.received.flatMap(({ message }) => (message?.$case === 'frame' ? message.value : []));
    return { ...stream, send, hello, answer, frames };
  };

  const provisioner = await site.forConsumer('provisioner');
  const openTunnel = (
    { identity, bootId }: { identity: string; bootId: string },
    credentials: ChannelCredentials = provisioner,
    address = app.addresses.consumers,
  ) => {
    const client = new NodeTunnelServiceClient(address, credentials, options);
    onTestFinished(() => client.close());
    const tunnel = record(client.openTunnel());
    tunnel.call.write({ message: { $case: 'target', value: { identity, bootId } } });
    const opened = Promise.race([
      tunnel.ended,
      new Promise((resolve) => tunnel.call.once('data', () => resolve('OPEN'))),
    ]);
    const text = () => tunnel.received.map(({ frame }: OpenTunnelResponse) => String(frame?.data)).join('');
    return { ...tunnel, opened, text };
  };
  return { site, app, token, boot, callHome, openTunnel };
}

function helloOf(report: Uint8Array, nonce: Buffer, certificate: TestCertificate): Hello {
  const message = Buffer.concat([Buffer.from('slipway/v1/call-home\n'), nonce, report]);
  return Hello.create({
    report: signed(Buffer.from(report), certificate),
    nonceSignature: sign('sha256', message, createPrivateKey(certificate.keyPem)),
  });
}

const data = (text: string | Buffer, tunnel = 1) =>
  ({ $case: 'frame', value: frameOf(FrameType.DATA, { tunnel, data: Buffer.from(text) }) }) as const;

test('only the provisioner role can open a tunnel, and only on the consumer listener', async () => {
  const { site, app, boot, callHome, openTunnel } = await startSite();
  const node = await boot('n1');
  const stream = await callHome(node);
  for (const role of ['viewer', 'operator']) {
    const { opened } = openTunnel(node, await site.forConsumer(role));
    expect(await opened).toMatchObject({ code: status.PERMISSION_DENIED, reason: 'ROLE_MISSING' });
  }
  expect(await openTunnel(node, site.forNodes).opened).toMatchObject({ code: status.UNAUTHENTICATED });
  expect(await openTunnel(node, site.forNodes, app.addresses.nodes).opened).toMatchObject({
    code: status.UNIMPLEMENTED,
  });

  const tunnel = openTunnel(node);
  expect(await tunnel.opened).toBe('OPEN');
  tunnel.call.write({ message: data('to the node') });
  await expect.poll(() => stream.frames().map((frame) => String(frame.data))).toEqual(['', 'to the node']);
});

test('a tunnel is opened by identity and boot, never by address', async () => {
  const { boot, callHome, openTunnel } = await startSite();
  const [node, other] = [await boot('n1'), await boot('n2')];
  await callHome(node);
  expect(await openTunnel({ ...node, bootId: other.bootId }).opened).toMatchObject({
    reason: 'NODE_REBOOTED',
  });
  expect(await openTunnel(other).opened).toMatchObject({ reason: 'NO_STREAM' });
  expect(await openTunnel({ identity: '127.0.0.1:22', bootId: '' }).opened).toMatchObject({
    code: status.INVALID_ARGUMENT,
  });
});

test('a replayed report cannot take over the route, on a stream or as a single report', async () => {
  const { boot, callHome, openTunnel } = await startSite();
  const node = await boot('n1');
  const genuine = await callHome(node);
  const tunnel = openTunnel(node);
  await tunnel.opened;

  const replayed = await callHome(node, { replay: genuine.hello });
  expect(replayed.answer).toMatchObject({ code: status.UNAUTHENTICATED, reason: 'SIGNATURE_INVALID' });
  await expect(node.reporter.send(genuine.hello.report?.report ?? Buffer.of())).rejects.toMatchObject({
    reason: 'ARGUMENT_INVALID',
  });
  expect((await callHome(await boot('direct', 7430))).answer).toMatchObject({ reason: 'ARGUMENT_INVALID' });

  genuine.send(data('still here'));
  await expect.poll(tunnel.text).toBe('still here');
});

test("another node can neither take a live node's stream nor write into its tunnel", async () => {
  const { site, app, boot, callHome, openTunnel } = await startSite();
  const watch = new Watch(discoveryClient(app, await site.forConsumer('viewer')));
  await watch.synced();
  const node = await boot('n1');
  const genuine = await callHome(node);
  const tunnel = openTunnel(node);
  await tunnel.opened;

  const impostor = await boot('n1');
  expect((await callHome(impostor)).answer).toMatchObject({ held: false });
  await watch.until((summaries) => summaries.includes('CONFLICT n1 127.0.0.1:0'));
  impostor.reporter.bootId = node.bootId;
  expect((await callHome(impostor)).answer).toMatchObject({ reason: 'CERTIFICATE_MISMATCH' });

  const neighbour = await callHome(await boot('n2'));
  neighbour.send({ $case: 'frame', value: frameOf(FrameType.OPEN, { tunnel: 1 }) });
  neighbour.send(data('from the neighbour'));
  neighbour.send({ $case: 'report', value: genuine.hello.report ?? expect.fail() });
  expect(await neighbour.ended).toMatchObject({ reason: 'ARGUMENT_INVALID' });

  genuine.send(data('from the node'));
  await expect.poll(tunnel.text).toBe('from the node');
});

test('ends a stream that does not answer heartbeats, and closes its tunnels', async () => {
  const { boot, callHome, openTunnel } = await startSite({ heartbeat_interval: '1s' });
  const node = await boot('n1');
  const stream = await callHome(node, { echo: false });
  const tunnel = openTunnel(node);
  expect(await stream.ended).toMatchObject({ code: status.UNAVAILABLE });
  await tunnel.ended;
});

test('limits the tunnels of a stream and the size of a frame', async () => {
  const { boot, callHome, openTunnel } = await startSite();
  const node = await boot('n1');
  const stream = await callHome(node);
  for (let count = 0; count < maxTunnelsPerStream; count++)
    expect(await openTunnel(node).opened).toBe('OPEN');
  expect(await openTunnel(node).opened).toMatchObject({ reason: 'TUNNELS_LIMIT' });
  stream.send(data(Buffer.alloc(maxFrameBytes + 1)));
  expect(await stream.ended).toMatchObject({ reason: 'ARGUMENT_INVALID' });
});

test('closes a tunnel instead of buffering for a node that ignores the window', async () => {
  const { boot, callHome, openTunnel } = await startSite();
  const node = await boot('n1');
  const stream = await callHome(node);
  const tunnel = openTunnel(node);
  await tunnel.opened;
  tunnel.call.pause();
  for (let count = 0; count < 256; count++) stream.send(data(Buffer.alloc(maxFrameBytes)));
  await expect.poll(() => stream.frames().at(-1)?.type).toBe(FrameType.CLOSE);
});

test.each([
  ['nodes', CallHomeServiceService.callHome.path],
  ['consumers', NodeTunnelServiceService.openTunnel.path],
] as const)('closes a stream to the %s listener that never sends or ends', async (listener, path) => {
  const clock = new FakeClock();
  const app = await startDiscovery({}, silentLogger(), { clock });
  const session = connect(`http://${app.addresses[listener]}`);
  onTestFinished(() => session.destroy());
  const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' });
  let code: number | undefined;
  const takeStatus = (headers: Record<string, unknown>) => (code = Number(headers['grpc-status']));
  stream.on('response', takeStatus).on('trailers', takeStatus).resume();
  await expect.poll(() => clock.advance(1000).then(() => code)).toBe(status.DEADLINE_EXCEEDED);
  await expect.poll(() => clock.advance(1000).then(() => stream.closed)).toBe(true);
});

test('a node loses its stream and its tunnel when its token is revoked, although it sends no report', async () => {
  const revoked = join(temporaryFolder(), 'revoked');
  writeFileSync(revoked, '');
  const { token, boot, callHome, openTunnel } = await startSite({ revoked_tokens: revoked });
  const node = await boot('n1');
  const stream = await callHome(node);
  const tunnel = openTunnel(node);
  await tunnel.opened;
  writeFileSync(revoked, `sha256:${hash('sha256', token.slice(0, token.lastIndexOf('.')))}\n`);
  await Promise.all([stream.ended, tunnel.ended]);
  expect((await callHome(node)).answer).toMatchObject({ reason: 'TOKEN_REVOKED' });
});

test('lists a node that found the pool full as waiting', async () => {
  const { site, app, boot, callHome } = await startSite({ max_streams: 1 });
  await callHome(await boot('n1'));
  expect((await callHome(await boot('n2'))).answer).toMatchObject({
    held: false,
    nextReportIn: { seconds: 1n },
  });
  const client = discoveryClient(app, await site.forConsumer('viewer'));
  const { nodes } = await callUnary(client.listNodes.bind(client), ListNodesRequest.create(), {
    timeoutMs: 60_000,
  });
  expect(nodes.map((node) => nodeRow(node, plainView).at(-2))).toEqual(['call-home', 'call-home, waiting']);
});

test('refuses a source address outside node_networks', async () => {
  const { boot, callHome } = await startSite({ node_networks: ['192.0.2.0/24'] });
  expect((await callHome(await boot('n1'))).answer).toMatchObject({ reason: 'ADDRESS_REFUSED' });
});

test('a node explains that a discovery without CallHomeService must be upgraded', async () => {
  const { address } = await startRegistry();
  const lines: string[] = [];
  const log = loggerTo(
    { write: (line: string) => void lines.push(line) },
    { service: 'mock-node', site: 'test', level: 'warn' },
  );
  await startMockNode({ flags: ['--call-home', '--discovery', address], log });
  await expect
    .poll(() => lines.join(''))
    .toContain(`${address} does not support call-home. Upgrade discovery`);
});
