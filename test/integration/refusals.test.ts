// Tests that refused nodes are counted, logged and shown by the CLI, with real services.

import { X509Certificate } from 'node:crypto';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { credentials } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { DiscoveryApp } from '../../services/discovery/app.ts';
import { RefusalServiceClient } from '../../shared/gen/slipway/discovery/v1/refusals.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { registryCredentials } from '../../shared/grpc/client/service-credentials.ts';
import { parseHostPort } from '../../shared/net/addresses.ts';
import { loggerTo } from '../../shared/telemetry/logger.ts';
import { certificateSha256 } from '../../shared/trust/report-envelope.ts';
import { makeAuthority } from '../support/certificates.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { freePort } from '../support/free-ports.ts';
import { bootCertificate, Site, TokenKey } from './discovery-site.ts';
import { Reporter, registryClient, startDiscovery } from './discovery-support.ts';
import { Site as ProvisionerSite } from './provisioner-support.ts';

const patience = { timeout: 60_000, interval: 100 };

/** Returns a function that lists discovery's refusals. */
function refusalsOf(app: DiscoveryApp, channel = credentials.createInsecure()) {
  const client = new RefusalServiceClient(app.addresses.consumers, channel, serviceChannelOptions);
  onTestFinished(() => client.close());
  return async (identity = '', limit = 0) =>
    (await callUnary(client.listRefusals.bind(client), { identity, limit }, { timeoutMs: 60_000 })).refusals;
}

/** Sends bytes to the node port, and resolves when the connection has closed. */
function send(app: DiscoveryApp, bytes: string): Promise<unknown> {
  const socket = connect(parseHostPort(app.addresses.nodes)).on('error', () => {});
  return new Promise((resolve) => socket.end(bytes, 'latin1').resume().once('close', resolve));
}

async function startWithTls() {
  const site = await Site.make();
  const lines: { event: string; reason?: string }[] = [];
  const write = (line: string) => lines.push(JSON.parse(line));
  const log = loggerTo({ write }, { service: 'discovery', site: 'lab', level: 'warn' });
  const app = await startDiscovery({ tls: site.tls }, log);
  return { site, app, lines, list: refusalsOf(app, await site.forConsumer('viewer')) };
}

