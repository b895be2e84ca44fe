// Floods each listener without a certificate while the programs run under a heap cap, and checks that they stay
// small and keep working.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { ClientHttp2Session } from 'node:http2';
import { gzipSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import { ProvisionHostRequest } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { startPeer } from '../integration/peers.ts';
import { prepareKeylessStack, testHelper } from '../support/e2e/workspace.ts';
import {
  framed,
  healthCheck,
  healthWatch,
  nameMessage,
  rawCall,
  rawSession,
  rawUnary,
} from '../support/raw-http2.ts';
import { Site } from './agent/site.ts';

const heapCap = { NODE_OPTIONS: '--max-old-space-size=128' };

/** Buffers are outside the heap, so the peak of the whole process is checked too. */
const maxPeakMiB = 400;

const report = '/slipway.discovery.v1.NodeRegistryService/Report';
const identify = '/slipway.node.v1.NodeAgentService/Identify';
const configure = '/slipway.node.v1.NodeAgentService/Configure';

function peakMiB(pid: number): number {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
}

async function connected(address: string): Promise<ClientHttp2Session> {
  const session = rawSession(address, { tls: true });
  await once(session, 'remoteSettings');
  return session;
}

/** Starts as many calls as a connection allows. Resolves when each has sent all but one byte or was closed. */
async function sendUnfinished(address: string, path: string, bytes: number): Promise<void> {
  const session = await connected(address);
  const request = framed(Buffer.alloc(bytes - 1), { declared: bytes });
  const calls = Array.from({ length: session.remoteSettings.maxConcurrentStreams ?? 0 }, () => {
    const { stream, closed } = rawCall(session, path);
    const refused = new Promise((resolve) => stream.once('response', resolve));
    return Promise.race([closed, refused, new Promise((resolve) => stream.write(request, resolve))]);
  });
  await Promise.all(calls);
}

/** Sends calls that each hold hundreds of small messages, which inflate to the given size. */
async function sendCompressed(address: string, path: string, bytes: number): Promise<void> {
  const session = await connected(address);
  const message = framed(gzipSync(nameMessage('x'.repeat(bytes - 8))), { compressed: true });
  const request = Buffer.concat(Array.from({ length: Math.ceil(60_000 / message.length) }, () => message));
  const calls = Array.from({ length: 100 }, () =>
    rawUnary(session, path, request, { 'grpc-encoding': 'gzip' }),
  );
  expect(await Promise.all(calls)).not.toContain(0);
}

test('floods of large, unfinished and compressed requests stay within a memory cap', async () => {
  const site = await Site.start(heapCap, heapCap);
  const agentAddress = `127.0.0.1:${(await freePorts(['agent'])).agent}`;
  const agent = site.agent({
    ...heapCap,
    SLIPWAY_IDENTITY: 'n1',
    SLIPWAY_CALL_HOME: 'false',
    SLIPWAY_LISTEN: agentAddress,
  });
  await site.confirmed();

  for (const address of [site.nodes, site.api, agentAddress]) {
    await sendUnfinished(address, healthCheck, 4 << 20);
    await sendCompressed(address, healthWatch, 4 << 20);
  }
  for (const path of [identify, configure]) {
    for (let round = 0; round < 8; round++) await sendUnfinished(agentAddress, path, 20 << 20);
    await sendCompressed(agentAddress, path, 20 << 20);
  }
  await sendCompressed(site.nodes, report, 65_536);
  for (let round = 0; round < 24; round++) await sendUnfinished(site.nodes, report, 65_536);
  await site.discovery.logged(/connections_evicted/);

  const peaks = [site.discovery, site.provisioner, agent].map(({ pid }) => Math.round(peakMiB(pid)));
  expect(Math.max(...peaks), `peaks in MiB: ${peaks}`).toBeLessThan(maxPeakMiB);
  expect((await site.operator('reprovision', 'n1')).code).toBe(0);
  await site.confirmed(2);
});

test('one client gets only its share of WatchNodes and ProvisionHost calls', async () => {
  const stack = await prepareKeylessStack({
    nodes: 1,
    helper: testHelper('stamped.sh'),
    provisioner: { identify_timeout: '5m' },
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  const { address } = await startPeer(() => {});
  const provision = (index: number) =>
    Buffer.from(ProvisionHostRequest.encode({ identity: `n${index}`, address, force: false }).finish());
  const methods = [
    [stack.ports.consumers, '/slipway.discovery.v1.NodeDiscoveryService/WatchNodes', () => Buffer.alloc(0)],
    [stack.ports.provisioner, '/slipway.provisioner.v1.ProvisionerService/ProvisionHost', provision],
  ] as const;
  for (const [port, path, request] of methods) {
    const sessions = [1, 2].map(() => rawSession(`127.0.0.1:${port}`));
    const calls = sessions.flatMap((session, index) =>
      Array.from({ length: 100 }, (_, call) => rawUnary(session, path, framed(request(100 * index + call)))),
    );
    expect(await Promise.race(calls)).toBe(status.RESOURCE_EXHAUSTED);
    for (const session of sessions) session.destroy();
  }
});
