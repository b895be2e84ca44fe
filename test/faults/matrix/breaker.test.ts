// Tests the helper's circuit breaker across the whole simulated provisioner. The fleet and run code have
// their own unit tests.

import { expect, test } from 'vitest';
import { Simulation } from '../simulation/simulation.ts';

const names = Array.from({ length: 12 }, (_, index) => `n${index}.example.net`);

/** Starts a simulation whose helper fails for every node while `helper.fails` is true. */
async function simulateHelper(helper: { fails: boolean }) {
  const simulation = await Simulation.open({ settings: { workers: 4, helper_breaker: 3 } });
  simulation.faults.choose = ({ point }) =>
    point === 'Helper' && helper.fails ? [{ kind: 'LOSE_REQUEST' }] : [];
  const nodes = names.map((name) => simulation.addNode(name));
  for (const node of nodes) node.start();
  const events = (type: string) => simulation.history.events.filter((event) => event.type === type);
  const outcomes = () =>
    simulation.history.events.flatMap((event) => (event.type === 'RUN_FINISHED' ? [event.outcome] : []));
  return { simulation, nodes, events, outcomes };
}

test('an open breaker keeps nodes queued, and all are configured within seconds once the helper recovers', async () => {
  const helper = { fails: true };
  const { simulation, nodes, events, outcomes } = await simulateHelper(helper);
  await simulation.until(() => events('BREAKER_OPENED').length > 0, 10_000);
  await simulation.advance(300_000);
  expect(outcomes().filter((outcome) => outcome === 'FAILED')).toHaveLength(2);
  const failedBefore = outcomes().length;
  expect(simulation.provisioner?.overview.status().breaker).toMatchObject({
    reason: 'HELPER_EXIT',
    open: {},
  });
  expect(simulation.provisioner?.overview.status().scheduler.hosts).toMatchObject({
    QUEUED: 12,
    BACKING_OFF: 0,
    HELD: 0,
  });

  helper.fails = false;
  await simulation.until(() => nodes.every((node) => simulation.confirmed(node)), 30_000);
  expect(
    outcomes()
      .slice(failedBefore)
      .filter((outcome) => outcome === 'FAILED'),
  ).toEqual([]);
  expect(events('BREAKER_CLOSED')).toHaveLength(1);
  expect(nodes.map(({ commits }) => commits.length)).toEqual(nodes.map(() => 1));
  expect(await simulation.problems()).toEqual([]);
});

test('all nodes are configured after a pause, a crash and a restart while the breaker is open', async () => {
  const helper = { fails: true };
  const { simulation, nodes, events } = await simulateHelper(helper);
  const opened = (times: number) =>
    simulation.until(
      () => events('BREAKER_OPENED').length === times,
      120_000,
      `breaker opened ${times} times`,
    );
  await opened(1);
  simulation.pause();
  await simulation.advance(30_000);
  const paused = events('RUN_STARTED').length;
  await simulation.advance(60_000);
  expect(events('RUN_STARTED')).toHaveLength(paused);
  simulation.resume();
  await simulation.advance(30_000);
  expect(events('RUN_STARTED').length).toBeGreaterThan(paused);

  simulation.crashProvisioner();
  await opened(2);
  await simulation.restartProvisioner();
  await opened(3);
  helper.fails = false;
  await simulation.until(() => nodes.every((node) => simulation.confirmed(node)), 120_000);
  expect(await simulation.problems()).toEqual([]);
});