describe('discovery', () => {
  it.each([
    ['PROXY TCP4 192.0.2.1 192.0.2.2 1000 7410\r\n', 'PROXY_HEADER'],
    ['\r\n\r\n\0\r\nQUIT\n\x20\0\0\0', 'PROXY_HEADER'],
    ['PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'PROTOCOL_MISMATCH'],
    ['GET / HTTP/1.1\r\n\r\n', 'PROTOCOL_MISMATCH'],
  ])('lists and logs a connection that starts with %j as %s', async (bytes, reason) => {
    const { app, lines, list } = await startWithTls();
    await send(app, bytes);
    expect(await list()).toMatchObject([{ reason, source: '127.0.0.1', identity: '', count: 1n }]);
    await vi.waitFor(() => expect(lines).toContainEqual(expect.objectContaining({ reason })), patience);
  });

  it('names the TLS error of a peer that lacks TLS 1.3', async () => {
    const { app, list } = await startWithTls();
    connectTls({ ...parseHostPort(app.addresses.nodes), maxVersion: 'TLSv1.2' }).on('error', () => {});
    const expected = { reason: 'HANDSHAKE_FAILED', message: expect.stringContaining('unsupported protocol') };
    await vi.waitFor(async () => expect(await list()).toMatchObject([expected]), patience);
  });

  it('lists a node that rejects its certificate, but not a CA fetch or a TCP health check', async () => {
    const { site, app, list } = await startWithTls();
    const node = { certificate: await bootCertificate() };
    const caSha256 = certificateSha256(new X509Certificate(site.authority.certificatePem).raw);
    const pinning = registryClient(app, registryCredentials({ kind: 'HASH', caSha256 }));
    await new Reporter(pinning, 'good.example.net', 7411, '127.0.0.1', node).report('STARTUP');
    pinning.close();
    await send(app, '');
    const caPem = (await makeAuthority({ name: 'another CA' })).certificatePem;
    const stranger = registryClient(app, registryCredentials({ kind: 'CA', caPem }));
    await expect(new Reporter(stranger, 'bad.example.net', 7411).report('STARTUP')).rejects.toThrow();
    stranger.close();
    await vi.waitFor(async () => expect(await list()).not.toEqual([]), patience);
    expect(await list()).toMatchObject([{ reason: 'HANDSHAKE_FAILED', count: 1n }]);
  });

  it('lists a TLS node on a plaintext port', async () => {
    const app = await startDiscovery();
    const list = refusalsOf(app);
    connectTls(parseHostPort(app.addresses.nodes)).on('error', () => {});
    await vi.waitFor(
      async () => expect(await list()).toMatchObject([{ reason: 'PROTOCOL_MISMATCH' }]),
      patience,
    );
  });

  it('lists a node with an invalid token under the identity that it claims', async () => {
    const app = await startDiscovery({ jwt_verify_cert: new TokenKey(new ProvisionerSite().folder).file });
    const list = refusalsOf(app);
    const node = new Reporter(registryClient(app), 'n1.example.net', 7411);
    for (const type of ['STARTUP', 'ALIVE'] as const) await expect(node.report(type)).rejects.toThrow();
    expect(await list('n1.example.net')).toMatchObject([{ reason: 'TOKEN_INVALID', count: 2n }]);
    expect(await list('n2.example.net')).toEqual([]);
    await expect(list('not a name')).rejects.toMatchObject({ reason: 'ARGUMENT_INVALID' });
    await expect(list('', -1)).rejects.toMatchObject({ reason: 'ARGUMENT_INVALID' });
  });

  it('lists a static target outside node_networks', async () => {
    const target = `127.0.0.1:${await freePort()}`;
    const list = refusalsOf(await startDiscovery({ node_networks: [], targets: [target], interval: '1s' }));
    const expected = { reason: 'ADDRESS_REFUSED', source: target };
    await vi.waitFor(async () => expect(await list()).toMatchObject([expected]), patience);
  });
});

describe('the CLI', () => {
  async function startSite(
    discoverySettings: Record<string, unknown>,
    settings: Record<string, unknown> = {},
  ) {
    const discovery = await startDiscovery(discoverySettings);
    const site = new ProvisionerSite();
    const provisioner = await site.start([discovery.addresses.consumers], settings);
    await site.line(({ event }) => event === 'discovery_connected');
    const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: provisioner.addresses.api ?? '' };
    const node = new Reporter(registryClient(discovery), 'n1.example.net', await freePort());
    return { discovery, site, node, run: (...argv: string[]) => slipway(argv, { env }) };
  }

  it("shows a node outside discovery's node_networks, with only the provisioner's address", async () => {
    const { discovery, node, run } = await startSite({ node_networks: [] });
    expect((await run('status')).out).not.toContain('refused');
    await expect(node.report('STARTUP')).rejects.toThrow();
    expect((await run('status')).out).toMatch(/^refused +1 node: ADDRESS_REFUSED/m);
    expect(JSON.parse((await run('status', '--json')).out).refusals.reasons).toMatchObject([{ nodes: 1 }]);
    const row = /^n1\.example\.net +127\.0\.0\.1 +ADDRESS_REFUSED +1 /m;
    expect((await run('nodes', '--refused')).out).toMatch(row);
    expect((await run('nodes', '--refused', '--discovery', discovery.addresses.consumers)).out).toMatch(row);
    expect((await run('why', 'n1.example.net')).err).toMatch(/refused it .*ADDRESS_REFUSED.*node_networks/);
  });

  it("shows a node outside the provisioner's node_networks", async () => {
    const { site, node, run } = await startSite({}, { node_networks: [] });
    await node.report('STARTUP');
    await site.line(({ event }) => event === 'run_finished');
    expect(JSON.parse((await run('nodes', '--refused', '--json')).out).refusals).toMatchObject([
      { identity: 'n1.example.net', reason: 'ADDRESS_REFUSED', refusedBy: 'provisioner' },
    ]);
    expect((await run('status')).out).toMatch(/^refused +1 node: ADDRESS_REFUSED/m);
    expect((await run('why', 'n1.example.net', '--verbose')).out).toContain('Refused by provisioner');
  });

  it('names trust_advertised_host for an unreachable node', async () => {
    const { site, node, run } = await startSite({ trust_advertised_host: false });
    await node.report('STARTUP');
    await site.line(({ event }) => event === 'run_finished');
    expect((await run('why', 'n1.example.net')).out).toContain('trust_advertised_host');
  });

  it('says that the list is incomplete while discovery is down', async () => {
    const { discovery, run } = await startSite({});
    await discovery.stop();
    expect(await run('nodes', '--refused')).toMatchObject({
      code: 0,
      err: expect.stringContaining(`not included: discovery ${discovery.addresses.consumers}`),
    });
    expect((await run('status')).code).toBe(0);
  });
});
