// Tests rollouts together with the real planner, updater and agent core, on the fake clock.

import { randomUUID } from 'node:crypto';
import { describe, expect, onTestFinished, test } from 'vitest';
import { withoutSecret } from '../../../../services/provisioner/model/fingerprint.ts';
import { isOpen } from '../../../../services/provisioner/model/node-record.ts';
import {
  absentPositions,
  isActive,
  untouchedCount,
} from '../../../../services/provisioner/updates/rollouts/rollout.ts';
import type { RolloutRequest } from '../../../../services/provisioner/updates/rollouts/rollouts.ts';
import { newAuthority } from '../../simulation/issuer.ts';
import { readDisk } from './disk.ts';
import { paths } from './paths.ts';
import { complete, openScene, type SceneOptions } from './scene.ts';
import { hourMs, identities, minuteMs, SiteConfiguration } from './site-configuration.ts';

const [n1, n2, n3] = identities;
const keyPath = 'etc/tls/key.pem';
const contentKeys = ['configuration', 'files', 'server_claims', 'certificate', 'ssh_host_certificate'];
const withoutContent = Object.fromEntries(contentKeys.map((key) => [key, undefined]));

/** Opens a site of four nodes whose motd has been edited. */
async function open({
  settings,
  hasProfiles = true,
  proxies = [],
  ...options
}: SceneOptions & { hasProfiles?: boolean; proxies?: string[] } = {}) {
  const site = await SiteConfiguration.open(hasProfiles, 4, proxies);
  const scene = await openScene(site, {
    pollMs: 0,
    delayMs: () => 2_000,
    ...options,
    settings: { update_catch_up: hourMs, ...settings },
  });
  const { simulation, monitors } = scene;
  onTestFinished(() =>
    expect([...monitors.flatMap(({ violations }) => [...violations]), ...simulation.errors]).toEqual([]),
  );
  await site.edit({ motd: 'new' });
  const operator = () => scene.operator() ?? expect.fail();
  const node = (identity: string) =>
    simulation.nodes.find((each) => each.identity === identity) ?? expect.fail();
  const workload = (identity: string) =>
    monitors.find((each) => each.node.identity === identity)?.workload ?? expect.fail();
  const record = (identity: string) => operator().provisioner.records.get(node(identity).identity);
  /** One character for each node: + if it has the edit. */
  const updated = () => monitors.map(({ disk }) => (disk.read(paths.motd) === 'motd 0' ? '-' : '+')).join('');
  // Each node of this site has a profile of its own, which would make every node a first node.
  const profiles = site.identities.map(() => 'shared');
  const start = (over: Partial<RolloutRequest> = {}) =>
    complete(scene, operator().updateAll({ batchSize: 2, profiles, ...over }));
  /** Waits for the end of the newest rollout. */
  const end = async () => {
    const { store } = operator().provisioner.rolloutSite;
    for (let seconds = 0; seconds < 1_800; seconds++) {
      const [rollout = expect.fail()] = await store.list();
      if (!isActive(rollout)) {
        const nodes = (await store.entries(rollout, 0)).flatMap((entry) => entry.node ?? []);
        const counts = {
          failed: rollout.counts.FAILED,
          unfinished: rollout.counts.UNFINISHED,
          absent: absentPositions(rollout).length,
          untouched: untouchedCount(rollout),
        };
        const reasons = Object.fromEntries(nodes.map(({ identity, reason }) => [identity, reason]));
        return {
          end: rollout.stop?.reason ?? rollout.state,
          updated: updated(),
          ...counts,
          reasons,
          seconds,
        };
      }
      await simulation.advance(1_000);
    }
    return expect.fail('the rollout does not end');
  };
  const roll = (over: Partial<RolloutRequest> = {}) => start(over).then(end);
  const update = async (identity: string, force = false) => {
    await complete(scene, operator().update(node(identity).identity, force));
    await simulation.until(() => !isOpen(record(identity)?.update), hourMs);
    return record(identity)?.update;
  };
  const until = (condition: () => boolean) => simulation.until(condition, hourMs);
  const backUp = async () => {
    const backup = { keyedStore: simulation.keyedStore.copy(), storage: await simulation.storage?.copy() };
    return async () => {
      simulation.crashProvisioner();
      Object.assign(simulation, backup);
      Object.assign(simulation.storage ?? {}, { logId: randomUUID() });
      await simulation.advance(minuteMs);
    };
  };
  return { ...scene, operator, node, workload, record, updated, start, end, roll, update, until, backUp };
}

