// Restores old backups while a pipeline keeps merging: seeded histories, and the scripted rules of a restored store.
// RESTORE_SEEDS and RESTORE_FIRST_SEED select the histories.

import { describe, expect, test } from 'vitest';
import type { Random } from '../../../../shared/async/random.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { oneOf, seededRandom } from '../../../support/seeded-random.ts';
import { pick } from '../renewal/actions.ts';
import { restoreKinds } from '../renewal/backups.ts';
import { complete } from '../renewal/scene.ts';
import { contentOf, profileNames } from './content.ts';
import { type Backup, checkInMs, RestoredSite } from './restored-site.ts';

const { RESTORE_SEEDS, RESTORE_FIRST_SEED = '1' } = process.env;
const seeds = Array.from(
  { length: Number(RESTORE_SEEDS ?? 4) },
  (_, index) => Number(RESTORE_FIRST_SEED) + index,
);
const nodes = ['db1', 'db2', 'web1', 'web2'];
const laterNodes = ['db3', 'mail1', 'web3'];

type Action = (site: RestoredSite, random: Random, backups: Backup[]) => Promise<unknown>;

const merge: Action = (site, random) =>
  site.merge(oneOf(random, [...profileNames, 'mail']), { force: random() < 0.15, maxFailures: 3 });

const actions: readonly (readonly [weight: number, action: Action])[] = [
  [6, merge],
  [3, (site) => site.rotateSecret().then(() => site.merge())],
  [3, async (site, _, backups) => backups.push(await site.backUp())],
  [4, (site, random, backups) => site.restore(pick(random, backups), oneOf(random, restoreKinds))],
  [2, (site) => site.openSite()],
  [1, (site) => site.approveUnknown()],
  [1, (site) => site.repeatSecret()],
  [
    1,
    async (site, random) =>
      site.unknownContent.length > 0 && site.updateByName([pick(random, site.unknownContent)]),
  ],
  [2, (site, random) => complete(site.scene, site.scene.operator.updateAll({ force: random() < 0.3 }))],
  [
    2,
    async ({ scene }, random) =>
      scene.switchOff(pick(random, nodes), oneOf(random, [20_000, 200_000, 600_000])),
  ],
  [
    2,
    async ({ scene }, random) => {
      const identity = pick(random, laterNodes);
      if (!scene.ledger.disks.has(identity)) await scene.addMachine(identity);
    },
  ],
];

/** Does what `slipway identity open` prints, once every node is running again. */
async function followReport(site: RestoredSite): Promise<void> {
  await site.wait(600_000 + checkInMs);
  await site.repeatSecret();
  await site.openSite();
  await site.resultOf(await site.merge('mail'));
  await site.approveUnknown();
  await site.wait(checkInMs);
  if (site.unknownContent.length > 0) await site.updateByName(site.unknownContent);
  await site.wait(checkInMs);
}

test.each(seeds)(
  'no node goes back to older content without a person in the history of seed %i',
  async (seed) => {
    const random = seededRandom(seed);
    const site = await RestoredSite.open({ nodes, isCluster: seed % 2 === 0 });
    const { ledger, simulation } = site.scene;
    const backups = [await site.backUp()];
    const weighted = actions.flatMap(([weight, action]) => Array<Action>(weight).fill(action));
    for (let step = 0; step < 20; step++) {
      await pick(random, weighted)(site, random, backups);
      await site.wait(oneOf(random, [0, 1_000, 5_000, 30_000, 30_000, checkInMs]));
    }
    await followReport(site);
    const last = await site.resultOf(await site.merge());

    const history = ledger.lines.join('\n');
    expect([...site.regressions(), ...simulation.errors], history).toEqual([]);
    for (const identity of ledger.disks.keys())
      expect(ledger.onDisk(identity), `${identity}\n${history}`).toEqual(
        contentOf(site.head, identity, site.secret),
      );
    expect(last.result, history).toMatch(/SUCCEEDED|NO_UPDATES/);
    expect(site.problems, history).toEqual([]);
  },
);

