// Counts a node's reports with the default intervals, and checks that backoff and acknowledgements lose no confirmation.

import { expect, onTestFinished, test, vi } from 'vitest';
import { installedRun } from '../../../services/provisioner/model/node-record.ts';
import { allPartitions } from '../../../services/provisioner/model/partition.ts';
import { PendingUpdates } from '../../../services/provisioner/updates/rollouts/pending-updates.ts';
import type { Report } from '../../../shared/agent/reports/report.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { memberNames } from '../simulation/cluster.ts';
import { Simulation } from '../simulation/simulation.ts';
import { SimulatedStorage } from '../simulation/storage.ts';

const minuteMs = 60_000;

async function open(nodeKeys: boolean, isCluster = false) {
  const reports: Report[] = [];
  const events: string[] = [];
  const storage = new SimulatedStorage();
  const simulation = await Simulation.open({
    nodeKeys,
    isCluster,
    storage,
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
  return { simulation, storage, node, reports, events, untilRoutine };
}

/** Returns the seconds between the reports, without the simulation's constant jitter. */
function intervalsOfLastBoot(reports: readonly Report[]): number[] {
  const times = reports.filter(({ bootId }) => bootId === reports.at(-1)?.bootId).map(({ time }) => time);
  return times.slice(1).map((time, index) => Math.round((time - (times[index] ?? 0)) / 1_050));
}

function requestUpdate(simulation: Simulation, node: { identity: Identity }) {
  const request = { by: 'operator', force: true, revision: '', deadline: simulation.clock.now() + minuteMs };
  void simulation.ownerOf(node.identity)?.updater.request(node.identity, request);
}

test('a node repeats a stored confirmation once, and then reports at the interval of check-ins', async () => {
  const { simulation, node, reports, events, untilRoutine } = await open(true);
  await untilRoutine();
  expect(simulation.confirmed(node)).toBe(true);
  expect(reports).toHaveLength(6);
  expect(intervalsOfLastBoot(reports)).toEqual([10, 300, 300]);

  await simulation.until(() => events.includes('UPDATE_CONFIRMED'), 30 * minuteMs);
  await untilRoutine();
  expect(reports.length - reports.findIndex(({ checkIn }) => checkIn?.renewalDue)).toBeLessThanOrEqual(7);
  expect(intervalsOfLastBoot(reports)).toEqual([10, 300, 300]);

  requestUpdate(simulation, node);
  await simulation.advance(minuteMs);
  await untilRoutine();
  expect(events.filter((type) => type === 'UPDATE_CONFIRMED')).toHaveLength(2);
  expect(intervalsOfLastBoot(reports)).toEqual([10, 300, 300]);
});

test.for(['event', 'record'])('a node keeps repeating until its %s is stored', async (part) => {
  const { simulation, storage, reports, events } = await open(true);
  await simulation.until(() => events.includes('RUN_FINISHED'), minuteMs);
  const writes = part === 'event' ? vi.spyOn(storage, 'flush') : vi.spyOn(storage.records, 'write');
  writes.mockRejectedValue(new Error('the disk is full'));
  await simulation.advance(minuteMs);
  writes.mockRestore();
  await simulation.advance(8 * minuteMs);
  expect(intervalsOfLastBoot(reports)).toEqual([10, 20, 40, 80, 300]);
});

test('a node that a rollout has missed keeps repeating, so that it can be called in', async () => {
  const missedUpdates = new Map([
    ['n1.example.net', { rollout: 'r1', at: 0, force: false, catchUpUntil: undefined }],
  ]);
  const loads = vi.spyOn(PendingUpdates.prototype, 'load');
  loads.mockResolvedValue({ missedUpdates, queuedIn: () => undefined });
  onTestFinished(() => loads.mockRestore());
  const { simulation, reports } = await open(true);
  await simulation.advance(2 * minuteMs);
  expect(intervalsOfLastBoot(reports)).toEqual([10, 20, 40]);
});

test.for(
  ['PROVISIONING', 'UPDATE', 'RENEWAL'].flatMap((kind) =>
    ['provisioner', 'owner in a cluster'].map((killed) => ({ kind, killed })),
  ),
)(
  'a confirmed $kind survives if discovery and the $killed die at its acknowledgement',
  async ({ kind, killed }) => {
    const { simulation, storage, node, reports, events } = await open(true, killed !== 'provisioner');
    if (kind !== 'PROVISIONING') await simulation.advance(minuteMs);
    if (kind === 'UPDATE') requestUpdate(simulation, node);
    let stored: ReturnType<typeof storage.records.load> | undefined;
    vi.spyOn(simulation.discovery?.registry ?? expect.fail(), 'acknowledge').mockImplementation(() => {
      stored = storage.records.load(allPartitions);
      const owner = simulation.ownerOf(node.identity)?.membership?.self.name;
      simulation.crashMember(owner ?? memberNames[0], owner === undefined ? minuteMs : 60 * minuteMs);
      simulation.crashDiscovery();
    });
    await simulation.until(() => stored !== undefined, 35 * minuteMs);
    const { checkIn, provisioned } = reports.at(-1) ?? expect.fail();
    const runId = kind === 'PROVISIONING' ? provisioned?.runId : checkIn?.updateRunId;
    expect((await stored)?.records.map(installedRun)).toEqual([runId ?? expect.fail()]);

    const isAcknowledged = () => {
      const lease = simulation.discovery?.registry.leaseOf(node.identity);
      return lease?.checkIn?.routine === false && lease.unacknowledgedSequence === undefined;
    };
    await simulation.until(isAcknowledged, 9 * minuteMs);
    const results = events.filter((type) => /CONFIRM|FAILED/.test(type));
    expect(results).toEqual(
      kind === 'PROVISIONING' ? ['NODE_CONFIRMED'] : ['NODE_CONFIRMED', 'UPDATE_CONFIRMED'],
    );
  },
);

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