describe('the plan', () => {
  test.each([false, true])(
    'a node that has lost its profile reaches the helper only on request (restore: %s)',
    async (isRestored) => {
      const { site, simulation, operator, roll, update, backUp, record } = await open();
      const restore = await backUp();
      await update(n1);
      if (isRestored) await restore();
      site.overrides[n1] = { match: { identity: 'typo' } };
      await site.edit({ motd: 'newer' });
      expect((await operator().plan()).nodes[0]).toMatchObject({ result: 'FAILED', reason: 'PROFILE_LOST' });
      expect(await update(n1, true)).toMatchObject({ state: 'FAILED', reason: 'PROFILE_LOST' });
      await simulation.advance(2 * minuteMs);
      expect([simulation.faults.count(n1, 'Helper'), record(n1)?.assessment?.isProfileLost]).toEqual([
        0,
        true,
      ]);
      expect(await roll({ allowRemoval: true, isNamed: isRestored })).toMatchObject({
        end: 'FINISHED',
        failed: 0,
      });
      expect([record(n1)?.profile, (await update(n1))?.state]).toEqual([undefined, 'UNCHANGED']);
    },
  );

  test('a node whose agent is too old fails, and the rollout goes on', async () => {
    const { site, roll } = await open();
    site.oldAgent = n1;
    expect(await roll()).toMatchObject({ updated: '-+++', failed: 1, reasons: { [n1]: 'AGENT_TOO_OLD' } });
  });

  test('a certificate is removed only if the plan says so, or on request', async () => {
    const { site, roll, update, backUp } = await open();
    const restore = await backUp();
    await update(n1);
    await restore();
    for (const identity of [n1, n2]) site.overrides[identity] = { certificate: undefined };
    await site.edit({});
    const haveKeys = () => [n1, n2].map((identity) => site.diskOf(identity).read(keyPath) !== undefined);
    expect(await roll({ isNamed: true })).toMatchObject({
      end: 'FINISHED',
      reasons: { [n1]: 'REMOVAL_NOT_PLANNED' },
    });
    expect([(await update(n1, true))?.reason, ...haveKeys()]).toEqual(['REMOVAL_NOT_PLANNED', true, false]);
    expect(await roll({ allowRemoval: true })).toMatchObject({ reasons: { [n1]: 'CONTENT_UNKNOWN' } });
    await roll({ allowRemoval: true, isNamed: true });
    expect(haveKeys()).toEqual([false, false]);
  });

  test.each([true, false])(
    'only an edit that concerns a remaining node stops a rollout (profiles: %s)',
    async (hasProfiles) => {
      const { site, operator, start, end, until, updated } = await open({ hasProfiles });
      await start({ batchSize: 1 });
      await until(() => updated() === '+---');
      site.overrides[n1] = { files: [] };
      await site.edit({});
      await until(() => updated() === '++--');
      await site.edit({ motd: 'unplanned' });
      expect(await end()).toMatchObject({
        end: 'PROFILES_CHANGED',
        updated: '++--',
        failed: 0,
        untouched: 2,
      });
      await site.edit({ motd: 'new' });
      await operator().steer('resume');
      expect(await end()).toMatchObject({ end: 'FINISHED', updated: '++++' });
    },
  );

  test.each([
    ['is withdrawn', '', { end: 'FINISHED', updated: '++-+', reasons: { [n3]: 'SECRET_MISSING' } }],
    ['changes', 'unplanned', { end: 'PROFILES_CHANGED', updated: '++--' }],
  ])(
    "the owner sends nothing if a node's secret %s, and the driver lacks it",
    async (_, password, expected) => {
      const { site, operator, start, end } = await open();
      site.overrides[n3] = {
        secrets: 'password',
        configuration: { 'plugin.choria.server.provision': 'false', key: '{{ secrets.password }}' },
      };
      await site.edit({ password: 'planned' });
      await start({ batchSize: 1 });
      const { evaluator } = operator().provisioner.rolloutSite;
      const fingerprint = evaluator.fingerprint.bind(evaluator);
      evaluator.fingerprint = async (record, mayCallHelper) =>
        record.identity === n3 ? withoutSecret : await fingerprint(record, mayCallHelper);
      await site.edit({ password });
      expect(await end()).toMatchObject(expected);
    },
  );

  test('a helper that writes a timestamp can still be rolled out', async () => {
    const { site, simulation, roll } = await open({ hasProfiles: false });
    site.overrides[n2] = {
      get action_policies() {
        return { 'stamp.policy': String(Math.floor(simulation.clock.now() / 1_000)) };
      },
    };
    expect(await roll()).toMatchObject({ end: 'FINISHED', updated: '++++' });
  });

  test('a node whose facts change after the plan waits for the next plan, and stops no other', async () => {
    let factsJson = '{"rack":"a"}';
    const { site, roll } = await open({ factsJson: () => factsJson });
    site.overrides[n1] = { action_policies: { 'rack.policy': { content: '{{ facts.rack }}' } } };
    await site.edit({});
    factsJson = '{"rack":"b"}';
    expect(await roll()).toMatchObject({
      end: 'FINISHED',
      updated: '-+++',
      reasons: { [n1]: 'PLAN_CHANGED' },
    });
    expect(await roll()).toMatchObject({ updated: '++++' });
  });

  test.each([true, false])(
    'an update waits for a fact that timed out (profiles: %s)',
    async (hasProfiles) => {
      const complete = '{"dmi":{"vendor":"Dell"}}';
      let factsJson = complete;
      const { site, update, updated } = await open({ hasProfiles, factsJson: () => factsJson });
      if (hasProfiles) site.overrides[n1] = { match: { identity: n1, facts: { 'dmi.vendor': 'Dell' } } };
      await site.edit({});
      factsJson = '{"missing_facts":["dmi.vendor"]}';
      const message = expect.stringContaining('facts.dmi.vendor');
      expect(await update(n1)).toMatchObject({ state: 'FAILED', reason: 'FACTS_MISSING', message });
      expect(updated()).toBe('----');
      factsJson = complete;
      await update(n1);
      expect(updated()).toBe('+---');
    },
  );

  test('a missing fact holds up only the renewal of a node that it could get refused', async () => {
    let factsJson = '{"dmi":{"vendor":"Dell"}}';
    const { site, record, simulation } = await open({ factsJson: () => factsJson });
    const facts = { 'dmi.vendor': 'Dell' };
    site.overrides[n1] = { match: { identity: n1, facts } };
    const refusing = { match: { identity: n2, facts }, refuse: 'sold' };
    site.overrides[n2] = { ...refusing, ...withoutContent };
    await site.edit({});
    factsJson = '{"missing_facts":["dmi.vendor"]}';
    const renewals = () => [n1, n2].map((identity) => record(identity)?.renewal);
    await simulation.until(() => renewals().every((each) => each && !isOpen(each)), 3 * hourMs);
    expect(renewals()).toMatchObject([{ state: 'CONFIRMED' }, { state: 'FAILED', reason: 'FACTS_MISSING' }]);
  });

  test.each([
    ['fails', 'PLAN_CHANGED'],
    ['varies', 'REMOVAL_NOT_PLANNED'],
  ])('a helper whose dry run %s removes no certificate unplanned', async (kind, reason) => {
    const { site, simulation, start, end } = await open({ hasProfiles: false });
    const stamped = {
      get action_policies() {
        return { 'stamp.policy': String(simulation.clock.now()) };
      },
    };
    site.overrides[n3] = kind === 'fails' ? { files: 1 } : stamped;
    await start();
    site.overrides[n3] = Object.assign(stamped, { certificate: undefined });
    expect(await end()).toMatchObject({ end: 'FINISHED', updated: '++-+', reasons: { [n3]: reason } });
    expect(site.diskOf(n3).read(keyPath)).toBeDefined();
  });

  test.each(['new labels', 'no stored input'])(
    'an unrelated edit does not stop at a node with %s',
    async (kind) => {
      const { site, simulation, operator, node, start, end } = await open();
      site.overrides[n3] = {
        action_policies: { 'zone.policy': { content: '{{ labels.zone | default: 0 }}' } },
      };
      await site.edit({});
      const { keyedStore } = simulation;
      if (kind === 'no stored input')
        await keyedStore.delete('deliveries', n3, (await keyedStore.get('deliveries', n3))?.version ?? '');
      await start({ batchSize: 1 });
      const { records } = operator().provisioner;
      const list = records.list.bind(records);
      records.list = async (...args) =>
        (await list(...args)).map((each) =>
          each.identity === node(n3).identity ? { ...each, labels: { zone: 'b' } } : each,
        );
      site.overrides[n1] = { msg: 'unrelated' };
      await site.edit({});
      expect(await end()).toMatchObject({
        end: 'FINISHED',
        updated: '++-+',
        reasons: { [n3]: 'PLAN_CHANGED' },
      });
    },
  );

  test('a CA that changes after the plan replaces no certificate', async () => {
    const { site, simulation, rollouts, start, end } = await open();
    await start();
    site.authorities.tls.current = await newAuthority(simulation.clock.now());
    expect([(await end()).updated, rollouts.compared, rollouts.widest]).toEqual(['++++', 4, 2]);
  });

  test('a CA that changes after the plan replaces no certificate beside a planned one', async () => {
    const { site, simulation, start, end } = await open({ proxies: [n2] });
    const certificate = site.diskOf(n2).read(paths.clientCertificate) ?? expect.fail();
    await site.edit({ names: [] });
    await start();
    await site.replaceCa('TLS_CERTIFICATE', simulation.clock.now());
    expect((await end()).updated).toBe('++++');
    expect(site.diskOf(n2).read(paths.clientCertificate)).toBe(certificate);
  });
});

