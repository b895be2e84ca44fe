// Tests discovery over real TLS: report signatures and tokens, consumer roles, and impersonation of live nodes.

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../shared/async/clock.ts';
import {
  NodeDiscoveryServiceClient,
  NodeEventType,
} from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { newBootId } from '../../shared/model/identity.ts';
import { parseHostPort } from '../../shared/net/addresses.ts';
import { loggerTo, silentLogger } from '../../shared/telemetry/logger.ts';
import { readProvisioningToken } from '../../shared/trust/provisioning-token.ts';
import { makeAuthority } from '../support/certificates.ts';
import { testFolder } from '../support/fakes/fake-terminal.ts';
import { freePort } from '../support/free-ports.ts';
import { bootCertificate, Site, signed, TokenKey } from './discovery-site.ts';
import {
  captureReport,
  discoveryClient,
  type NodeCredentials,
  Reporter,
  registryClient,
  startAgent,
  startDiscovery,
  startRelay,
  Watch,
} from './discovery-support.ts';

/** Starts discovery with TLS and an open watch. Returns factories for nodes with signed reports. */
async function setUp(settings: Readonly<Record<string, unknown>> = {}) {
  const site = await Site.make();
  const app = await startDiscovery({ tls: site.tls, ...settings });
  const client = registryClient(app, site.forNodes);
  const consumer = discoveryClient(app, await site.forConsumer('operator'));
  const watch = new Watch(consumer);
  await watch.synced();
  const reporter = (identity: string, address: string, nodeCredentials: NodeCredentials = {}) => {
    const { host, port } = parseHostPort(address);
    return new Reporter(client, identity, port, host, nodeCredentials);
  };
  /** Starts an agent and sends its STARTUP report. */
  const node = async (identity: string, token?: string) => {
    const certificate = await bootCertificate();
    const bootId = newBootId();
    const agent = await startAgent(() => ({ identity, bootId }), '127.0.0.1:0', certificate);
    const reports = reporter(identity, agent.address, { certificate, token });
    reports.bootId = bootId;
    await reports.report('STARTUP');
    await watch.until((summaries) => summaries.includes(`STARTUP ${identity} ${agent.address}`));
    return { agent, reports, certificate };
  };
  return { site, app, client, consumer, watch, node, reporter };
}

describe('a report', () => {
  it('exposes the hash of its signing certificate in WatchNodes and ListNodes', async () => {
    const { consumer, watch, node } = await setUp();
    const { certificate } = await node('a.example');
    const hash = Buffer.from(certificate.sha256, 'hex');
    expect(watch.received.at(-1)?.message).toMatchObject({ value: { node: { certificateSha256: hash } } });
    const request = { pageSize: 0, pageToken: '', filter: undefined };
    const listed = await callUnary(consumer.listNodes.bind(consumer), request, { timeoutMs: 10_000 });
    expect(listed.nodes).toMatchObject([{ identity: 'a.example', certificateSha256: hash }]);
  });

  it('is rejected if its signature is missing or wrong', async () => {
    const { client, reporter } = await setUp();
    const refusal = { code: status.UNAUTHENTICATED, reason: 'SIGNATURE_INVALID' };
    await expect(reporter('a.example', '127.0.0.1:1').report('STARTUP')).rejects.toMatchObject(refusal);
    const certificate = await bootCertificate();
    const request = signed(Buffer.from('what it says'), certificate);
    const send = (over: Partial<typeof request>) =>
      callUnary(client.report.bind(client), { ...request, ...over }, { timeoutMs: 10_000 });
    await expect(send({ report: Buffer.from('something else') })).rejects.toMatchObject(refusal);
    const { certificate: other } = signed(request.report, await bootCertificate());
    await expect(send({ certificate: other })).rejects.toMatchObject(refusal);
    // The signature is valid, but the bytes are not a report.
    await expect(send({})).rejects.toMatchObject({ reason: 'ARGUMENT_INVALID' });
  });

  it('has its signature verified in insecure mode too', async () => {
    const app = await startDiscovery();
    const certificate = await bootCertificate();
    const reporter = new Reporter(registryClient(app), 'a.example', 1, '127.0.0.1', { certificate });
    await reporter.report('STARTUP');
    reporter.nodeCredentials = { certificate: { ...certificate, keyPem: (await bootCertificate()).keyPem } };
    await expect(reporter.report('ALIVE')).rejects.toMatchObject({ reason: 'SIGNATURE_INVALID' });
    reporter.nodeCredentials = {};
    await expect(reporter.report('ALIVE')).rejects.toMatchObject({ reason: 'CERTIFICATE_MISMATCH' });
  });
});

