// Tests which ephemeral names are forgotten, and what happens to their machines afterwards.

import { expect, test } from 'vitest';
import { parseFingerprint } from '../../../../shared/trust/node-key.ts';
import { Operator } from '../renewal/operator.ts';
import type { RolloutMonitor } from '../renewal/rollout-monitor.ts';
import { complete } from '../renewal/scene.ts';
import { EphemeralSite, hourMs, minuteMs } from './site.ts';

test('forgets a silent name with all its data, and gives it to another machine', async () => {
  const site = await EphemeralSite.open();
  const node = await site.confirmed('n1');
  expect(site.traces(node).sort()).toEqual(['bindings', 'deliveries', 'record']);
  node.vanish();
  expect(await site.forgotten('n1', 37 * minuteMs)).toBeGreaterThan(28);
  expect(site.traces(node)).toEqual([]);
  await site.confirmed('n1');
  expect(site.changes('n1')).toEqual(['ENROLLED', 'FORGOTTEN', 'ENROLLED']);
});

test.each([0, 2, 4])(
  'counts the silence from a stop that is announced in minute %i of an hour',
  async (minutes) => {
    const site = await EphemeralSite.open();
    const node = await site.confirmed('n1');
    await site.simulation.advance(hourMs + minutes * minuteMs);
    node.reboot(2 * hourMs);
    expect(await site.forgotten('n1', 37 * minuteMs)).toBeGreaterThanOrEqual(30);
  },
);

test('waits for four missed check-ins if they take longer than the duration', async () => {
  const site = await EphemeralSite.open();
  const node = await site.confirmed('n1', await site.token({ ephemeralSeconds: 60 }));
  await site.simulation.advance(hourMs);
  const { faults } = site.simulation;
  faults.at('n1', 'Report', 1, { kind: 'DO', when: 'DONE', act: () => node.vanish() });
  await site.simulation.until(() => node.isGone, hourMs);
  expect(await site.forgotten('n1', 30 * minuteMs)).toBeGreaterThanOrEqual(20);
});

test('keeps retirements and permanent names, also after an ephemeral machine has replaced one', async () => {
  const site = await EphemeralSite.open();
  const { simulation } = site;
  const commands = simulation.provisioner?.bindingCommands;
  const retired = await site.confirmed('retired');
  await complete(site, commands?.retire(retired.identity, 'eve'));
  const replaced = await site.confirmed('replaced', simulation.site.token);
  const ordinary = await site.confirmed('ordinary', simulation.site.token);
  for (const node of [retired, replaced, ordinary]) node.vanish();
  await commands?.allowRebind(replaced.identity, hourMs, 'eve');
  (await site.confirmed('replaced')).vanish();
  await simulation.advance(4 * hourMs);
  expect(['retired', 'ordinary', 'replaced'].map((name) => site.changes(name).at(-1))).toEqual([
    'RETIRED',
    'ENROLLED',
    'REBOUND',
  ]);
});

test('frees the name of the only node for a successor that waits for it', async () => {
  const site = await EphemeralSite.open();
  site.permanent.vanish();
  (await site.confirmed('n1')).vanish();
  await site.simulation.advance(3 * hourMs);
  expect(site.changes('n1')).toEqual(['ENROLLED']);
  await site.confirmed('n1');
  expect(site.changes('n1')).toEqual(['ENROLLED', 'FORGOTTEN', 'ENROLLED']);
});

test.each([
  ['is deferred', {}, ['ENROLLED']],
  ['waits for approval', { requiresApproval: true }, []],
])('keeps a machine that %s for as long as it reports, and then forgets it', async (_, token, changes) => {
  const reply = { configuration: { 'plugin.choria.server.provision': 'false' } };
  const site = await EphemeralSite.open({
    decide: ({ identity }) => (identity === 'n1' ? { defer: true } : reply),
  });
  const node = await site.boot('n1', await site.token({ ephemeralSeconds: 60, ...token }));
  await site.simulation.advance(hourMs);
  expect(site.changes('n1')).toEqual(changes);
  expect(site.traces(node)).toContain('record');
  node.vanish();
  await site.forgotten('n1', 40 * minuteMs);
  expect(site.traces(node)).toEqual([]);
});

test('forgets a node that vanishes during its run only after the run has ended', async () => {
  const site = await EphemeralSite.open();
  const node = await site.boot('n1', await site.token({ ephemeralSeconds: 60 }));
  site.simulation.faults.at('n1', 'Restart', 1, { kind: 'DO', when: 'DONE', act: () => node.vanish() });
  await site.forgotten('n1');
  await site.simulation.advance(hourMs);
  expect(site.simulation.history.of('n1').lines.at(-1)).toBe('BINDING_CHANGED');
  expect(site.traces(node)).toEqual([]);
});

test.each(['LOSE_REQUEST', 'LOSE_REPLY', 'CRASH'] as const)(
  'leaves nothing after %s at the deletion',
  async (kind) => {
    const site = await EphemeralSite.open();
    const { simulation } = site;
    const node = await site.confirmed('n1');
    node.vanish();
    const act = () => simulation.crashProvisioner();
    simulation.faults.at(
      '*',
      'Store bindings',
      1,
      kind === 'CRASH' ? { kind: 'DO', when: 'DONE', act } : { kind },
    );
    await site.forgotten('n1');
    expect([site.traces(node), simulation.faults.untriggered]).toEqual([[], []]);
  },
);

