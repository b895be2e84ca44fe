// Checks what a check-in can and cannot make the provisioner do, and what it costs.

import { decodeJwt } from 'jose';
import { expect, test, vi } from 'vitest';
import type { Report } from '../../../../shared/agent/reports/report.ts';
import { CheckIn } from '../../../../shared/gen/slipway/discovery/v1/registry.ts';
import { toWireCheckIn } from '../../../../shared/grpc/installation.ts';
import { newRunId } from '../../../../shared/model/identity.ts';
import { keyFingerprint } from '../../../../shared/trust/node-key.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { Simulation } from '../../simulation/simulation.ts';
import { SimulatedStorage } from '../../simulation/storage.ts';
import { paths } from './paths.ts';
import { hourMs, minuteMs } from './site-configuration.ts';

async function open(count = 1) {
  const site = { forge: (report: Report) => report, reply: {}, reports: [] as Report[] };
  const simulation = await Simulation.open({
    nodeKeys: true,
    isLongRunning: true,
    storage: new SimulatedStorage(),
    settings: { server_jwt_validity: 4 * hourMs },
    decide: () => ({ configuration: { 'plugin.choria.server.provision': 'false' }, ...site.reply }),
    mapReport: (report) => {
      site.reports.push(report);
      return site.forge(report);
    },
  });
  const token = new Secret(
    await simulation.site.keys.token(simulation.clock.now() / 1_000, { maxUses: count }),
  );
  for (let index = 0; index < count; index++) simulation.addNode(`n${index}.example.net`, token).start();
  await simulation.advance(2 * minuteMs);
  const [node = expect.fail()] = simulation.nodes;
  const calls = (point: 'Configure' | 'Helper') =>
    simulation.nodes.reduce((sum, { identity }) => sum + simulation.faults.count(identity, point), 0) - count;
  return { simulation, site, node, calls, record: () => simulation.provisioner?.records.get(node.identity) };
}

test.each([{}, { state: 'MISSING' as const }, { issuedAt: 0, expiresAt: 1 }])(
  'a forged request with the credential %j sends nothing, and the record recovers',
  async (lie) => {
    const { simulation, site, calls, record } = await open();
    const truth = record()?.installation ?? expect.fail();
    const installation = { ...truth, credentials: truth.credentials.map((each) => ({ ...each, ...lie })) };
    site.forge = ({ checkIn, ...rest }) => ({
      ...rest,
      checkIn: checkIn && { ...checkIn, renewalDue: true, installation, installationDigest: 'forged' },
    });
    await simulation.advance(20 * minuteMs);
    site.forge = (report) => report;
    await simulation.advance(10 * minuteMs);
    expect([record()?.renewal?.state, calls('Helper'), calls('Configure')]).toEqual(['UNCHANGED', 0, 0]);
    expect(record()?.installation?.credentials).toEqual(truth.credentials);
  },
);

test("a jump of the provisioner's clock renews only a few nodes", async () => {
  const { simulation, calls } = await open(25);
  simulation.clockOffsetMs = 48 * hourMs;
  await simulation.advance(5 * minuteMs);
  expect(calls('Configure')).toBe(10);
});

test('tokens from a slow clock are repaired soon after it is corrected', async () => {
  const { simulation } = await open(12);
  const expired = () =>
    simulation.nodes.filter(
      (node) => Number(decodeJwt(node.readText(paths.token) ?? '').exp) * 1_000 < simulation.clock.now(),
    );
  simulation.clockOffsetMs = -48 * hourMs;
  await simulation.advance(5 * minuteMs);
  expect(expired()).toHaveLength(10);
  simulation.clockOffsetMs = 0;
  await simulation.advance(12 * minuteMs);
  expect(expired().length).toBe(0);
});

test('the retry of a forged request sends nothing either', async () => {
  const { simulation, site, record, calls } = await open();
  site.forge = ({ checkIn, ...rest }) => ({ ...rest, checkIn: checkIn && { ...checkIn, renewalDue: true } });
  simulation.faults.choose = ({ point }) => (point === 'GetInventory' ? [{ kind: 'HANG' }] : []);
  await simulation.until(() => record()?.renewal?.state === 'FAILED', hourMs);
  site.forge = (report) => report;
  simulation.faults.choose = () => [];
  await simulation.advance(35 * minuteMs);
  expect([calls('Configure'), record()?.renewalFailures ?? []]).toEqual([0, []]);
});

test.each([48, -48])("a jump of the node's clock by %i hours causes a single renewal", async (hours) => {
  const { simulation, site, node, calls } = await open();
  node.clockOffsetMs = hours * hourMs;
  await simulation.advance(hourMs);
  expect([site.reports.at(-1)?.checkIn?.renewalDue, calls('Configure')]).toEqual([false, 1]);
});

test('a routine check-in is small, and reads nothing from the store', async () => {
  const { simulation, site } = await open();
  await simulation.advance(20 * minuteMs);
  const get = vi.spyOn(simulation.keyedStore, 'get');
  await simulation.advance(20 * minuteMs);
  const checkIn = toWireCheckIn(site.reports.at(-1)?.checkIn ?? expect.fail());
  expect(CheckIn.encode(checkIn).finish().length).toBeLessThan(50);
  expect(get.mock.calls.filter(([space]) => space === 'deliveries')).toEqual([]);
});