describe('the token of a report', () => {
  const refusal = { code: status.UNAUTHENTICATED, reason: 'TOKEN_INVALID' };

  it('must be unexpired and signed by the site key, which is reloaded within a second', async () => {
    const site = await Site.make();
    const key = new TokenKey(site.folder.path);
    let ahead = 0;
    const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + ahead };
    const settings = { tls: site.tls, jwt_verify_cert: key.file };
    const app = await startDiscovery(settings, silentLogger(), { clock });
    const certificate = await bootCertificate();
    const reporter = new Reporter(registryClient(app, site.forNodes), 'a.example', 1, '127.0.0.1');
    const report = (token: string | undefined) => {
      reporter.nodeCredentials = { certificate, token };
      return reporter.report('ALIVE');
    };
    const first = await key.token();
    await report(first);
    const expired = report(await key.token({ expiresAt: 1_750_000_000 }));
    await expect(expired).rejects.toMatchObject({
      ...refusal,
      message: expect.stringContaining('2025-06-15T15:06:40.000Z'),
    });
    await expect(report(undefined)).rejects.toMatchObject(refusal);
    await expect(report(`${first}x`)).rejects.toMatchObject(refusal);
    key.rotate('02');
    ahead += 1_000;
    await expect(report(first)).rejects.toMatchObject({
      ...refusal,
    });
    await report(await key.token());
  });

  it('loses its leases when it is revoked, although its holder still answers probes', async () => {
    const folder = testFolder();
    const key = new TokenKey(folder);
    const list = join(folder, 'revoked');
    writeFileSync(list, '');
    const { node, watch } = await setUp({
      jwt_verify_cert: key.file,
      revoked_tokens: list,
      report_interval: '1h',
    });
    const leaked = await key.token();
    const holder = await node('a.example', leaked);
    await node('b.example', await key.token());
    writeFileSync(list, `sha256:${readProvisioningToken(leaked).fingerprint}\n`);
    const expired = `EXPIRED a.example ${holder.agent.address}`;
    await watch.until((summaries) => summaries.includes(expired));
    const refusal = { code: status.UNAUTHENTICATED, reason: 'TOKEN_REVOKED' };
    await expect(holder.reports.report('ALIVE')).rejects.toMatchObject(refusal);
    await node('a.example', await key.token());
    await watch.until((summaries) => !summaries.some((each) => each.startsWith('EXPIRED b.example')));
  });

  it('loses its leases when its key is replaced', async () => {
    const key = new TokenKey(testFolder());
    const { node, watch } = await setUp({ jwt_verify_cert: key.file, report_interval: '1h' });
    const { reports, agent } = await node('a.example', await key.token());
    key.rotate('02');
    await expect
      .poll(() => reports.report('ALIVE').catch((error) => error.reason), { timeout: 60_000 })
      .toBe('TOKEN_INVALID');
    await watch.until((summaries) => summaries.includes(`EXPIRED a.example ${agent.address}`));
  });

  it('is accepted only for the identities that it lists', async () => {
    const key = new TokenKey(testFolder());
    const { node } = await setUp({ jwt_verify_cert: key.file });
    const token = await key.token({ identities: ['rack7-*'] });
    await node('rack7-a.example', token);
    const refusal = { code: status.PERMISSION_DENIED, reason: 'IDENTITY_NOT_ALLOWED' };
    await expect(node('rack8-a.example', token)).rejects.toMatchObject(refusal);
  });

  it('is required in insecure mode too', async () => {
    const site = await Site.make();
    const key = new TokenKey(site.folder.path);
    const app = await startDiscovery({ jwt_verify_cert: key.file });
    const reporter = new Reporter(registryClient(app), 'a.example', 1);
    await expect(reporter.report('STARTUP')).rejects.toMatchObject(refusal);
    reporter.nodeCredentials = { token: await key.token() };
    await reporter.report('STARTUP');
  });

  it('needs a valid jwt_verify_cert, or discovery fails to start', async () => {
    await expect(startDiscovery({ jwt_verify_cert: '/nowhere/key.pem' })).rejects.toThrow(
      /jwt_verify_cert: there is no file \/nowhere\/key\.pem/,
    );
    await expect(startDiscovery({ jwt_verify_cert: 'abc'.repeat(20) })).rejects.toThrow(/jwt_verify_cert: /);
  });

  it('is rejected with a hint if jwt_verify_cert holds the signing seed', async () => {
    const app = await startDiscovery({ jwt_verify_cert: '01'.repeat(32) });
    const key = new TokenKey((await Site.make()).folder.path);
    const reporter = new Reporter(registryClient(app), 'a.example', 1);
    reporter.nodeCredentials = { token: await key.token() };
    const message = expect.stringMatching(/jwt_verify_cert.*seed/);
    await expect(reporter.report('STARTUP')).rejects.toMatchObject({ ...refusal, message });
  });

  it('is never logged, and rejections produce one warning with the count, reason and source', async () => {
    const site = await Site.make();
    const key = new TokenKey(site.folder.path);
    const lines: string[] = [];
    let warned: () => void = () => {};
    const summary = new Promise<void>((resolve) => {
      warned = resolve;
    });
    const log = loggerTo(
      {
        write: (line) => {
          lines.push(line);
          if (line.includes('"level":"warn"') && line.includes('TOKEN_INVALID')) warned();
        },
      },
      { service: 'discovery', site: 'test', level: 'debug' },
    );
    const app = await startDiscovery({ jwt_verify_cert: key.file }, log);
    const client = registryClient(app);
    const token = await key.token({ expiresAt: 1_750_000_000 });
    await Promise.allSettled(
      Array.from({ length: 20 }, (_, index) =>
        new Reporter(client, `n${index}.example`, 1, '127.0.0.1', { token }).report('STARTUP'),
      ),
    );
    await summary;
    const warnings = lines.filter(
      (line) => line.includes('"level":"warn"') && line.includes('TOKEN_INVALID'),
    );
    expect(warnings.map((line) => JSON.parse(line))).toMatchObject([
      {
        reason: 'TOKEN_INVALID',
        reports: expect.any(Number),
        from: ['127.0.0.1'],
        msg: expect.stringContaining('expired'),
      },
    ]);
    expect(lines.join()).not.toContain(token);
  });
});