describe('deadlines and cancellation', () => {
  test('no node begins after a stop, even if no call cancels its update', async () => {
    const { simulation, operator, record, start, until, updated } = await open();
    await start();
    await until(() => isOpen(record(n3)?.update));
    void operator().rollouts.close();
    await operator().steer('stop');
    await simulation.advance(10 * minuteMs);
    expect([updated(), record(n3)?.update?.reason]).toEqual(['+---', 'CANCELLED']);
  });

  test('no node begins while a stop waits for other nodes, even if no call cancels its update', async () => {
    const { site, simulation, operator, workload, record, roll } = await open({
      delayMs: (identity) => (identity > n2 ? 30_000 : 0),
    });
    await site.edit({ names: [] });
    workload(n2).hookFails = true;
    operator().provisioner.updater.cancel = async () => false;
    expect(await roll({ batchSize: 10 })).toMatchObject({ end: 'MAX_FAILURES', updated: '+---' });
    await simulation.advance(10 * minuteMs);
    expect([simulation.faults.count(n3, 'Configure'), record(n3)?.update?.reason]).toEqual([1, 'CANCELLED']);
  });

  test("an operator's cancellation is audited, and stops the rollout", async () => {
    const { simulation, operator, node, record, start, end, until } = await open();
    await start();
    await until(() => isOpen(record(n3)?.update));
    await operator().provisioner.updater.cancel(
      node(n3).identity,
      record(n3)?.update?.runId ?? '',
      'colleague',
    );
    expect(await end()).toMatchObject({ end: 'CANCELLED', failed: 0 });
    expect(simulation.history.events.filter(({ type }) => type === 'OPERATOR_COMMAND')).toMatchObject([
      { action: 'CANCEL_UPDATE', by: 'colleague' },
    ]);
  });

  test('a resumed rollout leaves places for the nodes that are still changing', async () => {
    const { simulation, operator, start, end, until } = await open({
      delayMs: (identity) => (identity === n2 ? 20_000 : 0),
    });
    await start({ batchSize: 1 });
    await until(() => simulation.faults.count(n2, 'Configure') === 2);
    await operator().steer('stop');
    await end();
    await operator().steer('resume');
    expect(await end()).toMatchObject({ end: 'FINISHED', updated: '++++' });
  });

  test('an update that times out is withdrawn', async () => {
    const { simulation, roll, updated } = await open({ delayMs: () => 8_000 });
    expect(await roll({ waitMs: 5_000 })).toMatchObject({ reasons: { [n1]: 'TIMEOUT' } });
    await simulation.advance(10 * minuteMs);
    expect(updated()).toBe('----');
  });

  test('a late node keeps its slot while it is changing', async () => {
    let calls = 0;
    const { roll, rollouts } = await open({
      delayMs: (identity) => (identity === n2 && calls++ > 0 ? 50_000 : 0),
    });
    expect(await roll({ batchSize: 1, maxFailures: 5, waitMs: 10_000 })).toMatchObject({
      updated: '++++',
      reasons: { [n2]: 'TIMEOUT' },
    });
    expect(rollouts.widest).toBe(1);
  });

  test("a delay at the site does not use up the node's wait", async () => {
    const { site, simulation, roll } = await open({
      delayMs: (identity): number => (simulation.faults.count(identity, 'Configure') > 1 ? 60_000 : 0),
    });
    const until = simulation.clock.now() + 570_000;
    await site.edit({ names: [] });
    simulation.faults.choose = ({ point }) =>
      point === 'Signer' && simulation.clock.now() < until ? [{ kind: 'LOSE_REQUEST' }] : [];
    expect(await roll()).toMatchObject({ end: 'FINISHED', failed: 0 });
  });

  test('the limit on failures withdraws the updates that have not begun', async () => {
    const { site, workload, roll } = await open({ delayMs: (identity) => (identity > n2 ? 30_000 : 0) });
    await site.edit({ names: [] });
    workload(n2).hookFails = true;
    expect(await roll({ batchSize: 10 })).toMatchObject({
      end: 'MAX_FAILURES',
      updated: '+---',
      failed: 1,
      untouched: 2,
    });
  });

  test("the first node of a later profile stops a rollout that has only the records' profiles", async () => {
    const { site, workload, roll } = await open();
    await site.edit({ names: [] });
    workload(n2).hookFails = true;
    expect(await roll({ profiles: [], batchSize: 1, maxFailures: 5 })).toMatchObject({
      end: 'FIRST_NODE_FAILED',
      updated: '+---',
    });
  });

  test('a node that is frozen after the plan is skipped, and so is a direct update of it', async () => {
    const { site, start, end, update } = await open();
    await start({ batchSize: 1 });
    site.overrides[n3] = { defer: 'audit' };
    await site.edit({});
    expect(await end()).toMatchObject({
      end: 'FINISHED',
      updated: '++-+',
      failed: 0,
      reasons: { [n3]: 'FROZEN' },
    });
    expect(await update(n3)).toMatchObject({ state: 'FAILED', reason: 'FROZEN' });
  });

  test('a pause leaves the queued nodes untouched', async () => {
    const { simulation, operator, record, start, end, until } = await open({ settings: { workers: 2 } });
    await start({ batchSize: 10 });
    await until(() => isOpen(record(n3)?.update));
    simulation.pause();
    expect(await end()).toMatchObject({ failed: 0, untouched: 3 });
    simulation.resume();
    await simulation.advance(0);
    await operator().steer('resume');
    expect(await end()).toMatchObject({ end: 'FINISHED', updated: '++++' });
  });

  test.each([
    ['Signer', 5, { end: 'FINISHED', updated: '++++' }],
    ['Signer', 60, { end: 'SITE_UNAVAILABLE', untouched: 4 }],
    ['Signing', 60, { end: 'SITE_UNAVAILABLE', untouched: 4 }],
    ['Store deliveries', 5, { end: 'FINISHED', updated: '++++' }],
  ])('an outage of the %s for %i minutes fails no node', async (point, minutes, expected) => {
    const { site, simulation, roll } = await open();
    const until = simulation.clock.now() + minutes * minuteMs;
    await site.edit({ names: [] });
    simulation.faults.choose = (call) =>
      call.point === point && simulation.clock.now() < until ? [{ kind: 'LOSE_REQUEST' }] : [];
    expect(await roll()).toMatchObject({ ...expected, failed: 0 });
  });

  test.each([
    ['crashDiscovery', 5],
    ['crashProvisioner', 20],
  ] as const)('%s for %i minutes fails no node', async (crash, minutes) => {
    const { simulation, start, end } = await open();
    await start();
    simulation[crash](minutes * minuteMs);
    await simulation.advance((minutes + 1) * minuteMs);
    expect(await end()).toMatchObject({ end: 'FINISHED', updated: '++++', failed: 0 });
  });

  test('a request joins only the same update, and a rollout waits for another', async () => {
    const { site, simulation, operator, node, roll, until } = await open();
    const request = (force: boolean) => operator().update(node(n1).identity, force);
    expect(await request(false)).toBe(await request(false));
    await expect(request(true)).rejects.toMatchObject({ reason: 'NODE_BUSY' });
    await until(() => simulation.faults.count(n1, 'Configure') === 2);
    await site.edit({ motd: 'corrected' });
    expect([(await roll()).failed, site.diskOf(n1).read(paths.motd)]).toEqual([0, 'corrected']);
  });

  test('a restore stops the restored rollout and its pending updates', async () => {
    const { record, start, end, until, backUp } = await open();
    await start();
    await until(() => isOpen(record(n3)?.update));
    await (await backUp())();
    expect(await end()).toMatchObject({ end: 'RESTORED', updated: '+---', untouched: 3 });
  });
});

