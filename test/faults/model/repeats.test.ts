// Counts a node's reports with the default intervals, and checks that backoff loses no confirmation.

import { expect, test } from 'vitest';
import type { Report } from '../../../shared/agent/reports/report.js';
import { Secret } from '../../../shared/trust/secret.js';
import { Simulation } from '../simulation/simulation.js';
import { SimulatedStorage } from '../simulation/storage.js';

const minuteMs = 60_000;

async function open(nodeKeys: boolean) {
  const reports: Report[] = [];
  const events: string[] = [];
  const simulation = await Simulation.open({
    nodeKeys,
    storage: new SimulatedStorage(),
    settings: { server_jwt_validity: 40 * minuteMs, restart_splay: 10_000 },
    mapReport: (report) => {
      reports.push(report);
      return report;
    },
  });
  simulation.history.onEvent = ({ type }) => void events.push(type);
  const token = await simulation.site.keys.token(
    simulation.clock.now() / 1_000,
    nodeKeys ? { maxUses: 1 } : {},
  );
  const node = simulation.addNode('n1.example.net', new Secret(token));
  node.start();
  const untilRoutine = () => simulation.until(() => reports.at(-1)?.checkIn?.routine === true, 15 * minuteMs);
  return { simulation, node, reports, events, untilRoutine };
}

test('a node sends at most ten reports until it only checks in, also for a renewal', async () => {
  const { simulation, node, reports, events, untilRoutine } = await open(true);
  await untilRoutine();
  expect(simulation.confirmed(node)).toBe(true);
  expect(reports.length).toBeLessThanOrEqual(10);

  await simulation.until(() => events.includes('UPDATE_CONFIRMED'), 30 * minuteMs);
  await untilRoutine();
  expect(reports.length - reports.findIndex(({ checkIn }) => checkIn?.renewalDue)).toBeLessThanOrEqual(10);
});

test('a dialled node without a key sends at most ten reports', async () => {
  const { simulation, node, reports } = await open(false);
  await simulation.advance(20 * minuteMs);
  expect(simulation.confirmed(node)).toBe(true);
  expect(reports.length).toBeLessThanOrEqual(10);
});

test.for(
  ['discovery', 'the provisioner', 'both services'].flatMap((down) =>
    [true, false].map((nodeKeys) => ({ down, nodeKeys })),
  ),
)(
  'a confirmation survives a restart of $down in time, with node keys: $nodeKeys',
  async ({ down, nodeKeys }) => {
    const { simulation, node, events } = await open(nodeKeys);
    await simulation.until(() => events.includes('RUN_FINISHED'), minuteMs);
    await simulation.advance(1_000);
    expect(simulation.confirmed(node)).toBe(false);
    if (down !== 'discovery') {
      simulation.crashProvisioner(7 * minuteMs);
      // With backoff, the node's next report would by now be four minutes away.
      await simulation.advance(7 * minuteMs - 20_000);
    }
    if (down !== 'the provisioner') simulation.crashDiscovery(15_000);
    await simulation.until(() => simulation.confirmed(node), minuteMs);
    expect(events).not.toContain('CONFIRMATION_MISSED');
  },
);