it('hundreds of stalled handshakes from one source do not block other nodes', async () => {
  const { app, node } = await setUp();
  const { host, port } = parseHostPort(app.addresses.nodes);
  const idle = Array.from({ length: 300 }, () => connect({ host, port, localAddress: '127.0.0.2' }));
  onTestFinished(() => {
    for (const socket of idle) socket.destroy();
  });
  for (const socket of idle) socket.on('error', () => {});
  await Promise.all(idle.map((socket) => once(socket, 'connect')));
  await node('a.example');
});

describe('a consumer', () => {
  const request = { pageSize: 0, pageToken: '', filter: undefined };

  it('may call only the RPCs that its role allows', async () => {
    const { site, app } = await setUp();
    const may = async (role: string) => {
      const client = discoveryClient(app, await site.forConsumer(role));
      const outcome = (call: Promise<unknown>) =>
        call.then(
          () => 'OK',
          (error) => error.code,
        );
      const watch = new Watch(client);
      return [
        await Promise.race([watch.synced().then(() => 'OK'), watch.ended.then((error) => error?.code)]),
        await outcome(callUnary(client.listNodes.bind(client), request, { timeoutMs: 10_000 })),
        await outcome(callUnary(client.discover.bind(client), {}, { timeoutMs: 10_000 })),
      ];
    };
    const denied = status.PERMISSION_DENIED;
    expect(await may('viewer')).toEqual(['OK', 'OK', denied]);
    expect(await may('operator')).toEqual(['OK', 'OK', 'OK']);
    expect(await may('provisioner')).toEqual(['OK', denied, 'OK']);
    expect(await may('discovery')).toEqual([denied, denied, denied]);
  });

  it('is rejected if its certificate is missing or from another CA', async () => {
    const { site, app } = await setUp();
    const foreign = await site.forConsumer('operator', {
      issuer: await makeAuthority({ name: 'another CA' }),
    });
    for (const channel of [foreign, site.forNodes]) {
      const client = discoveryClient(app, channel);
      const refusal = { code: status.UNAUTHENTICATED };
      const list = callUnary(client.listNodes.bind(client), request, { timeoutMs: 10_000 });
      await expect(list).rejects.toMatchObject(refusal);
      expect(await new Watch(client).ended).toMatchObject(refusal);
    }
  });

  it('keeps its watch when the certificate of discovery is renewed', async () => {
    const { site, watch, node } = await setUp();
    await site.renew();
    await node('a.example');
    expect(watch.summaries).toHaveLength(2);
  });
});

