import { status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, test } from 'vitest';
import { RpcError } from '../../../shared/grpc/errors.js';
import { newRunId } from '../../../shared/model/identity.js';
import { agentOf, digestOf, NodeBench } from '../../../test/support/harnesses/node-harness.js';

let bench: NodeBench;

beforeEach(() => {
  bench = new NodeBench();
});

test('a restart is announced immediately, and the next boot reports PROVISIONED', async () => {
  const node = bench.newNode();
  await node.start();
  await bench.clock.advance(0);
  const runId = newRunId();
  const firstBoot = agentOf(node).identify().bootId;
  await bench.configure(node, runId);
  await agentOf(node).restart(bench.callTo(node, runId), 2_000);
  await bench.clock.advance(500);
  expect(bench.registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
  expect(node.agent).toBeDefined();
  await bench.clock.advance(550);
  expect(node.agent).toBeUndefined();
  await bench.clock.advance(100);

  expect(agentOf(node).identify()).toMatchObject({ provisioning: false });
  expect(agentOf(node).identify().bootId).not.toBe(firstBoot);
  expect(bench.registry.last).toMatchObject({
    type: 'PROVISIONED',
    sequence: 1,
    provisioned: { runId, configurationDigest: digestOf(1) },
  });
  expect(bench.phases).toEqual(['DOWN', 'PROVISIONING', 'STOPPING', 'DOWN', 'CONFIGURED']);
});

test('a finished boot releases its credentials, and the next boot gets new ones', async () => {
  const node = bench.newNode();
  await node.start();
  const runId = newRunId();
  await bench.configure(node, runId);
  await agentOf(node).restart(bench.callTo(node, runId), 0);
  await bench.clock.advance(10);
  expect([node.agent, bench.released]).toEqual([undefined, 1]);
  bench.credentials = { ...bench.credentials, provisioningByDefault: true };
  await bench.clock.advance(200);
  // The settings do not set the mode, so the new token's default applies.
  expect(node.phase).toBe('PROVISIONING');
  await node.end(1_000);
  expect(bench.released).toBe(2);
});

test('a node sends no more reports after Shutdown', async () => {
  const node = bench.newNode();
  await node.start();
  await bench.clock.advance(0);
  await agentOf(node).shutdown(bench.callTo(node, newRunId()));
  await bench.clock.advance(3_600_000);
  expect(node.agent).toBeUndefined();
  expect(bench.registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
  expect(node.phase).toBe('STOPPED');
  expect(bench.clock.pendingTimers).toBe(0);
});

test('a node restarts even if discovery is unavailable', async () => {
  bench.registry.answer = () => {
    throw new RpcError(status.UNAVAILABLE, 'away');
  };
  const node = bench.newNode();
  await node.start();
  const runId = newRunId();
  await bench.configure(node, runId);
  await agentOf(node).restart(bench.callTo(node, runId), 0);
  await bench.clock.advance(200);
  expect(node.phase).toBe('CONFIGURED');
});

test('a hanging report delays a stop by at most a second', async () => {
  const node = bench.newNode();
  await node.start();
  await bench.clock.advance(0);
  bench.registry.answer = (_report, signal) =>
    new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  const runId = newRunId();
  await bench.configure(node, runId);
  await agentOf(node).restart(bench.callTo(node, runId), 0);
  await bench.clock.advance(1_100);
  expect(node.phase).toBe('CONFIGURED');
});

test('a failed boot is retried', async () => {
  await bench.files.makeDirectory(`${bench.directory}/state`);
  await bench.files.write(`${bench.directory}/state/manifest.json`, 'junk', 0o600);
  const node = bench.newNode();
  const starting = node.start();
  await bench.clock.advance(500);
  expect(node.phase).toBe('DOWN');
  await bench.files.remove(`${bench.directory}/state/manifest.json`);
  await bench.clock.advance(1_500);
  await starting;
  expect(node.phase).toBe('PROVISIONING');
  expect(bench.released).toBe(bench.opened - 1);
});

describe('ending a node', () => {
  test('reports SHUTDOWN and keeps the state for the next process', async () => {
    const node = bench.newNode();
    await node.start();
    await bench.clock.advance(0);
    await bench.configure(node, newRunId());
    await node.end(1_000);
    expect(bench.registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
    const next = bench.newNode();
    await next.start();
    expect(next.phase).toBe('CONFIGURED');
  });

  test('between two boots prevents the next boot', async () => {
    const node = bench.newNode();
    await node.start();
    const runId = newRunId();
    await bench.configure(node, runId);
    await agentOf(node).restart(bench.callTo(node, runId), 0);
    await bench.clock.advance(10);
    expect(node.phase).toBe('DOWN');
    await node.end(1_000);
    await bench.clock.advance(10_000);
    expect(node.agent).toBeUndefined();
    expect(node.phase).toBe('STOPPED');
  });
});