describe('absent nodes', () => {
  /** Rolls out while the first three nodes are off for ten minutes. */
  async function miss(options: Parameters<typeof open>[0] = {}) {
    const scene = await open(options);
    await scene.site.edit({ names: [] });
    for (const identity of identities) scene.node(identity).crash({ downMs: 10 * minuteMs });
    const first = await scene.roll({ batchSize: 1 });
    expect(first).toMatchObject({ end: 'FINISHED', updated: '---+', absent: 3, failed: 0 });
    expect(first.seconds).toBeLessThan(20);
    return { ...scene, later: () => scene.simulation.advance(20 * minuteMs).then(scene.end) };
  }

  test.each([true, false])(
    'receive the update when they return, also after a restart (profiles: %s)',
    async (hasProfiles) => {
      const { site, simulation, later } = await miss({ hasProfiles });
      site.overrides[n2] = { files: [] };
      await site.edit({});
      simulation.crashProvisioner();
      expect(await later()).toMatchObject({
        end: 'FINISHED',
        updated: '+-++',
        absent: 0,
        unfinished: 1,
        reasons: { [n2]: 'PLAN_CHANGED' },
      });
    },
  );

  test('stop the rollout when they reach its limit on failures', async () => {
    const { workload, later } = await miss();
    for (const identity of identities) workload(identity).hookFails = true;
    expect(await later()).toMatchObject({ end: 'MAX_FAILURES', failed: 1 });
  });

  test.each([
    ['new', '---+'],
    ['reverted', '++++'],
  ])('follow the stop of a later rollout only if it had the same content: %s', async (motd, expected) => {
    const { site, operator, roll, later } = await miss();
    await site.edit({ motd });
    await roll();
    await operator().steer('stop');
    await site.edit({ motd: 'new' });
    expect((await later()).updated).toBe(expected);
  });

  test('wait until the dry run works again', async () => {
    const { site, later } = await miss({ hasProfiles: false });
    site.overrides[n1] = { files: 1 };
    expect((await later()).updated).toBe('-+++');
    delete site.overrides[n1];
    expect((await later()).updated).toBe('++++');
  });

  test('receive the update and new credentials if they return after their expiry', async () => {
    const { site, simulation, node, roll, end } = await open({
      pollMs: 30_000,
      settings: { update_catch_up: 24 * hourMs },
    });
    node(n1).crash({ downMs: 5 * hourMs });
    expect(await roll()).toMatchObject({ updated: '-+++', absent: 1 });
    await simulation.advance(5.5 * hourMs);
    expect(await end()).toMatchObject({ end: 'FINISHED', updated: '++++', unfinished: 0 });
    expect(readDisk(node(n1), site, simulation.clock.now()).problems).toEqual([]);
  });

  test('wait for the end of a pause', async () => {
    const { simulation, later } = await miss();
    simulation.pause();
    expect((await later()).updated).toBe('---+');
    simulation.resume();
    expect((await later()).updated).toBe('++++');
  });

  test.each([{ update_catch_up: 0 }, { update_catch_up: 5 * minuteMs }, { helper_dry_run: false }])(
    'receive nothing with %j',
    async (settings) => {
      const { later } = await miss({ settings, hasProfiles: false });
      expect((await later()).updated).toBe('---+');
    },
  );

  test.each(['stop', 'restore'])('receive nothing after a %s', async (event) => {
    const { operator, backUp, later } = await miss();
    await (event === 'stop' ? operator().steer('stop') : (await backUp())());
    expect((await later()).updated).toBe('---+');
  });
});