it('calls fail if only one side uses TLS', async () => {
  const { app } = await setUp();
  const plain = new Reporter(registryClient(app), 'a.example', 1);
  await expect(plain.report('STARTUP')).rejects.toMatchObject({ code: status.UNAVAILABLE });
  const site = await Site.make();
  const without = await startDiscovery();
  const client = new NodeDiscoveryServiceClient(
    without.addresses.consumers,
    await site.forConsumer('operator'),
    serviceChannelOptions,
  );
  onTestFinished(() => client.close());
  await expect(callUnary(client.discover.bind(client), {}, { timeoutMs: 10_000 })).rejects.toMatchObject({
    code: status.UNAVAILABLE,
  });
});

describe('an impostor with a valid token and the identity of a live node', () => {
  async function fleet() {
    const keys = await Site.make();
    const key = new TokenKey(keys.folder.path);
    const set = await setUp({ jwt_verify_cert: key.file });
    const token = await key.token();
    const victim = await set.node('a.example', token);
    return { ...set, token, victim, intruderAt: `127.0.0.2:${await freePort()}` };
  }

  /** Returns the CONFLICT events that the watch received. */
  const conflictOf = (watch: Watch) =>
    watch.received.flatMap(({ message }) =>
      message?.$case === 'event' && message.value.type === NodeEventType.CONFLICT ? [message.value] : [],
    );

  it('only causes a conflict event if it uses its own boot ID', async () => {
    const { watch, token, victim, reporter, intruderAt } = await fleet();
    const certificate = await bootCertificate();
    const intruder = reporter('a.example', intruderAt, { certificate, token });
    const sequence = 2n ** 64n - 1n;
    await intruder.report('STARTUP', { sequence });
    await watch.until((summaries) => summaries.some((event) => event.startsWith('CONFLICT')));
    expect(conflictOf(watch)).toMatchObject([
      {
        node: {
          address: victim.agent.address,
          certificateSha256: Buffer.from(victim.certificate.sha256, 'hex'),
        },
        newcomer: { address: intruderAt, certificateSha256: Buffer.from(certificate.sha256, 'hex') },
      },
    ]);
    for (const type of ['PROVISIONED', 'UPGRADED', 'SHUTDOWN'] as const) {
      await reporter('a.example', intruderAt, { certificate: await bootCertificate(), token }).report(type);
    }
    await victim.reports.report('ALIVE');
    await victim.reports.report('SHUTDOWN');
    const left = `SHUTDOWN a.example ${victim.agent.address}`;
    const summaries = await watch.until((events) => events.includes(left));
    expect(summaries.filter((event) => !event.startsWith('CONFLICT'))).toEqual([
      'SYNCED',
      `STARTUP a.example ${victim.agent.address}`,
      left,
    ]);
  });

  it('is rejected and causes a conflict event if it copies the boot ID', async () => {
    const { watch, token, victim, reporter, intruderAt } = await fleet();
    const intruder = reporter('a.example', intruderAt, { certificate: await bootCertificate(), token });
    intruder.bootId = victim.reports.bootId;
    for (const type of ['ALIVE', 'SHUTDOWN', 'PROVISIONED'] as const) {
      await expect(intruder.report(type, { sequence: 2n ** 64n - 1n })).rejects.toMatchObject({
        code: status.PERMISSION_DENIED,
        reason: 'CERTIFICATE_MISMATCH',
      });
    }
    await watch.until((summaries) => summaries.includes(`CONFLICT a.example ${victim.agent.address}`));
    expect(conflictOf(watch)[0]).toMatchObject({ newcomer: { address: intruderAt } });
    await victim.reports.report('ALIVE');
  });

  it('cannot move the lease by replaying signed reports from another address', async () => {
    const { site, app, watch, node } = await setUp({ trust_advertised_host: false });
    const { agent, reports } = await node('a.example');
    const taken = await captureReport(reports);
    const reply = await reports.send(taken);
    const undelivered = await captureReport(reports, 'SHUTDOWN');
    const nodes = await startRelay(app.addresses.nodes, '127.0.0.2');
    const elsewhere = registryClient({ ...app, addresses: { ...app.addresses, nodes } }, site.forNodes);
    const replay = (report: Uint8Array) => {
      const request = signed(Buffer.from(report), reports.nodeCredentials.certificate);
      return callUnary(elsewhere.report.bind(elsewhere), request, { timeoutMs: 10_000 });
    };
    expect(await replay(taken)).toEqual(reply);
    await replay(undelivered);
    await watch.until((summaries) => summaries.includes(`CONFLICT a.example ${agent.address}`));
    expect(conflictOf(watch)[0]?.newcomer?.address).toBe(`127.0.0.2:${reports.port}`);
    await reports.report('ALIVE');
    expect(watch.summaries).toHaveLength(3);
  });

  it('cannot keep the lease alive by answering probes with the boot ID but another certificate', {
    tags: 'extended',
  }, async () => {
    const { watch, token, victim, node, reporter } = await fleet();
    // The node stops, and another agent at its address returns the same identity and boot ID.
    await victim.agent.stop(0);
    const { bootId } = victim.reports;
    await startAgent(
      () => ({ identity: 'a.example', bootId }),
      victim.agent.address,
      await bootCertificate(),
    );
    const next = reporter('a.example', `127.0.0.1:${await freePort()}`, {
      certificate: await bootCertificate(),
      token,
    });
    await next.report('STARTUP');
    await watch.until((summaries) => summaries.includes(`STARTUP a.example 127.0.0.1:${next.port}`));
    await node('b.example', token);
    expect(conflictOf(watch)).toEqual([]);
  });
});

