import { expect, test } from 'vitest';
import { Simulation } from '../simulation/simulation.ts';

test('a node that boots is provisioned and confirmed', async () => {
  const simulation = await Simulation.open();
  const node = simulation.addNode('n1.example.net');
  node.start();
  await simulation.until(() => simulation.confirmed(node), 60_000);
  const { runs, confirmations } = simulation.history.of(node.identity);
  expect(runs.map(({ outcome }) => outcome)).toEqual(['PROVISIONED']);
  expect(confirmations).toMatchObject([{ runId: runs[0]?.runId, onItsOwnWord: false }]);
  expect(node.commits).toEqual([{ runId: runs[0]?.runId, digest: expect.stringMatching(/^[0-9a-f]{64}$/) }]);
  expect(await simulation.problems()).toEqual([]);
});

test('a node does not miss its confirmation while it waits for a long restart_splay', async () => {
  const splayMs = 600_000;
  const simulation = await Simulation.open({
    settings: { restart_splay: splayMs, confirm_timeout: undefined },
  });
  const node = simulation.addNode('n1.example.net');
  node.start();
  await simulation.advance(splayMs / 3);
  expect(simulation.confirmed(node)).toBe(false);
  await simulation.until(() => simulation.confirmed(node), splayMs);
  expect(simulation.history.of(node.identity).lines).not.toContain('CONFIRMATION_MISSED');
});

test('a node is provisioned after a power cut during any of its disk operations', async () => {
  const changes = await countDiskOperations();
  expect(changes).toBeGreaterThan(10);
  for (let change = 1; change <= changes; change++) {
    const simulation = await Simulation.open();
    const node = simulation.addNode('n1.example.net');
    node.cutPowerAt(change);
    node.start();
    await simulation.until(() => simulation.confirmed(node), 600_000, `confirmed after a cut at ${change}`);
    expect(node.crashes).toBe(1);
    expect(await simulation.problems(), `cut at ${change}`).toEqual([]);
  }
});

async function countDiskOperations(): Promise<number> {
  const simulation = await Simulation.open();
  const node = simulation.addNode('n1.example.net');
  node.start();
  await simulation.until(() => simulation.confirmed(node), 60_000);
  return node.files.operations;
}

test('a pause survives a provisioner crash, and waiting nodes are provisioned promptly on resume', async () => {
  const simulation = await Simulation.open();
  const node = simulation.addNode('n1.example.net');
  simulation.pause();
  simulation.crashProvisioner();
  node.start();
  await simulation.advance(300_000);
  expect(simulation.history.of(node.identity).runs).toEqual([]);
  simulation.resume();
  await simulation.until(() => simulation.confirmed(node), 10_000);
});

test('a stopping provisioner cancels its run, and the next instance provisions the node', async () => {
  const simulation = await Simulation.open();
  const node = simulation.addNode('n1.example.net');
  const act = () => void simulation.restartProvisioner();
  simulation.faults.at(node.identity, 'GetInventory', 1, { kind: 'DO', when: 'DONE', act });
  node.start();
  await simulation.until(() => simulation.confirmed(node), 60_000);
  const { runs } = simulation.history.of(node.identity);
  expect(runs.map(({ outcome, instance }) => [outcome, instance])).toEqual([
    ['CANCELLED', 1],
    ['PROVISIONED', 2],
  ]);
});

test('nodes that boot simultaneously are each provisioned once', async () => {
  const simulation = await Simulation.open({ settings: { workers: 2 } });
  const nodes = Array.from({ length: 20 }, (_, index) => simulation.addNode(`n${index}.example.net`));
  for (const node of nodes) node.start();
  await simulation.until(() => nodes.every((node) => simulation.confirmed(node)), 300_000);
  expect(nodes.map((node) => node.commits.length)).toEqual(nodes.map(() => 1));
  expect(await simulation.problems()).toEqual([]);
});
