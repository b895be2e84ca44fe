// Tests nodes with TLS: per-boot certificates, signed reports, proof binding, and verification of discovery.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { status } from '@grpc/grpc-js';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { loopbackHost } from '../../services/mock-node/swarm/names.ts';
import { pinMismatch } from '../../shared/grpc/client/node-credentials.ts';
import { anchoredServerCredentials } from '../../shared/grpc/server/server-credentials.ts';
import { type Logger, loggerTo } from '../../shared/telemetry/logger.ts';
import type { NewProvisioningToken } from '../../shared/trust/mint-provisioning-token.ts';
import { certificateSha256, verifyReport } from '../../shared/trust/report-envelope.ts';
import { recordingHttp2, statementsCall } from '../support/recording-http2.ts';
import { SiteKeys } from '../support/site-keys.ts';
import {
  configureRequest,
  NodeClient,
  newRun,
  pollOptions,
  startMockNode,
  startRegistry,
  type TestRegistry,
  temporaryFolder,
} from './mock-node-support.ts';
import { ofService, TestSite } from './tls-support.ts';

const tls = '--tls-mode=required';
const keys = new SiteKeys();
let site: TestSite;

beforeAll(async () => {
  site = await TestSite.create();
});

/** Starts a node registry with a discovery certificate from the given site. */
async function startDiscovery(issuer: TestSite = site): Promise<TestRegistry> {
  const { files } = await issuer.hold({ ...ofService('discovery'), ips: ['127.0.0.1'] });
  return await startRegistry(10_000, anchoredServerCredentials(files));
}

async function tokenFile(
  claims: Partial<NewProvisioningToken> = {},
): Promise<{ path: string; token: string }> {
  const token = await keys.token(Date.now() / 1000, claims);
  const path = join(temporaryFolder(), 'token.jwt');
  writeFileSync(path, token);
  return { path, token };
}

function caFile(issuer: TestSite = site): string {
  const path = join(temporaryFolder(), 'ca.pem');
  writeFileSync(path, issuer.ca.certificatePem);
  return path;
}

/** Returns a logger and a function that returns its output. */
function captureLog(): [log: Logger, logged: () => string] {
  const lines = new PassThrough();
  let logged = '';
  lines.on('data', (chunk) => {
    logged += chunk;
  });
  return [loggerTo(lines, { service: 'mock-node', site: 'default', level: 'info' }), () => logged];
}

function tlsClient(address: string, secret = ''): NodeClient {
  return new NodeClient(address, secret, { tls: true });
}