test('a rollout skips a forgotten node, and leaves no claim on one that vanishes during its update', async () => {
  const site = await EphemeralSite.open();
  const { simulation } = site;
  const token = await site.token({ ephemeralSeconds: 60 });
  const [early, late] = [await site.confirmed('early', token), await site.confirmed('vanishing', token)];
  early.vanish();
  await site.forgotten('early');
  simulation.faults.at('vanishing', 'Restart', 1, { kind: 'DO', when: 'DONE', act: () => late.vanish() });
  const provisioner = simulation.provisioner ?? expect.fail();
  const { rollouts } = new Operator(provisioner, simulation, {} as RolloutMonitor);
  const request = {
    identities: ['early', 'permanent', 'vanishing'],
    fingerprints: [],
    revision: '',
    force: true,
  };
  const limits = { batchSize: 1, maxFailures: 9, waitMs: 15 * minuteMs };
  const { id } = await rollouts.start({ operation: 'UPDATE', ...request, ...limits }, 'eve');
  await site.forgotten('vanishing');
  await simulation.advance(hourMs);
  expect(await provisioner.rolloutSite.store.get(id)).toMatchObject({
    state: 'FINISHED',
    counts: { SKIPPED: 1, FAILED: 1, SUCCEEDED: 1 },
  });
  expect([site.traces(early), site.traces(late)]).toEqual([[], []]);
});

/** Returns a site that has forgotten the running node n1, which can report again from now on. */
async function afterForgetting(
  token: Parameters<EphemeralSite['token']>[0],
  options: Parameters<typeof EphemeralSite.open>[0] = {},
) {
  const site = await EphemeralSite.open({ ...options, settings: { server_jwt_validity: 3 * hourMs } });
  const expiresAt = token?.expiresAt && site.simulation.clock.now() / 1000 + token.expiresAt;
  const node = await site.confirmed('n1', await site.token({ ...token, ...(expiresAt && { expiresAt }) }));
  site.cutOff((identity) => identity === 'n1');
  await site.forgotten('n1');
  site.cutOff(() => false);
  return { site, node };
}

test.each([false, true])(
  'enrols a returning node with the use that it spent; rebooted: %s',
  async (isRebooted) => {
    const { site, node } = await afterForgetting({ maxUses: 1 });
    if (isRebooted) node.crash();
    await site.simulation.advance(2 * minuteMs);
    expect(site.changes('n1')).toEqual(['ENROLLED', 'FORGOTTEN', 'ENROLLED']);
    expect(site.simulation.provisioner?.records.get(node.identity)).toMatchObject({ state: 'CONFIRMED' });
    expect([node.commits.length, site.refusals('n1'), site.simulation.warnings]).toEqual([2, '', []]);
    node.vanish();
    await site.forgotten('n1');
    expect(site.traces(node)).toEqual(['uses']);
  },
);

test('does not confirm or bind a returning node that the site now refuses', async () => {
  let reply: object = { configuration: { 'plugin.choria.server.provision': 'false' } };
  const { site, node } = await afterForgetting({}, { decide: () => reply });
  reply = { refuse: true };
  await site.simulation.advance(10 * minuteMs);
  expect(site.simulation.provisioner?.records.get(node.identity)).toMatchObject({ reason: 'NODE_REFUSED' });
  expect([node.commits.length, await site.binding(node)]).toEqual([1, undefined]);
});

test('forgets a name that was approved after its machine had vanished', async () => {
  const site = await EphemeralSite.open();
  const node = await site.boot('n1', await site.token({ requiresApproval: true }));
  await site.simulation.advance(minuteMs);
  node.vanish();
  const { provisioner } = site.simulation;
  const nodeKey = provisioner?.refusals.list({ identity: 'n1', limit: 1 }).refusals[0]?.nodeKey;
  const approval = { identity: node.identity, nodeKey: parseFingerprint(nodeKey ?? ''), unverified: false };
  await provisioner?.bindingCommands.approve(approval, 'eve');
  await site.forgotten('n1');
  expect(site.changes('n1')).toEqual(['APPROVED', 'FORGOTTEN']);
});

test('renews the credentials of a node that has returned', async () => {
  const { site } = await afterForgetting({});
  await site.simulation.advance(3 * hourMs);
  expect(site.simulation.history.of('n1').lines).toContain('UPDATE_CONFIRMED');
});

test('refuses a returning node whose token has expired until an operator approves it', async () => {
  const { site, node } = await afterForgetting({ expiresAt: 600 });
  await site.simulation.advance(hourMs);
  expect(site.refusals('n1')).toMatch(/^KEY_UNKNOWN: .* the token expired/);
  expect(site.traces(node)).toEqual([]);
  const { provisioner } = site.simulation;
  const nodeKey = provisioner?.refusals.list({ identity: 'n1', limit: 1 }).refusals[0]?.nodeKey;
  const approval = { identity: node.identity, nodeKey: parseFingerprint(nodeKey ?? ''), unverified: false };
  await provisioner?.bindingCommands.approve(approval, 'eve');
  await site.simulation.advance(10 * minuteMs);
  expect(provisioner?.records.get(node.identity)).toMatchObject({ state: 'CONFIRMED' });
  expect(await site.binding(node)).toMatchObject({ approvedBy: 'eve', ephemeralMs: 30 * minuteMs });
});

test('refuses a returning node whose name another machine has taken', async () => {
  const { site, node } = await afterForgetting({});
  node.crash({ downMs: 10 * minuteMs });
  await site.confirmed('n1');
  const binding = await site.binding(node);
  await site.simulation.advance(hourMs);
  expect(await site.binding(node)).toEqual(binding);
  expect(site.simulation.discovery?.refusals.list({ identity: 'n1', limit: 9 }).refusals).toMatchObject([
    { reason: 'KEY_MISMATCH' },
  ]);
});
