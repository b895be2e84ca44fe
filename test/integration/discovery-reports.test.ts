// Tests node reports over gRPC: rejections, lease ownership, limits and static targets.

import { once } from 'node:events';
import { connect } from 'node:net';
import { status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { NodeReport } from '../../shared/gen/slipway/discovery/v1/registry.ts';
import { parseHostPort } from '../../shared/net/addresses.ts';
import { freePort } from '../support/free-ports.ts';
import {
  captureReport,
  discoveryClient,
  Reporter,
  registryClient,
  startAgent,
  startBlackHole,
  startDiscovery,
  Watch,
} from './discovery-support.ts';

describe('a rejected report', () => {
  it('names the invalid fields', async () => {
    const node = new Reporter(registryClient(await startDiscovery()), 'a.example', 7430);
    await expect(node.report('STARTUP', { identity: '-bad-', port: 0 })).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
      reason: 'ARGUMENT_INVALID',
      violations: [{ field: 'identity' }, { field: 'port' }],
    });
    await expect(node.send(Buffer.from('junk'))).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
      violations: [{ field: 'report' }],
    });
    await expect(node.send(Buffer.alloc(1_000_000))).rejects.toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
    });
    await expect(node.report('STARTUP')).resolves.toBeDefined();
  });

  it('carries a retry delay if rate limited, but PROVISIONED reports are exempt', async () => {
    const client = registryClient(await startDiscovery({ max_reports_per_second: 1 }));
    await new Reporter(client, 'a.example', 1).report('STARTUP');
    const late = new Reporter(client, 'b.example', 2);
    await expect(late.report('STARTUP')).rejects.toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
      reason: 'RATE_LIMITED',
      retryAfterMs: expect.any(Number),
    });
    await expect(new Reporter(client, 'c.example', 3).report('PROVISIONED')).resolves.toBeDefined();
  });

  it('names an address that is outside node_networks', async () => {
    const client = registryClient(await startDiscovery({ node_networks: ['10.0.0.0/8'] }));
    const node = new Reporter(client, 'a.example', 1, '');
    await expect(node.report('STARTUP')).rejects.toMatchObject({
      code: status.FAILED_PRECONDITION,
      reason: 'ADDRESS_REFUSED',
      message: expect.stringContaining('127.0.0.1'),
    });
  });

  it('has a reason code for a stale or reused sequence number', async () => {
    const node = new Reporter(registryClient(await startDiscovery()), 'a.example', 1);
    await node.report('STARTUP', { sequence: 5n });
    const stale = { code: status.FAILED_PRECONDITION, reason: 'SEQUENCE_STALE' };
    await expect(node.report('ALIVE', { sequence: 4n })).rejects.toMatchObject(stale);
    const reused = { code: status.FAILED_PRECONDITION, reason: 'SEQUENCE_REUSED' };
    await expect(node.report('ALIVE', { sequence: 5n })).rejects.toMatchObject(reused);
  });

  it('has a reason code for each per-source limit', async () => {
    const settings = { max_reports_per_source: 3, max_nodes_per_source: 2 };
    const client = registryClient(await startDiscovery(settings));
    await new Reporter(client, 'a.example', 1).report('STARTUP');
    await new Reporter(client, 'b.example', 2).report('STARTUP');
    const third = new Reporter(client, 'c.example', 3);
    await expect(third.report('STARTUP')).rejects.toMatchObject({ reason: 'SOURCE_NODES_LIMIT' });
    await expect(third.send(Buffer.from('junk'))).rejects.toMatchObject({ reason: 'SOURCE_RATE_LIMITED' });
  });
});

it('hundreds of idle connections from one source do not block other nodes', async () => {
  const app = await startDiscovery();
  const { host, port } = parseHostPort(app.addresses.nodes);
  const idle = Array.from({ length: 600 }, () => connect({ host, port, localAddress: '127.0.0.2' }));
  onTestFinished(() => {
    for (const socket of idle) socket.destroy();
  });
  for (const socket of idle) socket.on('error', () => {});
  await Promise.all(idle.map((socket) => once(socket, 'connect')));
  const node = new Reporter(registryClient(app), 'a.example', 1);
  await expect(node.report('STARTUP')).resolves.toBeDefined();
});

it('a repeated report gets the same reply and emits one event', async () => {
  const app = await startDiscovery();
  const node = new Reporter(registryClient(app), 'a.example', 1);
  const watch = new Watch(discoveryClient(app));
  await watch.synced();
  const bytes = NodeReport.encode(NodeReport.decode(Buffer.from(await captureReport(node)))).finish();
  const replies = [await node.send(bytes), await node.send(bytes), await node.send(bytes)];
  expect(replies[1]).toEqual(replies[0]);
  expect(replies[2]).toEqual(replies[0]);
  await node.report('SHUTDOWN', { sequence: 9n });
  expect(await watch.until((summaries) => summaries.length >= 3)).toEqual([
    'SYNCED',
    'STARTUP a.example 127.0.0.1:1',
    'SHUTDOWN a.example 127.0.0.1:1',
  ]);
});

