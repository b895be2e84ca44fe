import { status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, test } from 'vitest';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { agentOf, digestOf, NodeHarness } from '../../../test/support/harnesses/node-harness.ts';

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

test('a restart is announced immediately, and the next boot reports PROVISIONED', async () => {
  const node = harness.newNode();
  await node.start();
  await harness.clock.advance(0);
  const runId = newRunId();
  const firstBoot = agentOf(node).identify().bootId;
  await harness.configure(node, runId);
  await agentOf(node).restart(harness.callTo(node, runId), 2_000);
  await harness.clock.advance(500);
  expect(harness.registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
  expect(node.agent).toBeDefined();
  await harness.clock.advance(550);
  expect(node.agent).toBeUndefined();
  await harness.clock.advance(100);

  expect(agentOf(node).identify()).toMatchObject({ provisioning: false });
  expect(agentOf(node).identify().bootId).not.toBe(firstBoot);
  expect(harness.registry.last).toMatchObject({
    type: 'PROVISIONED',
    sequence: 1,
    provisioned: { runId, configurationDigest: digestOf(1) },
  });
  expect(harness.phases).toEqual(['DOWN', 'PROVISIONING', 'STOPPING', 'DOWN', 'CONFIGURED']);
});

test('a finished boot releases its credentials, and the next boot gets new ones', async () => {
  const node = harness.newNode();
  await node.start();
  const runId = newRunId();
  await harness.configure(node, runId);
  await agentOf(node).restart(harness.callTo(node, runId), 0);
  await harness.clock.advance(10);
  expect([node.agent, harness.released]).toEqual([undefined, 1]);
  harness.credentials = { ...harness.credentials, provisioningByDefault: true };
  await harness.clock.advance(200);
  // The settings do not set the mode, so the new token's default applies.
  expect(node.phase).toBe('PROVISIONING');
  await node.end(1_000);
  expect(harness.released).toBe(2);
});

test('a node sends no more reports after Shutdown', async () => {
  const node = harness.newNode();
  await node.start();
  await harness.clock.advance(0);
  await agentOf(node).shutdown(harness.callTo(node, newRunId()));
  await harness.clock.advance(3_600_000);
  expect(node.agent).toBeUndefined();
  expect(harness.registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
  expect(node.phase).toBe('STOPPED');
  expect(harness.clock.pendingTimers).toBe(0);
});

test('a node restarts even if discovery is unavailable', async () => {
  harness.registry.answer = () => {
    throw new RpcError(status.UNAVAILABLE, 'away');
  };
  const node = harness.newNode();
  await node.start();
  const runId = newRunId();
  await harness.configure(node, runId);
  await agentOf(node).restart(harness.callTo(node, runId), 0);
  await harness.clock.advance(200);
  expect(node.phase).toBe('CONFIGURED');
});

test('a hanging report delays a stop by at most a second', async () => {
  const node = harness.newNode();
  await node.start();
  await harness.clock.advance(0);
  harness.registry.answer = (_report, signal) =>
    new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  const runId = newRunId();
  await harness.configure(node, runId);
  await agentOf(node).restart(harness.callTo(node, runId), 0);
  await harness.clock.advance(1_100);
  expect(node.phase).toBe('CONFIGURED');
});

test('a failed boot is retried', async () => {
  await harness.files.makeDirectory(`${harness.directory}/state`);
  await harness.files.write(`${harness.directory}/state/manifest.json`, 'junk', 0o600);
  const node = harness.newNode();
  const starting = node.start();
  await harness.clock.advance(500);
  expect(node.phase).toBe('DOWN');
  await harness.files.remove(`${harness.directory}/state/manifest.json`);
  await harness.clock.advance(1_500);
  await starting;
  expect(node.phase).toBe('PROVISIONING');
  expect(harness.released).toBe(harness.opened - 1);
});

describe('ending a node', () => {
  test('reports SHUTDOWN and keeps the state for the next process', async () => {
    const node = harness.newNode();
    await node.start();
    await harness.clock.advance(0);
    await harness.configure(node, newRunId());
    await node.end(1_000);
    expect(harness.registry.types).toEqual(['STARTUP', 'SHUTDOWN']);
    const next = harness.newNode();
    await next.start();
    expect(next.phase).toBe('CONFIGURED');
  });

  test('between two boots prevents the next boot', async () => {
    const node = harness.newNode();
    await node.start();
    const runId = newRunId();
    await harness.configure(node, runId);
    await agentOf(node).restart(harness.callTo(node, runId), 0);
    await harness.clock.advance(10);
    expect(node.phase).toBe('DOWN');
    await node.end(1_000);
    await harness.clock.advance(10_000);
    expect(node.agent).toBeUndefined();
    expect(node.phase).toBe('STOPPED');
  });
});