describe('a node', () => {
  test("uses its boot's certificate both to serve and to sign reports", async () => {
    const discovery = await startDiscovery();
    const { path, token } = await tokenFile({ caSha256: site.ca.sha256 });
    const app = await startMockNode({
      flags: [tls, '--jwt-file', path, '--discovery', discovery.address],
    });
    const node = tlsClient(`127.0.0.1:${app.port}`, 's3cret');
    expect(await node.identify()).toMatchObject({
      features: { jwt: true, ed25519: true, pki: true, upgrades: true },
    });
    const firstBoot = node.certificateSha256;
    const run = newRun();
    await node.callAs(run, 'Configure', configureRequest());
    await node.callAs(run, 'Restart');
    await expect.poll(() => discovery.reports.map(({ type }) => type), pollOptions).toHaveLength(3);

    // The previous boot's connection is closed, and its pinned certificate is no longer served.
    const failure = () =>
      node.identify().then(
        () => 'none',
        (error: Error) => error.message,
      );
    await expect.poll(failure, pollOptions).toContain(pinMismatch);
    const next = tlsClient(`127.0.0.1:${app.port}`, 's3cret');
    expect(await next.identify()).toMatchObject({ provisioning: false });
    expect(next.certificateSha256).not.toBe(firstBoot);
    const boots = [firstBoot, firstBoot, next.certificateSha256];
    for (const [index, { report, certificate, signature, authorization }] of discovery.sent.entries()) {
      expect(verifyReport({ report, certificate, signature }).certificateSha256).toBe(boots[index]);
      expect(authorization).toBe(`Bearer ${token}`);
    }
  });

  test('accepts only proofs for its own certificate, and logs the refusals', async () => {
    const { path } = await tokenFile();
    const [log, logged] = captureLog();
    const app = await startMockNode({ log, flags: [tls, '--jwt-file', path] });
    const node = tlsClient(`127.0.0.1:${app.port}`, 's3cret');
    const run = newRun();
    await node.callAs(run, 'GetInventory');
    // A man in the middle would present a different certificate.
    node.certificateSha256 = 'ab'.repeat(32);
    const relayed = await node.metadataFor(run);
    for (let times = 0; times < 3; times++) {
      await expect(node.call('GetInventory', {}, relayed)).rejects.toMatchObject({ reason: 'PROOF_INVALID' });
    }
    expect(logged().match(/1 call was refused with PROOF_INVALID/g)).toHaveLength(1);
    expect(logged()).not.toContain('s3cret');
  });

  test('closes the connections of a finished boot', async () => {
    const app = await startMockNode({ flags: [tls, '--down-time=60s'] });
    const node = tlsClient(`127.0.0.1:${app.port}`);
    const run = newRun();
    await node.callAs(run, 'Configure', configureRequest());
    await node.callAs(run, 'Restart');
    await expect.poll(() => app.swarm.counts.DOWN, pollOptions).toBe(1);
    await expect(node.identify()).rejects.toMatchObject({ code: status.UNAVAILABLE });
    await expect(tlsClient(`127.0.0.1:${app.port}`).identify()).rejects.toMatchObject({
      code: status.UNAVAILABLE,
    });
  });

  test('does not serve plaintext clients', async () => {
    const app = await startMockNode({ flags: [tls] });
    await expect(new NodeClient(`127.0.0.1:${app.port}`).identify()).rejects.toMatchObject({
      code: status.UNAVAILABLE,
    });
  });

  test('reloads its token at each boot', async () => {
    const discovery = await startDiscovery();
    const { path } = await tokenFile();
    const flags = [tls, '--jwt-file', path, '--ca', caFile(), '--discovery', discovery.address];
    const app = await startMockNode({ flags });
    const next = await tokenFile({ provisioningByDefault: true });
    writeFileSync(path, next.token);
    const node = tlsClient(`127.0.0.1:${app.port}`, 's3cret');
    const run = newRun();
    await node.callAs(run, 'Configure', configureRequest());
    await node.callAs(run, 'Restart');
    await expect.poll(() => discovery.sent.at(-1)?.authorization, pollOptions).toBe(`Bearer ${next.token}`);
    // The new token enables provisioning by default, so the node reports STARTUP.
    expect(discovery.reports.at(-1)).toMatchObject({ type: 'REPORT_TYPE_STARTUP' });
  });
});

describe('the token is not sent', () => {
  /** Starts a TLS server that poses as discovery, with a certificate from the given site. */
  async function startImpostor(issuer: TestSite, uri: string) {
    const { certificatePem, keyPem } = await issuer.issue({
      usages: ['serverAuth'],
      uris: [uri],
      ips: ['127.0.0.1'],
    });
    const { server, distinctCalls } = recordingHttp2({
      cert: certificatePem + issuer.ca.certificatePem,
      key: keyPem,
    });
    const seen = { connections: 0, distinctCalls };
    server.on('connection', () => {
      seen.connections++;
    });
    server.on('tlsClientError', () => {});
    const port = await new Promise<number>((resolve) => {
      server.listen(0, '127.0.0.1', () => {
        const address = server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : 0);
      });
    });
    onTestFinished(() => void server.close());
    return { address: `127.0.0.1:${port}`, seen };
  }

  test.each<[string, () => Promise<[TestSite, string, string[]]>]>([
    [
      'to a server from another CA, if the token identifies the CA',
      async () => {
        const { path } = await tokenFile({ caSha256: site.ca.sha256 });
        return [await TestSite.create(), 'slipway:role:discovery', ['--jwt-file', path]];
      },
    ],
    [
      'to a server from another CA, if --ca identifies the CA',
      async () => {
        const { path } = await tokenFile();
        return [await TestSite.create(), 'slipway:role:discovery', ['--jwt-file', path, '--ca', caFile()]];
      },
    ],
    [
      'to another service of the site',
      async () => {
        const { path } = await tokenFile({ caSha256: site.ca.sha256 });
        return [site, 'slipway:role:provisioner', ['--jwt-file', path]];
      },
    ],
  ])('%s', async (_what, given) => {
    const [issuer, uri, flags] = await given();
    const { address, seen } = await startImpostor(issuer, uri);
    await startMockNode({ flags: [tls, ...flags, '--discovery', address] });
    await expect.poll(() => seen.connections, pollOptions).toBeGreaterThan(2);
    await expect.poll(seen.distinctCalls, pollOptions).toEqual([statementsCall]);
  });

  test('if the node has no trust anchor, which it logs', async () => {
    const [log, logged] = captureLog();
    const discovery = await startDiscovery();
    const { path } = await tokenFile();
    const flags = [tls, '--nodes=3', '--jwt-file', path, '--discovery', discovery.address];
    await startMockNode({ log, flags });
    expect(logged().match(/nodes do not report/g)).toHaveLength(1);
    expect(discovery.reports).toEqual([]);
  });
});

