import { expect, onTestFinished, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { announce } from '../support/e2e/announce.ts';
import { untilCommitted } from '../support/e2e/confirmed.ts';
import { nodesOnDisk } from '../support/e2e/nodes-on-disk.ts';
import { prepareKeylessStack, prepareStack, testHelper } from '../support/e2e/workspace.ts';
import { FakeNodes } from '../support/fakes/fake-nodes.ts';

const cleanExit = { code: 0, signal: null };
const nodes = 100;

/** A service that waited for its whole grace period would make a test time out. */
const discovery = { shutdown_grace: '5m' };
const provisioner = { ...discovery, workers: 8 };

/** Keeps runs between Configure and Restart for much of the time. */
const swarm = ['--fault', 'restart:delay:500ms'];

test('SIGTERM to a busy provisioner leaves no node configured but not restarted', async () => {
  const stack = await prepareStack({ nodes, discovery, provisioner, swarm });
  await stack.startAll();
  await untilCommitted(stack, nodes / 5);

  expect(await stack.end('provisioner')).toEqual(cleanExit);
  await untilRestarted(stack);
  const states = await nodesOnDisk(stack);
  const stranded = [...states].filter(([, { status }]) => status === 'COMMITTED').map(([name]) => name);
  expect(stranded).toEqual([]);
  expect([...states.values()].some(({ confirmed }) => confirmed)).toBe(true);
  expect([...states.values()].every(({ confirmed }) => confirmed)).toBe(false);
});

test('each busy service exits with 0 on SIGTERM', async () => {
  const stack = await prepareStack({ nodes, discovery, provisioner, swarm });
  await stack.startAll();
  await untilCommitted(stack, 10);
  expect(await stack.end('discovery')).toEqual(cleanExit);
  await stack.start('discovery');
  await untilCommitted(stack, 30);
  for (const service of ['mock-node', 'provisioner'] as const) {
    expect([service, await stack.end(service)]).toEqual([service, cleanExit]);
  }
});

test('on SIGTERM the provisioner waits for slow restarts, and gives up on those that outlast shutdown_grace', async () => {
  const graceMs = 6_000;
  const stack = await prepareKeylessStack({
    nodes: 1,
    helper: testHelper('stamped.sh'),
    // Half of the calls never return, and only the grace period can end them.
    provisioner: { shutdown_grace: `${graceMs}ms`, rpc_timeout: '1h', run_timeout: '1d' },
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
