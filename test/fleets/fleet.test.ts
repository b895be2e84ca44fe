import { expect, test } from 'vitest';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { credentialProblems } from '../support/e2e/credentials-on-disk.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { profileProblems } from '../support/e2e/profile-on-disk.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { size } from './sizes.ts';

/** About ten times the duration on two idle cores. */
const timeoutMs = 360_000;

test('nodes that start within a second are all confirmed, each configured exactly once', {
  timeout: timeoutMs + 60_000,
}, async () => {
  const nodes = size('FLEET_NODES', 2_000);
  const stack = await prepareStack({
    nodes,
  });
  await stack.startAll();
  const started = performance.now();
  await untilConfirmed(stack, nodes, timeoutMs);
  const seconds = (performance.now() - started) / 1000;
  process.stdout.write(`${nodes} nodes: ${seconds.toFixed(1)} s after the swarm was up\n`);

  const states = await nodesOnDisk(stack);
  expect(states.size).toBe(nodes);
  expect(stateProblems(states)).toEqual([]);
  expect([...states].filter(([, { configurations }]) => configurations !== 1)).toEqual([]);
  expect(profileProblems(stack)).toEqual([]);
  expect(credentialProblems(stack)).toEqual([]);
  const samples = await stack.metrics('provisioner');
  expect(samples?.sum('slipway_provisioner_confirmed_total')).toBe(nodes);
  expect(samples?.sum('slipway_provisioner_runs_total', { outcome: 'PROVISIONED' })).toBe(nodes);
});

test('provisions all nodes with a queue limit of a tenth of them, and counts the drops', {
  tags: 'extended',
  timeout: timeoutMs + 60_000,
}, async () => {
  const nodes = size('FLEET_NODES', 1_000);
  const stack = await prepareStack({
    nodes,
    discovery: { interval: '2s' },
    provisioner: {
      queue_limit: Math.ceil(nodes / 10),
      interval: '2s',
      workers: 8,
    },
  });
  await stack.startAll();
  await untilConfirmed(stack, nodes, timeoutMs);

  const states = await nodesOnDisk(stack);
  expect(stateProblems(states)).toEqual([]);
  expect([...states].filter(([, { configurations }]) => configurations !== 1)).toEqual([]);
  const samples = await stack.metrics('provisioner');
  expect(samples?.sum('slipway_provisioner_dropped_total')).toBeGreaterThan(0);
  expect(samples?.sum('slipway_provisioner_runs_total', { outcome: 'SKIPPED_STALE' })).toBe(0);
});
