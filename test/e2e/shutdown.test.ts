import { expect, onTestFinished, test } from 'vitest';
import type { Stack } from '../../cli/launch/stack.js';
import { until } from '../../cli/launch/until.js';
import { announce } from '../support/e2e/announce.js';
import { untilCommitted } from '../support/e2e/confirmed.js';
import { nodesOnDisk } from '../support/e2e/nodes-on-disk.js';
import { prepareStack, testHelper } from '../support/e2e/workspace.js';
import { FakeNodes } from '../support/fakes/fake-nodes.js';

const cleanExit = { code: 0, signal: null };

test('SIGTERM to a busy provisioner leaves no node configured but not restarted', async () => {
  const nodes = 500;
  const stack = await prepareStack({ nodes, helper: testHelper('stamped.sh') });
  await stack.startAll();
  await untilCommitted(stack, nodes / 5);

  const stopRequestedAt = performance.now();
  expect(await stack.end('provisioner')).toEqual(cleanExit);
  expect(performance.now() - stopRequestedAt).toBeLessThan(20_000);
  await untilRestarted(stack);
  const states = await nodesOnDisk(stack);
  const stranded = [...states].filter(([, { status }]) => status === 'COMMITTED').map(([name]) => name);
  expect(stranded).toEqual([]);
  expect([...states.values()].some(({ confirmed }) => confirmed)).toBe(true);
  expect([...states.values()].every(({ confirmed }) => confirmed)).toBe(false);
});

test('each busy service exits promptly with 0 on SIGTERM', async () => {
  const nodes = 300;
  const stack = await prepareStack({ nodes, helper: testHelper('stamped.sh') });
  await stack.startAll();
  for (const [service, committed] of [
    ['discovery', 50],
    ['mock-node', 100],
    ['provisioner', 100],
  ] as const) {
    if (service !== 'provisioner') await untilCommitted(stack, committed);
    const stopRequestedAt = performance.now();
    expect([service, await stack.end(service)]).toEqual([service, cleanExit]);
    expect(performance.now() - stopRequestedAt).toBeLessThan(20_000);
  }
});

test('on SIGTERM the provisioner waits for slow restarts, but no longer than shutdown_grace', async () => {
  const graceMs = 6_000;
  const stack = await prepareStack({
    nodes: 1,
    helper: testHelper('stamped.sh'),
    provisioner: { shutdown_grace: `${graceMs}ms` },
  });
  const fakes = await FakeNodes.start();
  onTestFinished(() => fakes.stop());
  const nodes = Array.from({ length: 10 }, (_, index) => fakes.add(`slow-${index}.example.net`));
  const release = new AbortController();
  for (const [index, node] of nodes.entries()) {
    node.bootNumber = index + 1;
    node.delays.set('Restart', index % 2 === 0 ? aborted(release.signal) : new Promise(() => {}));
  }
  await stack.start('discovery');
  await stack.start('provisioner');
  await announce(
    stack,
    nodes.map((node) => ({
      identity: node.identity,
      bootId: node.bootId,
      address: fakes.addressOf(node),
    })),
  );
  await Promise.all(nodes.map((node) => node.called('Restart')));

  const stopRequestedAt = performance.now();
  const ended = stack.end('provisioner');
  setTimeout(() => release.abort(), graceMs / 3);
  expect(await ended).toEqual(cleanExit);
  const tookMs = performance.now() - stopRequestedAt;
  expect(tookMs).toBeGreaterThan(graceMs / 3);
  expect(tookMs).toBeLessThan(graceMs + 3_000);
});

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }));
}

async function untilRestarted(stack: Stack): Promise<void> {
  await until(
    async () => {
      const states = [...(await nodesOnDisk(stack)).values()];
      return states.every(({ stage }) => stage !== 'RESTARTING');
    },
    { what: 'the nodes that were asked to restart have done so', timeoutMs: 30_000 },
  );
}
