// Tests operator commands and keepalives of call-home nodes, with discovery, a provisioner and mock nodes in this process.

import { expect, onTestFinished, test, vi } from 'vitest';
import { Registry } from '../../services/discovery/registry/registry.ts';
import { CallHomeClient } from '../../shared/agent/call-home/call-home-client.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { startDiscovery } from './discovery-support.ts';
import { startMockNode } from './mock-node-support.ts';
import { Site } from './provisioner-support.ts';

async function start(flags: readonly string[], helperReply?: string) {
  const { addresses } = await startDiscovery({ max_streams: 1, interval: '1s', report_interval: '1s' });
  const site = new Site();
  if (helperReply !== undefined)
    site.write('helper.sh', `#!/bin/sh\ncat >/dev/null\necho '${helperReply}'\n`);
  const app = await site.start([addresses.consumers], { identify_timeout: '30s', hold: '1s' });
  await startMockNode({ flags: [...flags, '--discovery', addresses.nodes] });
  const run = (...argv: readonly string[]) =>
    slipway([...argv, '--insecure', '--provisioner', app.addresses.api ?? '']);
  return { site, run };
}

test('runs a released node again although its stream gave way to another deferred node', async () => {
  const { site, run } = await start(['--call-home', '--nodes=2'], '{"defer": true, "retry_after": "1h"}');
  const deferred = () =>
    site.lines.filter(({ outcome }) => outcome === 'DEFERRED').map(({ identity }) => String(identity));
  await expect.poll(deferred).toHaveLength(2);
  const [evicted = ''] = deferred();
  expect(await run('release', evicted)).toMatchObject({ code: 0 });
  await expect.poll(() => deferred()[2]).toBe(evicted);
});

test('accepts the address of a call-home node, which reaches whichever boot holds its stream', async () => {
  const { site, run } = await start(['--call-home-keep-open']);
  const { identity } = await site.line(({ event }) => event === 'node_confirmed');
  await site.line(({ event }) => event === 'run_finished');
  expect(await run('reprovision', String(identity), '--address', '127.0.0.1:0')).toMatchObject({ code: 0 });
});

test('does not record a node as shut down if it crashed before it handled the call', async () => {
  const flags = ['--call-home-keep-open', '--fault=shutdown:crash-before:x1', '--down-time=3s'];
  const { site } = await start(flags, '{"shutdown": true}');
  expect(await site.line(({ event }) => event === 'run_finished')).toMatchObject({ outcome: 'SUPERSEDED' });
});

test('a node without enrolment makes three connections, and then sends keepalives', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const connections = vi.spyOn(CallHomeClient.prototype, 'open');
  const { site } = await start(['--call-home']);
  await site.line(({ event }) => event === 'node_confirmed');
  const keepalives = vi.spyOn(Registry.prototype, 'receiveKeepalive');
  await expect.poll(() => keepalives.mock.calls.length, { timeout: 30_000 }).toBeGreaterThan(1);
  expect(connections).toHaveBeenCalledTimes(3);
});
