// Counts a node's reports with the default intervals, and checks that backoff loses no confirmation.

import { expect, test, vi } from 'vitest';
import type { Report } from '../../../shared/agent/reports/report.js';
import type { Identity } from '../../../shared/model/identity.js';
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

function requestUpdate(simulation: Simulation, node: { identity: Identity }) {
  const request = { by: 'operator', force: true, revision: '', deadline: simulation.clock.now() + minuteMs };
  void simulation.provisioner?.updater.request(node.identity, request);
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

test('a node without a key keeps its name across a restart of discovery', async () => {
  const { simulation, node, events } = await open(false);
  await simulation.advance(3 * minuteMs);
  simulation.crashDiscovery();
  await simulation.advance(30_000);
  const newcomer = simulation.addNode(node.identity);
  newcomer.start();
  await simulation.advance(40_000);
  expect(events).toContain('NODE_CONFLICT');
  expect(simulation.confirmed(newcomer)).toBe(false);
});

test('an update is confirmed in time if the store recovers between two check-ins', async () => {
  const { simulation, node, events } = await open(true);
  await simulation.advance(minuteMs);
  requestUpdate(simulation, node);
  await simulation.until(() => events.includes('UPDATE_FINISHED'), minuteMs);
  const reads = vi.spyOn(simulation.keyedStore, 'get').mockRejectedValue(new Error('the store is down'));
  await simulation.advance(90_000);
  expect(events).not.toContain('UPDATE_CONFIRMED');
  reads.mockRestore();
  await simulation.until(() => events.includes('UPDATE_CONFIRMED'), 5 * minuteMs);
  expect(events).not.toContain('UPDATE_FAILED');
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

test.for(['UPDATE', 'RENEWAL'])(
  'a restarted provisioner confirms a run of kind %s that only another watcher saw',
  async (kind) => {
    const { simulation, node, reports, events, untilRoutine } = await open(true);
    await untilRoutine();
    simulation.discovery?.watch(undefined, () => {}, new AbortController().signal).catch(() => {});
    if (kind === 'UPDATE') requestUpdate(simulation, node);
    await simulation.until(() => events.includes('UPDATE_FINISHED'), 30 * minuteMs);
    await simulation.advance(0);
    expect(events).not.toContain('UPDATE_CONFIRMED');
    simulation.crashProvisioner(6 * minuteMs);
    await simulation.advance(6 * minuteMs);
    const reportCount = reports.length;
    await simulation.until(() => events.includes('UPDATE_CONFIRMED'), 6 * minuteMs);
    expect(events).not.toContain('UPDATE_FAILED');
    expect(reports).toHaveLength(reportCount);
  },
);
