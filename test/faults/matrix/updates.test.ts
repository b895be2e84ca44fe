// The fault matrix of updates and renewals, and the rules that decide what they send.

import { decodeJwt } from 'jose';
import { expect, test } from 'vitest';
import type { RecordedUpdate } from '../../../services/provisioner/model/node-record.ts';
import { isOpen } from '../../../services/provisioner/model/node-record.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { Simulation, type SimulationOptions } from '../simulation/simulation.ts';
import { SimulatedStorage } from '../simulation/storage.ts';
import { type FaultName, type FaultStep, faults, steps, updateFailures, updateSteps } from '../table.ts';
import { faultPoints, toFault, variantsOf } from './cell.ts';

const timeoutMs = 1_200_000;

/** Signing dominates the test time, so only the tests that reach a certificate request one. */
const withCertificate = { issue_certificate: { tls: { directory: '/etc/tls' } } };

/** Returns a site with one confirmed node, whose helper's reply the test can change. */
async function open(options: SimulationOptions = {}, more: object = {}) {
  const site = { role: 'old', more };
  const simulation: Simulation = await Simulation.open({
    nodeKeys: true,
    storage: new SimulatedStorage(),
    settings: { server_jwt_validity: 120_000 },
    decide: async (input) => ({
      ...(await simulation.site.defaultReply(input)),
      configuration: { role: site.role, 'plugin.choria.server.provision': 'false' },
      ...site.more,
    }),
    ...options,
  });
  const node = simulation.addNode('n1.example.net');
  const record = () => simulation.provisioner?.records.get(node.identity);
  node.start();
  await simulation.until(() => record()?.checkIn !== undefined, timeoutMs, 'the first check-in');
  const count = (type: string) => simulation.history.events.filter((event) => event.type === type).length;

  async function resultOf(kind: 'update' | 'renewal', runId?: string): Promise<RecordedUpdate> {
    const result = () => {
      const update = record()?.[kind];
      return isOpen(update) || (runId && record()?.[kind]?.runId !== runId) ? undefined : record()?.[kind];
    };
    await simulation.until(() => result() !== undefined, timeoutMs, `the result of the ${kind}`);
    return result() ?? expect.fail();
  }

  async function update(force = false, revision = ''): Promise<RecordedUpdate> {
    await simulation.until(
      () => simulation.provisioner?.isServing === true && !simulation.provisioner.pause.record,
      timeoutMs,
    );
    const request = { by: 'operator', force, revision, deadline: simulation.clock.now() + 600_000 };
    const requested = simulation.provisioner?.updater.request(node.identity, request);
    const result = resultOf('update', record()?.update?.runId);
    await Promise.all([requested, result]);
    return await result;
  }

  async function expectConfigured(role: string): Promise<void> {
    await simulation.until(() => node.phase === 'CONFIGURED', timeoutMs);
    const { settings, problems } = await node.onDisk();
    expect([settings.get('role'), problems], simulation.describe()).toEqual([role, []]);
    expect([count('RUN_STARTED'), count('NODE_CONFIRMED')], simulation.describe()).toEqual([1, 1]);
    expect(await simulation.problems(), simulation.describe()).toEqual([]);
  }

  /** A node that an older release has provisioned has none either. */
  async function loseDeliveries(): Promise<void> {
    const entry = await simulation.keyedStore.get('deliveries', node.identity);
    await simulation.keyedStore.delete('deliveries', node.identity, entry?.version ?? expect.fail());
  }

  return { simulation, node, site, record, count, resultOf, update, expectConfigured, loseDeliveries };
}

/** The cells of one step share a site, which saves a provisioning each. */
function cellsOf(kind: 'update' | 'renewal', step: FaultStep) {
  const more = steps.indexOf(step) >= steps.indexOf('PREPARE_CERTIFICATES') ? withCertificate : {};
  const settings = kind === 'renewal' ? { server_jwt_validity: 60_000 } : {};
  let opening: ReturnType<typeof open> | undefined;
  return async function* (fault: FaultName) {
    opening ??= open({ features: { pki: step === 'GENERATE_CSR' }, settings }, more);
    const scene = await opening;
    const { simulation, node, site } = scene;
    const point = faultPoints[step];
    const target = point === 'Signing' || point === 'Signer' ? '*' : node.identity;
    for (const variant of variantsOf(step, fault)) {
      simulation.faults.at(target, point, 1, toFault(simulation, node, fault, variant));
      const oldRole = site.role;
      site.role = `${fault} ${variant}`;
      // An update keeps a certificate whose names have not changed.
      if (step.endsWith('_CERTIFICATES'))
        site.more = {
          issue_certificate: { tls: { directory: '/etc/tls', names: [`n${node.boots}.example.org`] } },
        };
      yield { ...scene, oldRole };
      expect(simulation.faults.untriggered).toEqual([]);
    }
  };
}

