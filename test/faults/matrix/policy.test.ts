// Tests how the fleet treats a refused node and an unavailable signer.

import { expect, test } from 'vitest';
import { Simulation } from '../simulation/simulation.ts';

const configuration = { 'plugin.choria.server.provision': 'false' };
const hourMs = 3_600_000;

test('a refused node backs off, never opens the breaker, and is provisioned once it is accepted', async () => {
  let refuse = true;
  const decide = () => ({ refuse, defer: refuse, msg: 'not in the inventory', configuration });
  const simulation = await Simulation.open({ decide, settings: { helper_breaker: 2 } });
  const node = simulation.addNode('n1.example.net');
  node.start();
  const outcomes = () => simulation.history.of(node.identity).runs.map(({ outcome }) => outcome);
  await simulation.advance(hourMs);
  expect(new Set(outcomes())).toEqual(new Set(['REFUSED']));
  // Without a backoff, there would be a run every minute.
  expect(outcomes().length).toBeGreaterThan(2);
  expect(outcomes().length).toBeLessThan(8);
  const record = () => simulation.provisioner?.records.get(node.identity);
  expect(record()).toMatchObject({
    state: 'REFUSED',
    reason: 'NODE_REFUSED',
    message: 'not in the inventory',
  });
  expect(node.commits).toEqual([]);

  refuse = false;
  await simulation.until(() => simulation.confirmed(node), hourMs);
  expect(record()).toMatchObject({ state: 'CONFIRMED', reason: '', failures: 0 });
  expect(await simulation.problems()).toEqual([]);
});

test('retry_after replaces the backoff of a refused node', async () => {
  const simulation = await Simulation.open({ decide: () => ({ refuse: true, retry_after: '2h' }) });
  const node = simulation.addNode('n1.example.net');
  node.start();
  await simulation.advance(hourMs);
  expect(simulation.history.of(node.identity).runs).toHaveLength(1);
});

test('an unavailable signer defers the node without counting against it', async () => {
  const issue_certificate = { tls: { directory: 'tls', lifetime: '2h' }, ssh: { lifetime: '3h' } };
  const simulation = await Simulation.open({ decide: () => ({ issue_certificate }) });
  const node = simulation.addNode('n1.example.net');
  simulation.faults.choose = ({ point, nth }) =>
    point === 'Signer' && nth <= 5 ? [{ kind: 'LOSE_REQUEST' }] : [];
  node.start();
  const record = () => simulation.provisioner?.records.get(node.identity);
  await simulation.until(() => simulation.history.of(node.identity).runs[4]?.outcome !== undefined, hourMs);
  expect(record()).toMatchObject({ state: 'DEFERRED', failures: 0, nextRetryAt: undefined });
  await simulation.until(() => simulation.confirmed(node), hourMs);
  expect(((record()?.credentialExpiresAt ?? 0) - simulation.clock.now()) / hourMs).toBeCloseTo(2, 1);
  expect(await simulation.problems()).toEqual([]);
});

test("a node gets a server token, the helper's certificate and an issued one together", async () => {
  const simulation: Simulation = await Simulation.open({
    features: { pki: true, ed25519: true },
    decide: async (input) => ({
      ...(await simulation.site.defaultReply(input)),
      issue_certificate: { tls: { directory: 'tls' } },
    }),
  });
  const node = simulation.addNode('n1.example.net');
  simulation.faults.at(node.identity, 'GenerateCsr', 1, { kind: 'LOSE_REPLY' });
  node.start();
  await simulation.until(() => simulation.confirmed(node), hourMs);
  expect(await simulation.problems()).toEqual([]);
  expect(node.commits).toHaveLength(1);
});
