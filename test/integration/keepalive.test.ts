// Tests that heartbeats are the only traffic on a node's idle stream, and that the kernel watches the other connections.

import { execFileSync } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { type ChannelCredentials, Client } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { nodeChannelOptions } from '../../shared/grpc/client/channel.ts';
import { framed, healthWatch, rawCall, rawSession } from '../support/raw-http2.ts';
import { Site } from './discovery-site.ts';
import { startDiscovery } from './discovery-support.ts';

/** Returns the seconds until the kernel probes the connection whose `end` has that address, or undefined if it never does. */
function secondsToProbe(end: 'src' | 'dst', address: string): number | undefined {
  const sockets = execFileSync('ss', ['-Htno', 'state', 'established', end, address], { encoding: 'utf8' });
  const timer = /keepalive,(?:(\d+)min)?(?:(\d+)(?:sec|\.))?/.exec(sockets);
  return timer === null ? undefined : Number(timer[1] ?? 0) * 60 + Number(timer[2] ?? 0);
}

async function connect(address: string, credentials: ChannelCredentials): Promise<void> {
  const client = new Client(address, credentials, nodeChannelOptions);
  onTestFinished(() => client.close());
  expect(await new Promise((resolve) => client.waitForReady(Date.now() + 30_000, resolve))).toBeUndefined();
}

test("TCP keepalive starts later than a heartbeat at both ends of a node's connection, and soon on a service's", async () => {
  const site = await Site.make();
  const { addresses } = await startDiscovery({ tls: site.tls, heartbeat_interval: '45s' });
  await connect(addresses.nodes, site.forNodes);
  for (const end of ['src', 'dst'] as const)
    await expect.poll(() => secondsToProbe(end, addresses.nodes)).toBeGreaterThan(45);
  await connect(addresses.consumers, await site.forConsumer('viewer'));
  await expect.poll(() => secondsToProbe('dst', addresses.consumers)).toBeLessThanOrEqual(10);
});

test('discovery pings a connection of a service, but none of a node', { tags: 'extended' }, async () => {
  const { addresses } = await startDiscovery({});
  const pingsOf = (address: string) => {
    const session = rawSession(address);
    rawCall(session, healthWatch).stream.end(framed(Buffer.alloc(0)));
    const onPing = vi.fn();
    session.on('ping', onPing);
    return onPing;
  };
  const ofNode = pingsOf(addresses.nodes);
  await delay(1_000);
  const ofService = pingsOf(addresses.consumers);
  await expect.poll(() => ofService.mock.calls.length).toBeGreaterThan(0);
  expect(ofNode).not.toHaveBeenCalled();
});