for (const step of updateSteps) {
  const cells = cellsOf('update', step);
  test.each(faults)(`in an update, ${step} × %s leaves all old or all new files`, async (fault) => {
    const reason = updateFailures[step]?.[fault];
    for await (const { site, oldRole, update, count, expectConfigured } of cells(fault)) {
      const confirmed = count('UPDATE_CONFIRMED');
      expect(await update()).toMatchObject(reason ? { state: 'FAILED', reason } : { state: 'CONFIRMED' });
      await expectConfigured(reason ? oldRole : site.role);
      expect(await update()).toMatchObject({ state: reason ? 'CONFIRMED' : 'UNCHANGED' });
      await expectConfigured(site.role);
      expect(count('UPDATE_CONFIRMED')).toBe(confirmed + 1);
    }
  });
}

// At the other steps, a renewal does the same as an update.
for (const step of ['GENERATE_CSR', 'HELPER', 'CONFIGURE', 'RESTART'] as const) {
  const cells = cellsOf('renewal', step);
  test.each(faults)(`in a renewal, ${step} × %s still ends with new credentials only`, async (fault) => {
    for await (const { simulation, record, expectConfigured } of cells(fault)) {
      const expiry = record()?.credentialExpiresAt ?? expect.fail();
      await simulation.until(() => (record()?.credentialExpiresAt ?? 0) > expiry, timeoutMs, 'a renewal');
      await expectConfigured('old');
    }
  });
}

test.each(['ARRIVES', 'DONE'] as const)(
  'an update survives a crash when its stored delivery %s',
  async (when) => {
    const { simulation, site, update, expectConfigured } = await open();
    simulation.faults.at('*', 'Store deliveries', 1, {
      kind: 'DO',
      when,
      act: () => simulation.crashProvisioner(),
    });
    site.role = 'new';
    expect(await update()).toMatchObject({ state: 'CONFIRMED' });
    await expectConfigured('new');
  },
);

test('a power cut at any write of an update leaves all old or all new files', async () => {
  const { node, site, update, count, expectConfigured } = await open({ settings: {} }, withCertificate);
  for (let operation = 1; node.crashes === operation - 1; operation++) {
    site.role = `cut at ${operation}`;
    node.cutPowerAt(operation);
    expect(await update(), site.role).toMatchObject({ state: 'CONFIRMED' });
    await expectConfigured(site.role);
    expect(count('UPDATE_CONFIRMED')).toBe(operation);
  }
  expect(node.crashes).toBeGreaterThan(20);
});

test('only a forced update sends an unchanged configuration', async () => {
  const { update, simulation, node } = await open({ settings: {} });
  const sent = () => simulation.faults.count(node.identity, 'Configure');
  expect([(await update()).state, sent()]).toEqual(['UNCHANGED', 1]);
  expect([(await update(true)).state, sent()]).toEqual(['CONFIRMED', 2]);
});

test.each([
  [{ refuse: true }, 'NODE_REFUSED'],
  [{ shutdown: true }, 'NOT_UPDATABLE'],
  [{ upgrade: '2.0.0' }, 'NOT_UPDATABLE'],
  [{ configuration: { 'plugin.choria.server.provision': 'true' } }, 'PROVISIONING_ENABLED'],
])('an update with the reply %j fails with %s', async (more, reason) => {
  const { site, update, expectConfigured } = await open({ settings: {}, features: { upgrades: true } });
  Object.assign(site, { role: 'new', more });
  expect(await update()).toMatchObject({ state: 'FAILED', reason });
  await expectConfigured('old');
});

