import { expect, test } from 'vitest';
import { until } from '../../../cli/demo/launch/until.ts';
import { identityOf } from '../../../services/mock-node/swarm/names.ts';
import { webProfile } from '../../support/e2e/init-stack.ts';
import { nodesOnDisk } from '../../support/e2e/nodes-on-disk.ts';
import { prepareStack } from '../../support/e2e/workspace.ts';
import { size } from '../sizes.ts';

test('confirms every node behind one address although deferred nodes outnumber the places in the pool', async () => {
  const nodes = size('FLEET_NODES', 2_000);
  const [pool, deferred] = [Math.ceil(nodes * 0.1), Math.ceil(nodes * 0.15)];
  const firstNames = Array.from({ length: deferred }, (_, index) => identityOf('node.swarm.local', index));
  const everyOther = firstNames.filter((_, index) => index % 2 === 0);
  const stack = await prepareStack({
    nodes,
    // The deferred nodes start first, so they fill the pool.
    profiles: [
      { name: 'later', match: { identity: everyOther }, defer: 'not yet', retry_after: '1h' },
      { name: 'soon', match: { identity: firstNames }, defer: 'not yet' },
      webProfile,
    ],
    route: 'check-in',
    discovery: { max_streams: pool },
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  // Nodes that retry share the swarm's process with those that still boot, so a busy machine is ready late.
  await stack.start('mock-node', { untilReady: false });
  const started = performance.now();
  let mostStreams = 0;
  await until(
    async () => {
      const [discovery, provisioner] = [await stack.metrics('discovery'), await stack.metrics('provisioner')];
      mostStreams = Math.max(mostStreams, discovery?.sum('slipway_discovery_streams') ?? 0);
      return (provisioner?.sum('slipway_provisioner_confirmed_total') ?? 0) >= nodes - deferred;
    },
    { what: `all other nodes confirmed in ${stack.directory}`, timeoutMs: 500_000, everyMs: 500 },
  );
  process.stdout.write(`${nodes} nodes: ${((performance.now() - started) / 1000).toFixed(1)} s\n`);

  const configured = [...(await nodesOnDisk(stack))].filter(([, { configurations }]) => configurations > 0);
  expect(configured).toHaveLength(nodes - deferred);
  expect(configured.filter(([, { configurations }]) => configurations !== 1)).toEqual([]);
  expect(mostStreams).toBeLessThanOrEqual(pool);
  const discovery = await stack.metrics('discovery');
  expect(discovery?.sum('slipway_discovery_streams_refused_total')).toBeGreaterThan(0);
  expect(discovery?.sum('slipway_discovery_streams_evicted_total')).toBeGreaterThan(0);
  const provisioner = await stack.metrics('provisioner');
  expect(provisioner?.sum('slipway_provisioner_runs_total', { outcome: 'PROVISIONED' })).toBe(
    nodes - deferred,
  );
  expect(provisioner?.sum('slipway_provisioner_runs_total', { outcome: 'FAILED' })).toBe(0);
  // Giving way must not end a backoff.
  const backingOff = provisioner?.sum('slipway_provisioner_hosts', { state: 'BACKING_OFF' });
  expect(backingOff).toBe(Math.ceil(deferred / 2));
});