test('a node that was refused at its reprovisioning cannot renew from a snapshot while the helper fails', async () => {
  const { simulation, site, node, calls, record } = await open();
  const snapshot = node.files.snapshot();
  site.reply = { refuse: true };
  const request = { identity: node.identity, by: 'operator', address: '' };
  void simulation.provisioner?.control.stop('REPROVISION', request, new AbortController().signal);
  await simulation.until(() => record()?.state === 'REFUSED', hourMs);
  site.reply = { configuration: 'invalid' };
  node.crash();
  node.files.restore(snapshot);
  await simulation.advance(4 * hourMs);
  expect([record()?.renewal?.reason, calls('Configure')]).toEqual(['HELPER_INVALID', 0]);
});

test('a pending update in a restored backup sends nothing', async () => {
  const { simulation, node, calls, record } = await open();
  const request = { by: 'operator', force: true, revision: '', deadline: simulation.clock.now() + minuteMs };
  void simulation.provisioner?.updater.request(node.identity, request);
  simulation.crashProvisioner(hourMs);
  await simulation.advance(hourMs + 10 * minuteMs);
  expect([record()?.update?.reason, calls('Configure')]).toEqual(['CANCELLED', 0]);
});

test('a forged run does not change what the node is granted', async () => {
  const { simulation, site, node, calls } = await open();
  const updateRunId = newRunId();
  site.reply = { server_claims: { ou: 'unreleased' } };
  site.forge = ({ checkIn, ...rest }) => ({
    ...rest,
    checkIn: checkIn && { ...checkIn, updateRunId, installation: undefined, installationDigest: undefined },
  });
  await simulation.advance(5 * minuteMs);
  site.forge = (report) => report;
  await simulation.advance(3 * hourMs);
  expect([calls('Configure'), decodeJwt(node.readText(paths.token) ?? '').ou]).toEqual([1, 'choria']);
});

test('a node that keeps going back to an expired token is renewed only a few times', async () => {
  const { simulation, node, calls } = await open();
  const snapshot = node.files.snapshot();
  await simulation.advance(5 * hourMs);
  const before = calls('Configure');
  for (let reverts = 0; reverts < 10; reverts++) {
    node.crash();
    node.files.restore(snapshot);
    await simulation.advance(4 * minuteMs);
  }
  expect(calls('Configure') - before).toBe(3);
});

test('a replacement machine that the helper defers cannot report itself configured', async () => {
  const { simulation, site, node, record } = await open();
  node.vanish();
  site.reply = { defer: true };
  void simulation.provisioner?.bindingCommands.allowRebind(node.identity, hourMs, 'operator');
  const { checkIn } = site.reports.at(-1) ?? expect.fail();
  simulation.addNode(node.identity, simulation.site.token).start();
  await simulation.until(() => record()?.state === 'DEFERRED', hourMs);
  const provisioned = { runId: newRunId(), configurationDigest: 'ab'.repeat(32) };
  site.forge = (report) => ({ ...report, type: 'PROVISIONED', enrolled: true, provisioned, checkIn });
  await simulation.advance(10 * minuteMs);
  expect(record()?.confirmed?.runId).not.toBe(provisioned.runId);
  expect(simulation.warnings).toContainEqual(expect.objectContaining({ event: 'report_rejected' }));
});

test('an approved replacement renews after the restore of a backup in which it was deferred', async () => {
  const { simulation, site, node, record } = await open();
  const { identity } = node;
  node.vanish();
  site.reply = { defer: true };
  const replacement = simulation.addNode(identity, simulation.site.token);
  replacement.start();
  await simulation.advance(10 * minuteMs);
  const nodeKey = keyFingerprint(site.reports.at(-1)?.nodeKey?.publicKey ?? expect.fail());
  void simulation.provisioner?.bindingCommands.approve({ identity, nodeKey, unverified: false }, 'operator');
  await simulation.until(() => record()?.state === 'DEFERRED', hourMs);
  await simulation.advance(5_000);
  const [keyedStore, storage = expect.fail()] = [
    simulation.keyedStore.copy(),
    await simulation.storage?.copy(),
  ];
  site.reply = {};
  await simulation.until(() => record()?.state === 'CONFIRMED', hourMs);
  simulation.crashProvisioner();
  storage.logId = crypto.randomUUID();
  Object.assign(simulation, { keyedStore, storage });
  await simulation.advance(5 * hourMs);
  expect(decodeJwt(replacement.readText(paths.token) ?? '').exp).toBeGreaterThan(
    simulation.clock.now() / 1_000,
  );
});

test('an enrolled node is provisioned although a wrong clock has left its fence days ahead', async () => {
  const { simulation, node, calls, record } = await open();
  const act = () => {
    simulation.clockOffsetMs = 0;
    simulation.crashProvisioner();
  };
  simulation.clockOffsetMs = 72 * hourMs;
  simulation.faults.at(node.identity, 'Helper', 1, { kind: 'DO', when: 'ARRIVES', act });
  const request = { identity: node.identity, by: 'operator', address: '' };
  void simulation.provisioner?.control.stop('REPROVISION', request, new AbortController().signal);
  await simulation.advance(10 * minuteMs);
  expect([record()?.state, calls('Helper'), calls('Configure')]).toEqual(['CONFIRMED', 2, 1]);
});