describe('a swarm on loopback addresses', () => {
  const clientsOf = (port: number, count: number) =>
    Array.from({ length: count }, (_, index) => tlsClient(`${loopbackHost(index)}:${port}`));

  test('has a separate certificate for each node', async () => {
    const app = await startMockNode({ flags: [tls, '--nodes=3'] });
    const clients = clientsOf(app.port, 3);
    for (const client of clients) await client.identify();
    const before = clients.map(({ certificateSha256 }) => certificateSha256);
    expect(new Set(before).size).toBe(3);

    const [first, second] = clients;
    if (first === undefined || second === undefined) expect.fail('no clients');
    const run = newRun();
    await first.callAs(run, 'Configure', configureRequest());
    await first.callAs(run, 'Restart');
    await expect.poll(() => app.swarm.counts.CONFIGURED, pollOptions).toBe(1);
    const [renewed] = clientsOf(app.port, 1);
    expect(await renewed?.identify()).toMatchObject({ provisioning: false });
    expect(renewed?.certificateSha256).not.toBe(before[0]);
    expect(await second.identify()).toMatchObject({ provisioning: true });
    expect(second.certificateSha256).toBe(before[1]);
    // No node has this address.
    await expect(tlsClient(`127.0.0.1:${app.port}`).identify()).rejects.toMatchObject({
      code: status.UNAVAILABLE,
    });
  });

  test('can share one certificate and still verify proofs', async () => {
    const { path } = await tokenFile();
    const app = await startMockNode({ flags: [tls, '--nodes=2', '--share-certificate', '--jwt-file', path] });
    const clients = Array.from({ length: 2 }, (_, index) =>
      tlsClient(`${loopbackHost(index)}:${app.port}`, 's3cret'),
    );
    for (const client of clients) {
      const run = newRun();
      await client.callAs(run, 'Configure', configureRequest());
      await client.callAs(run, 'Restart');
    }
    await expect.poll(() => app.swarm.counts.CONFIGURED, pollOptions).toBe(2);
    for (const client of clients) expect(await client.identify()).toMatchObject({ provisioning: false });
    expect(new Set(clients.map(({ certificateSha256 }) => certificateSha256)).size).toBe(1);
  });

  test('shares one channel for its reports', async () => {
    const discovery = await startDiscovery();
    const { path } = await tokenFile({ caSha256: site.ca.sha256 });
    const flags = [tls, '--nodes=30', '--jwt-file', path, '--discovery', discovery.address];
    await startMockNode({ flags });
    await expect.poll(() => discovery.reports.length, pollOptions).toBe(30);
    expect(discovery.peers.size).toBe(1);
    const certificates = discovery.sent.map(({ certificate }) => certificateSha256(certificate));
    expect(new Set(certificates).size).toBe(30);
  });
});

test('nodes with separate ports have separate certificates', async () => {
  const discovery = await startDiscovery();
  const { path } = await tokenFile({ caSha256: site.ca.sha256 });
  const flags = [tls, '--nodes=3', '--addresses=ports', '--jwt-file', path];
  await startMockNode({ flags: [...flags, '--discovery', discovery.address] });
  await expect.poll(() => discovery.reports.length, pollOptions).toBe(3);
  for (const [index, { port, identity }] of discovery.reports.entries()) {
    const client = tlsClient(`127.0.0.1:${port}`);
    expect(await client.identify()).toMatchObject({ identity });
    expect(client.certificateSha256).toBe(
      certificateSha256(discovery.sent[index]?.certificate ?? Buffer.of()),
    );
  }
});