test.each([
  [{ refuse: true }, false, 'NODE_REFUSED'],
  [{ shutdown: true }, false, 'NOT_UPDATABLE'],
  [{ defer: true }, false, ''],
  [{ configuration: 'invalid' }, false, ''],
  [{ defer: true }, true, 'DEFERRED'],
  [{ certificate: '', ca: '' }, true, 'NOT_UPDATABLE'],
])('a renewal with the reply %j, if the helper signs: %s, has the reason "%s"', async (more, pki, reason) => {
  const { site, resultOf, expectConfigured } = await open({ features: { pki } });
  Object.assign(site, { role: 'new', more });
  expect(await resultOf('renewal')).toMatchObject({ state: reason ? 'FAILED' : 'CONFIRMED', reason });
  await expectConfigured('old');
});

test('a renewal that would gain no time sends nothing', async () => {
  const { simulation, node, site, update, resultOf } = await open({ settings: {} });
  site.more = { server_claims: { exp: Math.floor(simulation.clock.now() / 1000) + 300 } };
  await update(true);
  expect(await resultOf('renewal')).toMatchObject({ state: 'FAILED', reason: 'NOT_UPDATABLE' });
  expect(simulation.faults.count(node.identity, 'Configure')).toBe(2);
});

test('a pause holds renewals back until it ends', async () => {
  const { simulation, count, resultOf } = await open();
  simulation.pause();
  await simulation.advance(100_000);
  expect(count('UPDATE_STARTED')).toBe(0);
  simulation.resume();
  expect(await resultOf('renewal')).toMatchObject({ state: 'CONFIRMED' });
});

test('an update of a node that is down fails as unreachable', async () => {
  const { node, update } = await open({ settings: {} });
  node.vanish();
  expect(await update()).toMatchObject({ state: 'FAILED', reason: 'UNREACHABLE' });
});

test('an update that the node confirms late is first reported as missed', async () => {
  const { simulation, node, site, update, record } = await open({ settings: {} });
  simulation.faults.at(node.identity, 'Restart', 1, {
    kind: 'DO',
    when: 'ANSWERED',
    act: () => node.crash({ downMs: 300_000 }),
  });
  site.role = 'new';
  expect(await update()).toMatchObject({ state: 'FAILED', reason: 'CONFIRMATION_MISSED' });
  await simulation.until(() => record()?.update?.state === 'CONFIRMED', timeoutMs);
});

test.each(['renewal', 'update'] as const)(
  'a node that is refused in its %s is not renewed until the helper accepts it again',
  async (kind) => {
    const { simulation, site, record, count, resultOf, update } = await open();
    site.more = { refuse: true };
    expect(await (kind === 'update' ? update() : resultOf(kind))).toMatchObject({ reason: 'NODE_REFUSED' });
    site.more = { configuration: 'invalid' };
    await simulation.advance(100_000);
    expect([record()?.renewal?.reason, count('UPDATE_CONFIRMED')]).toEqual(['HELPER_INVALID', 0]);
    site.more = {};
    await simulation.until(() => count('UPDATE_CONFIRMED') === 1, timeoutMs);
    site.more = { configuration: 'invalid' };
    await simulation.until(() => count('UPDATE_CONFIRMED') === 2, timeoutMs);
  },
);

test('a node that is retired during the helper call of a renewal receives nothing', async () => {
  const { simulation, node, resultOf } = await open();
  const act = async () =>
    void (await simulation.provisioner?.bindingCommands.retire(node.identity, 'operator'));
  simulation.faults.at(node.identity, 'Helper', 1, { kind: 'DO', when: 'ARRIVES', act });
  expect(await resultOf('renewal')).toMatchObject({ state: 'FAILED', reason: 'NODE_RETIRED' });
  await simulation.advance(120_000);
  expect(simulation.faults.count(node.identity, 'Configure')).toBe(1);
});

test.each([
  [{}, ['mcollective']],
  [{ server_claims: { collectives: ['admin'] } }, ['admin']],
  [withCertificate, ['mcollective']],
])(
  'without a stored delivery, a renewal with the reply %j grants %j, and adds no file',
  async (more, collectives) => {
    const { node, site, record, resultOf, update, loseDeliveries, expectConfigured } = await open();
    await loseDeliveries();
    Object.assign(site, { role: 'new', more });
    expect(await resultOf('renewal')).toMatchObject({ state: 'CONFIRMED' });
    expect(decodeJwt(String(await node.files.read(`${node.directory}/server.jwt`)))).toMatchObject({
      collectives,
    });
    expect(await node.files.list(`${node.directory}/helper-files`)).toEqual([]);
    await expectConfigured('old');
    expect(await update()).toMatchObject({ state: 'CONFIRMED' });
    await expectConfigured('new');
    expect(record()?.renewal?.state).not.toBe('FAILED');
  },
);