describe('after a restore', () => {
  /** db1 has a newer password than the restored store. */
  async function afterRotation(whileDown?: (site: RestoredSite) => void): Promise<RestoredSite> {
    const site = await RestoredSite.open({ nodes: ['db1', 'web1'] });
    const backup = await site.backUp();
    await site.rotateSecret();
    await site.resultOf(await site.merge());
    await site.wait(10_000);
    whileDown?.(site);
    await site.restore(backup);
    return site;
  }

  test('a node keeps newer content until a command names it, also once the site is open', async () => {
    const site = await afterRotation();
    const { scene } = site;
    const leftAlone = { result: 'INCOMPLETE', nodes: { db1: 'CONTENT_UNKNOWN', web1: 'SUCCEEDED' } };
    expect(await site.resultOf(await site.merge('web'))).toEqual(leftAlone);
    expect(site.problems).toEqual(['CONTENT_UNKNOWN', 'ENROLMENT_CLOSED']);

    await site.openSite();
    expect(await site.resultOf(await site.merge('web', { force: true }))).toEqual(leftAlone);
    const all = await complete(scene, scene.operator.updateAll());
    await site.wait(checkInMs);
    expect(await site.nodesOf(all)).toEqual({ db1: 'CONTENT_UNKNOWN' });
    expect(scene.ledger.onDisk('db1').password).toBe('secret 1');
    expect(site.problems).toEqual(['CONTENT_UNKNOWN']);

    await site.updateByName(['db1']);
    await site.wait(checkInMs);
    expect(scene.ledger.onDisk('db1').password).toBe('secret 0');
    expect(site.problems).toEqual([]);
  });

  test('a rollout that named a node before the backup leaves its newer content alone when it is resumed', async () => {
    const site = await RestoredSite.open({ nodes: ['db1', 'web1'] });
    const { scene } = site;
    scene.switchOff('db1', 60_000);
    const id = await site.updateByName(['db1']);
    const backup = await site.backUp();
    await site.wait(checkInMs);
    await site.rotateSecret();
    await site.resultOf(await site.merge());
    await site.restore(backup);
    await site.wait(checkInMs);
    await complete(scene, scene.operator.rollouts.resume(id, 'operator'));
    await site.wait(checkInMs);
    expect(await site.nodesOf(id)).toEqual({ db1: 'CONTENT_UNKNOWN' });
    expect(scene.ledger.onDisk('db1').password).toBe('secret 1');
  });

  test('an absent node keeps newer content when it returns to a rollout that was planned without it', async () => {
    const site = await afterRotation(({ scene }) => {
      scene.switchOff('db1', 400_000);
      // Discovery would otherwise repeat the node's last check-in.
      scene.simulation.crashDiscovery(1_000);
    });
    await site.openSite();
    const id = await site.merge('db');
    expect((await site.resultOf(id)).nodes).toEqual({ db1: 'ABSENT' });
    await site.wait(400_000 + checkInMs);
    expect(site.scene.ledger.onDisk('db1')).toEqual({ config: 'db 0', password: 'secret 1' });
    expect(site.problems).toEqual(['CONTENT_UNKNOWN']);
  });

  test('a change waits for a node that has not checked in, and fails on it until the site is open', async () => {
    const site = await RestoredSite.open({ nodes: ['db1', 'web1', 'web2'] });
    const { scene } = site;
    const backup = await site.backUp();
    scene.remove('db1');
    scene.switchOff('web2', 60_000);
    scene.simulation.crashDiscovery(1_000);
    await site.restore(backup);
    const plan = await complete(scene, scene.operator.plan());
    expect(plan.nodes[0]).toMatchObject({
      result: 'UNCHANGED',
      leftOutReason: 'UNCHANGED',
      notSeenSinceRestore: true,
    });

    const startedAt = scene.ledger.now;
    expect(await site.resultOf(await site.merge('web', { waitMs: 500_000 }))).toEqual({
      result: 'INCOMPLETE',
      nodes: { db1: 'NOT_SEEN_SINCE_RESTORE', web1: 'SUCCEEDED', web2: 'SUCCEEDED' },
    });
    expect(scene.ledger.now - startedAt).toBeGreaterThanOrEqual(500_000);
    expect((await site.resultOf(await site.merge())).nodes).toEqual({ db1: 'NOT_SEEN_SINCE_RESTORE' });

    await site.openSite();
    expect((await site.resultOf(await site.merge('web'))).result).toBe('SUCCEEDED');
    await site.wait(3 * 3_600_000);
    expect(site.problems).toEqual(['NOT_SEEN_SINCE_RESTORE']);
    await complete(scene, scene.operator.retire('db1' as Identity));
    await site.wait(checkInMs);
    expect(site.problems).toEqual([]);
  });

  test('a change ends as soon as its nodes have checked in unchanged', async () => {
    const site = await RestoredSite.open({ nodes: ['db1', 'web1'] });
    const { scene } = site;
    const backup = await site.backUp();
    scene.switchOff('db1', 60_000);
    scene.simulation.crashDiscovery(1_000);
    await site.restore(backup, 'dump');
    const startedAt = scene.ledger.now;
    expect(await site.resultOf(await site.merge(undefined, { waitMs: 900_000 }))).toEqual({
      result: 'NO_UPDATES',
      nodes: {},
    });
    expect(scene.ledger.now - startedAt).toBeGreaterThan(30_000);
    expect(scene.ledger.now - startedAt).toBeLessThan(checkInMs);
    expect(site.problems).toEqual(['ENROLMENT_CLOSED']);
  });

  test('a machine that was still waiting for its profile in the backup is a problem until it is approved', async () => {
    const site = await RestoredSite.open({ nodes: ['web1'] });
    await site.scene.addMachine('mail1');
    await site.wait(20_000);
    const backup = await site.backUp();
    await site.resultOf(await site.merge('mail'));
    await site.restore(backup);
    await site.openSite();
    await site.wait(checkInMs);
    expect(site.problems).toEqual(['NODES_UNKNOWN']);
    await site.approveUnknown();
    await site.wait(checkInMs);
    expect(site.problems).toEqual(['CONTENT_UNKNOWN']);
  });

  test('a retirement can be repeated for a name that the backup lacks, before its node returns', async () => {
    const site = await RestoredSite.open({ nodes: ['web1'] });
    const { scene } = site;
    const backup = await site.backUp();
    await scene.addMachine('web2');
    scene.switchOff('web2', checkInMs);
    scene.simulation.crashDiscovery(1_000);
    await site.restore(backup);
    await site.wait(10_000);
    await complete(scene, scene.operator.retire('web2' as Identity));
    await site.openSite();
    await site.wait(2 * checkInMs);
    expect(site.problems).toEqual([]);
    await expect(complete(scene, scene.operator.retire('typo' as Identity))).rejects.toThrow('no binding');
  });

  test.each(['retire', 'forget'] as const)(
    'a node that joined since stays a problem while it is off and across a restart, until "identity %s"',
    async (command) => {
      const site = await RestoredSite.open({ nodes: ['web1'] });
      const { scene } = site;
      const backup = await site.backUp();
      await scene.addMachine('web2');
      await site.wait(checkInMs);
      await site.restore(backup);
      await site.wait(checkInMs);
      await site.openSite();
      scene.remove('web2');
      scene.simulation.crashDiscovery(1_000);
      scene.simulation.crashProvisioner(1_000);
      await site.wait(2 * 3_600_000);
      expect(site.problems).toEqual(['NODES_UNKNOWN']);

      await complete<unknown>(
        scene,
        scene.operator.provisioner.bindingCommands[command]('web2' as Identity, 'operator'),
      );
      await site.wait(10_000);
      expect(site.problems).toEqual([]);
      expect(scene.simulation.keyedStore.peek('site', 'unknown-nodes')).toEqual([]);
    },
  );
});