it('discovery in insecure mode still probes a node over TLS if the node has a certificate', async () => {
  const app = await startDiscovery();
  const client = registryClient(app);
  const watch = new Watch(discoveryClient(app));
  const certificate = await bootCertificate();
  const bootId = newBootId();
  const agent = await startAgent(() => ({ identity: 'a.example', bootId }), '127.0.0.1:0', certificate);
  const { port } = parseHostPort(agent.address);
  const node = new Reporter(client, 'a.example', port, '127.0.0.1', { certificate });
  node.bootId = bootId;
  await node.report('STARTUP');
  await new Reporter(client, 'a.example', 1, '127.0.0.2').report('STARTUP');
  await watch.until((summaries) => summaries.includes(`CONFLICT a.example ${agent.address}`));
});

describe('a static target', () => {
  it('is probed over TLS and pinned to the certificate that it presents', async () => {
    const certificate = await bootCertificate();
    const bootId = newBootId();
    const agent = await startAgent(() => ({ identity: 'b.example', bootId }), '127.0.0.1:0', certificate);
    const plain = await startAgent(() => ({ identity: 'c.example', bootId: newBootId() }));
    const { watch, reporter } = await setUp({ targets: [agent.address, plain.address] });
    const sighted = `SIGHTED b.example ${agent.address}`;
    await watch.until((summaries) => summaries.includes(sighted));
    const message = watch.received.find((each) => each.message?.$case === 'event')?.message;
    expect(message).toMatchObject({
      value: { node: { certificateSha256: Buffer.from(certificate.sha256, 'hex') } },
    });
    const intruder = reporter('b.example', '127.0.0.2:1', { certificate: await bootCertificate() });
    intruder.bootId = bootId;
    await expect(intruder.report('ALIVE')).rejects.toMatchObject({ reason: 'CERTIFICATE_MISMATCH' });
    await watch.until((summaries) => summaries.includes(`CONFLICT b.example ${agent.address}`));
    expect(watch.summaries.some((event) => event.includes('c.example'))).toBe(false);
  });
});