describe('a second boot with the same identity', () => {
  it('is a conflict while the first boot responds, and takes the lease once it stops', async () => {
    const app = await startDiscovery();
    const client = registryClient(app);
    const watch = new Watch(discoveryClient(app));
    let incumbent: Reporter | undefined;
    const agent = await startAgent(() => ({
      identity: 'a.example',
      bootId: incumbent?.bootId ?? '',
    }));
    incumbent = new Reporter(client, 'a.example', parseHostPort(agent.address).port);
    await incumbent.report('STARTUP');
    const newcomer = new Reporter(client, 'a.example', 7431, '127.0.0.2');
    await expect(newcomer.report('STARTUP')).resolves.toBeDefined();
    await watch.until((summaries) => summaries.includes(`CONFLICT a.example ${agent.address}`));
    const conflict = watch.received.at(-1)?.message;
    expect(conflict).toMatchObject({
      value: { node: { bootId: incumbent.bootId }, newcomer: { address: '127.0.0.2:7431' } },
    });
    await agent.stop(0);
    await newcomer.report('ALIVE');
    await watch.until((summaries) => summaries.includes('SIGHTED a.example 127.0.0.2:7431'));
  });

  it('takes the lease after the probe times out', async () => {
    const app = await startDiscovery({ probe_timeout: '100ms' });
    const client = registryClient(app);
    const watch = new Watch(discoveryClient(app));
    await new Reporter(client, 'a.example', await startBlackHole()).report('STARTUP');
    await new Reporter(client, 'a.example', 7431).report('STARTUP');
    await watch.until((summaries) => summaries.includes('STARTUP a.example 127.0.0.1:7431'));
  });

  it('gets its answer while the probe is still waiting', async () => {
    const app = await startDiscovery({ probe_timeout: '1m' });
    const client = registryClient(app);
    let isProbed = false;
    const hole = await startBlackHole(() => (isProbed = true));
    await new Reporter(client, 'a.example', hole).report('STARTUP');
    await new Reporter(client, 'a.example', 7431).report('STARTUP');
    await expect.poll(() => isProbed).toBe(true);
    const watch = new Watch(discoveryClient(app));
    await watch.until((summaries) => summaries.includes('SYNCED'));
    expect(watch.summaries).toEqual([`SIGHTED a.example 127.0.0.1:${hole}`, 'SYNCED']);
  });

  it('takes the lease without a conflict if it responds at the same address', async () => {
    const app = await startDiscovery();
    const client = registryClient(app);
    const watch = new Watch(discoveryClient(app));
    const next = new Reporter(client, 'a.example', 0);
    const agent = await startAgent(() => ({ identity: 'a.example', bootId: next.bootId }));
    const { port } = parseHostPort(agent.address);
    await new Reporter(client, 'a.example', port).report('STARTUP');
    await next.report('PROVISIONED', { port });
    await watch.until((summaries) => summaries.includes(`PROVISIONED a.example ${agent.address}`));
    expect(watch.summaries.some((event) => event.startsWith('CONFLICT'))).toBe(false);
  });
});

describe('a static target', () => {
  it('is sighted without a report, and again after a reboot', async () => {
    let bootId = '0b2b8a3e-8f43-4d2c-9a76-5f6f3c1d2e01';
    const agent = await startAgent(() => ({ identity: 'b.example', bootId }));
    const closedPort = await freePort();
    const app = await startDiscovery({ targets: [agent.address, `127.0.0.1:${closedPort}`] });
    const client = discoveryClient(app);
    const watch = new Watch(client);
    await watch.until((summaries) => summaries.includes(`SIGHTED b.example ${agent.address}`));
    bootId = '0b2b8a3e-8f43-4d2c-9a76-5f6f3c1d2e02';
    await new Promise<void>((resolve, reject) => {
      client.discover({}, (error, response) => {
        if (error === null && response.probed === 2) resolve();
        else reject(error ?? new Error(`probed ${response.probed}`));
      });
    });
    await watch.until(() =>
      watch.received.some(
        ({ message }) => message?.$case === 'event' && message.value.node?.bootId === bootId,
      ),
    );
  });

  it('has its version sanitised and truncated', async () => {
    const bootId = '0b2b8a3e-8f43-4d2c-9a76-5f6f3c1d2e01';
    const version = `1\u001b[2J${'9'.repeat(500)}`;
    const agent = await startAgent(() => ({ identity: 'b.example', bootId, version }));
    const app = await startDiscovery({ targets: [agent.address] });
    const watch = new Watch(discoveryClient(app));
    await watch.until((summaries) => summaries.includes(`SIGHTED b.example ${agent.address}`));
    const message = watch.received.find((each) => each.message?.$case === 'event')?.message;
    expect(message).toMatchObject({ value: { node: { version: `1?[2J${'9'.repeat(123)}` } } });
  });

  it('is probed with many others without a MaxListenersExceededWarning', async () => {
    const warnings: string[] = [];
    const onWarning = (warning: Error) => warnings.push(warning.name);
    process.on('warning', onWarning);
    onTestFinished(() => void process.off('warning', onWarning));
    const connections: Promise<void>[] = [];
    const targets: string[] = [];
    for (let index = 0; index < 12; index++) {
      let connected = () => {};
      connections.push(new Promise((resolve) => (connected = resolve)));
      targets.push(`127.0.0.1:${await startBlackHole(connected)}`);
    }
    await startDiscovery({ targets });
    await Promise.all(connections);
    expect(warnings).not.toContain('MaxListenersExceededWarning');
  });
});
