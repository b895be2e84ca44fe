import { expect, test } from 'vitest';
import { Semaphore } from '../../../shared/async/semaphore.ts';
import { parseCidr } from '../../../shared/net/dial-policy.ts';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import { RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';
import { TargetProbes } from './target-probes.ts';

function setUp(networks: string[] = []) {
  const harness = new RegistryHarness();
  const failures: string[] = [];
  const probes = new TargetProbes({
    registry: harness.registry,
    prober: harness.prober,
    limiter: new Semaphore(3),
    nodeNetworks: networks.map(parseCidr),
    lookup: async (host) => (host === 'a.example' ? ['127.0.0.1', '10.0.0.1'] : []),
    intervalMs: 60_000,
    signal: harness.stop.signal,
    failed: (target, why) => failures.push(`${target}: ${why}`),
  });
  return { harness, probes, failures };
}

test('leases a probed node for three intervals', async () => {
  const { harness, probes } = setUp();
  harness.boot('a.example', '10.0.0.1:7430');
  probes.probe('a.example:7430');
  await settle();
  expect([...harness.registry.live()][0]).toMatchObject({ source: 'PROBED', address: '10.0.0.1:7430' });
  await harness.advance(179_000);
  expect(harness.registry.liveCount).toBe(1);
  await harness.advance(2000);
  expect(harness.takeEvents()).toEqual(['SIGHTED a.example at 10.0.0.1', 'EXPIRED a.example at 10.0.0.1']);
});

test('reports targets that are unreachable, not allowed or unresolvable', async () => {
  const { probes, failures } = setUp(['10.0.0.0/8']);
  for (const target of ['10.0.0.9:1', '192.168.0.1:1', 'b.example:1']) probes.probe(target);
  await settle();
  expect(failures.sort()).toEqual([
    '10.0.0.9:1: connection refused',
    '192.168.0.1:1: 192.168.0.1 is outside node_networks',
    'b.example:1: b.example has no address',
  ]);
});

test('limits concurrency and never probes a target twice at once', async () => {
  const { harness, probes } = setUp();
  harness.prober.hold();
  for (let round = 0; round < 2; round++) {
    for (let index = 0; index < 20; index++) probes.probe(`10.0.1.${index}:1`);
  }
  await settle();
  expect(harness.prober.probed).toHaveLength(3);
  expect(probes.pending).toBe(20);
  harness.prober.release();
  for (let turn = 0; turn < 20; turn++) await settle();
  expect(harness.prober.probed).toHaveLength(20);
  expect(harness.prober.maxConcurrent).toBe(3);
  expect(probes.pending).toBe(0);
});

test('ignores a node that is not in provisioning mode', async () => {
  const { harness, probes } = setUp();
  const node = harness.boot('a.example', '10.0.0.1:7430');
  harness.prober.place(node.address, { ...node, provisioning: false });
  probes.probe('10.0.0.1:7430');
  await settle();
  expect(harness.takeEvents()).toEqual([]);
});