test('an edit after the first renewal without a stored delivery waits for an update', async () => {
  const { simulation, node, site, count, resultOf, loseDeliveries } = await open();
  await loseDeliveries();
  await resultOf('renewal');
  site.more = { server_claims: { ou: 'unreleased' } };
  await simulation.until(() => count('UPDATE_CONFIRMED') === 2, timeoutMs, 'the next renewal');
  expect(decodeJwt(String(await node.files.read(`${node.directory}/server.jwt`))).ou).toBe('choria');
});

test('a run that the node rejects fails at the first attempt', async () => {
  const { simulation, node, site, resultOf, loseDeliveries } = await open({
    // Without the list of credentials, the agent accepts no other claims in a renewal.
    wrapAgent: (agent) => ({
      ...agent,
      configure: (caller, sent, limits) =>
        agent.configure(caller, { ...sent, credentials: undefined }, limits),
    }),
  });
  await loseDeliveries();
  site.more = { server_claims: { ou: 'other' } };
  expect((await resultOf('renewal')).message).toContain('server_jwt');
  expect(simulation.faults.count(node.identity, 'Helper')).toBe(2);
});

test('an installed update whose delivery is lost is confirmed, and does not block renewals', async () => {
  const { simulation, node, site, update, count, loseDeliveries } = await open();
  const act = async () => {
    simulation.crashProvisioner();
    await loseDeliveries();
  };
  simulation.faults.at(node.identity, 'Restart', 1, { kind: 'DO', when: 'DONE', act });
  site.role = 'new';
  expect(await update()).toMatchObject({ state: 'CONFIRMED' });
  await simulation.until(() => count('UPDATE_CONFIRMED') === 2, timeoutMs, 'a renewal');
});

test('a check-in resumes an open update that has no worker', async () => {
  const { simulation, node, site, record, resultOf } = await open({ settings: {} });
  site.role = 'new';
  const request = { by: 'operator', force: false, revision: '', deadline: simulation.clock.now() + 600_000 };
  const { identity } = node;
  simulation.provisioner?.records.publish({
    type: 'UPDATE_STARTED',
    identity,
    runId: newRunId(),
    renewal: false,
    ...request,
  });
  expect(record()?.update?.state).toBe('PENDING');
  expect(await resultOf('update')).toMatchObject({ state: 'CONFIRMED' });
});

test.each([
  ['RESTART', 'Helper', 'CONFIRMED'],
  ['RESTART', 'Configure', 'CONFIRMED'],
  ['REPROVISION', 'Helper', 'FAILED'],
  ['REPROVISION', 'Configure', 'FAILED'],
] as const)(
  "an operator's %s after %s leaves the update %s, and the node whole",
  async (action, point, state) => {
    const { simulation, node, site, update, record } = await open({ settings: {} });
    const request = { identity: node.identity, by: 'operator', address: '' };
    const { signal } = new AbortController();
    const act = async () => void (await simulation.provisioner?.control.stop(action, request, signal));
    simulation.faults.at(node.identity, point, 1, { kind: 'DO', when: 'DONE', act });
    site.role = 'new';
    expect(await update()).toMatchObject({ state });
    await simulation.until(() => record()?.state === 'CONFIRMED' && node.phase === 'CONFIGURED', timeoutMs);
    expect((await node.onDisk()).settings.get('role')).toBe('new');
    expect([await simulation.problems(), simulation.faults.untriggered]).toEqual([[], []]);
  },
);

test('an update that is requested during a renewal follows it', async () => {
  const { simulation, node, site, update, record, expectConfigured } = await open();
  simulation.faults.at(node.identity, 'GetInventory', 1, { kind: 'HANG' });
  await simulation.until(() => isOpen(record()?.renewal), timeoutMs);
  site.role = 'new';
  const { runId, state } = await update();
  expect([state, record()?.renewal?.state, record()?.updatedBy]).toEqual(['CONFIRMED', 'CONFIRMED', runId]);
  await expectConfigured('new');
});

test("an update for a revision of the profiles does not send the helper's reply after that revision", async () => {
  const { site, update, expectConfigured } = await open({ settings: {} });
  site.role = 'new';
  expect(await update(false, 'abc')).toMatchObject({ state: 'FAILED', reason: 'PROFILES_CHANGED' });
  await expectConfigured('old');
});
