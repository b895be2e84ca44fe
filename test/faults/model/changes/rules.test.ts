// Scripts the cases of the rules about reviews, reported failures, freezes and returning nodes. The histories' rules apply
// throughout.

import { describe, expect, test } from 'vitest';
import { Operator } from '../renewal/operator.ts';
import { firstRevision } from './content.ts';
import { reloadMs } from './ledger.ts';
import { Scene } from './scene.ts';
import { apply, applyAndSettle, configsOf, listed, only } from './script.ts';

const nodes = ['db1', 'web1', 'web2'];
const badWeb = { web: 'web 1 is bad' };
const undoOnFailure = true;

describe('a change', () => {
  test('updates a machine that has arrived since its review', async () => {
    const scene = await Scene.open({ nodes });
    const afterReview = async () => {
      await scene.addMachine('web3');
      await scene.simulation.advance(30_000);
    };
    const id = await applyAndSettle(scene, { web: 'web 1' }, { afterReview });
    expect(configsOf(scene)).toEqual(['db 0', 'web 1', 'web 1', 'web 1']);
    expect(await listed(scene, id)).toMatchObject({ result: 'SUCCEEDED' });
  });

  test('leaves out a node whose secret has changed since its review, and is incomplete', async () => {
    const scene = await Scene.open({ nodes });
    const afterReview = async () => {
      scene.setSecret('secret 1');
      await scene.simulation.advance(2 * reloadMs);
    };
    const id = await applyAndSettle(scene, { web: 'web 1' }, { afterReview });
    expect(scene.ledger.onDisk('db1').password).toBe('secret 0');
    expect(await listed(scene, id)).toMatchObject({ result: 'INCOMPLETE', leftOut: { unreviewed: 1 } });
  });
});

describe('the scope of a change', () => {
  test('covers a named machine that arrives after the review, and counts a named node that becomes outdated', async () => {
    const scene = await Scene.open({ nodes });
    const names = ['db1', 'web1', 'web3'];
    const afterReview = async () => {
      await scene.addMachine('web3');
      scene.setSecret('secret 1');
      await scene.simulation.advance(30_000);
    };
    const filter = { selection: { identities: names }, names };
    const id = await applyAndSettle(scene, { web: 'web 1' }, { filter, afterReview });
    expect(configsOf(scene)).toEqual(['db 0', 'web 1', 'web 0', 'web 1']);
    expect(await listed(scene, id)).toMatchObject({ result: 'INCOMPLETE', leftOut: { unreviewed: 1 } });
  });

  test('does not grow by the nodes that its publication makes match a finding', async () => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { web: 'web 1' }, only('web1'));
    const filter = { selection: { findings: ['OUTDATED' as const] }, names: ['web2'] };
    const id = await applyAndSettle(scene, { web: 'web 2', db: 'db 2' }, { filter });
    expect(configsOf(scene)).toEqual(['db 0', 'web 1', 'web 2']);
    expect(await listed(scene, id)).toMatchObject({ result: 'SUCCEEDED' });
  });
});

describe('a machine that was already failing', () => {
  test('stops neither a change of its profile nor its undo, and causes no automatic undo', async () => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { web: 'web 1 fails on web3' });
    await scene.addMachine('web3');
    await scene.simulation.advance(30_000);
    const id = await applyAndSettle(scene, { web: 'web 2 fails on web3' }, { undoOnFailure, batchSize: 1 });
    expect(configsOf(scene).slice(1, 3)).toEqual(['web 2 fails on web3', 'web 2 fails on web3']);
    expect(await listed(scene, id)).toMatchObject({ result: 'FAILED', undoneBy: undefined });
    await scene.admin.undoAsAdvised();
    await scene.settle();
    expect(configsOf(scene).slice(1, 3)).toEqual(['web 1 fails on web3', 'web 1 fails on web3']);
  });
});

describe('a node that the helper serves', () => {
  const open = () => Scene.open({ nodes: ['legacy1', 'web1'], hasHelper: true });

  test('goes back to the helper if its new profile fails', async () => {
    const scene = await open();
    const id = await applyAndSettle(scene, { legacy: 'legacy 1 is bad' }, { undoOnFailure });
    expect(await listed(scene, id)).toMatchObject({ result: 'FAILED', undoneBy: scene.ledger.current?.id });
    expect(scene.ledger.current?.revision).toEqual(firstRevision);
    expect(configsOf(scene)).toEqual(['helper 0', 'web 0']);
  });

  test.each([false, true])(
    'keeps its files in a change with force: %s, and gets a direct update',
    async (force) => {
      const scene = await open();
      const { simulation, observer } = scene;
      scene.setHelperText(undefined);
      const id = await applyAndSettle(scene, { web: 'web 1' }, { force });
      expect(configsOf(scene)).toEqual(['helper 0', 'web 1']);
      expect(await listed(scene, id)).toMatchObject({ result: 'SUCCEEDED', leftOut: { helper: 1 } });

      scene.setHelperText('helper 1');
      observer.directlyUpdated.add('legacy1');
      await new Operator(simulation.provisioner ?? expect.fail(), simulation, undefined).updateAll();
      await simulation.advance(90_000);
      expect(configsOf(scene)).toEqual(['helper 1', 'web 1']);
    },
  );

  test('is updated by the change that gives it a profile', async () => {
    const scene = await open();
    await applyAndSettle(scene, { legacy: 'legacy 1' });
    expect(configsOf(scene)).toEqual(['legacy 1', 'web 0']);
  });
});

test('a change whose payload a node rejects has failed, and is undone', async () => {
  const scene = await Scene.open({ nodes });
  const id = await applyAndSettle(scene, { web: 'web 1 is rejected' }, { undoOnFailure });
  expect(await listed(scene, id)).toMatchObject({ result: 'FAILED', undoneBy: scene.ledger.current?.id });
  expect(scene.ledger.current?.revision).toEqual(firstRevision);
});

describe('a change that adds the role of a waiting machine', () => {
  async function openWhileWaiting(hasHelper = false) {
    const scene = await Scene.open({ nodes, hasHelper });
    await scene.addMachine('mail1');
    await scene.simulation.advance(15_000);
    return scene;
  }

  test('succeeds once the machine has confirmed it', async () => {
    const scene = await openWhileWaiting();
    const id = await applyAndSettle(scene, { mail: 'mail 1' });
    expect(await listed(scene, id)).toMatchObject({ result: 'SUCCEEDED', machines: { configured: 1 } });
  });

  test.each([
    ['mail 1 is bad', false],
    ['mail 1 is rejected', false],
    ['mail 1 is bad', true],
  ])('fails with "%s", and is undone, with a helper: %s', async (mail, hasHelper) => {
    const scene = await openWhileWaiting(hasHelper);
    const id = await applyAndSettle(scene, { mail }, { undoOnFailure });
    expect(await listed(scene, id)).toMatchObject({ result: 'FAILED', undoneBy: scene.ledger.current?.id });
    expect(scene.ledger.current?.revision).toEqual(firstRevision);
  });

  test('waits for a machine whose last run began just before the publication', async () => {
    const scene = await Scene.open({ nodes });
    await scene.addMachine('mail1');
    await scene.simulation.advance(0);
    expect(scene.ledger.deferredAt.get('mail1')).toBe(scene.ledger.now);
    const id = await applyAndSettle(scene, { mail: 'mail 1 is bad' });
    expect(await listed(scene, id)).toMatchObject({ result: 'FAILED', machines: { failed: 1 } });
  });

  test('does not fail if the machine has gone', async () => {
    const scene = await openWhileWaiting();
    scene.remove('mail1');
    const id = await applyAndSettle(scene, { mail: 'mail 1 is bad' }, { undoOnFailure });
    expect(await listed(scene, id)).toMatchObject({ result: 'NO_UPDATES', undoneBy: undefined });
  });

  test('does not pass its failure on to a change that leaves the role alone', async () => {
    const scene = await openWhileWaiting();
    await applyAndSettle(scene, { mail: 'mail 1 is bad' });
    const id = await applyAndSettle(scene, { web: 'web 2' }, { undoOnFailure });
    expect(await listed(scene, id)).toMatchObject({ result: 'SUCCEEDED' });
  });
});

describe('an automatic undo', () => {
  test('names the freeze that it ends', async () => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { ...badWeb, frozen: ['db1'] }, { undoOnFailure, allowDeferred: true });
    const [undo] = (await scene.admin.history()).changes;
    expect(undo).toMatchObject({ undo: { isAutomatic: true }, unfrozen: { first: ['db1'] } });
  });

  test.each([
    [{ allowDeferred: true }, ['db1']],
    [{ allowBreaking: true }, []],
    [{}, []],
  ])('of a change with %j leaves %j frozen', async (flags, frozen) => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { frozen: ['db1'] }, { allowDeferred: true });
    await applyAndSettle(scene, { ...badWeb, frozen: [] }, { undoOnFailure, ...flags });
    expect(scene.ledger.current?.revision.frozen).toEqual(frozen);
  });

  test('of a forced change sends nothing to the nodes that have kept their content', async () => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { web: 'web 1 fails on web2' }, { undoOnFailure, force: true });
    const { ledger } = scene;
    expect(ledger.deliveriesOf(ledger.current ?? expect.fail()).map(({ identity }) => identity)).toEqual([
      'web1',
    ]);
  });
});

describe.each([
  ['the same content', {}],
  ['other content', { db: 'db 2' }],
])('a node that has missed a change receives it, if a later one with %s is undone', (_, edit) => {
  /** The later change is current from 100 s after the node was switched off, and is undone at 300 s. */
  test.each([
    ['before', 50_000],
    ['during', 200_000],
    ['after', 500_000],
  ])('and it returns %s that one', async (_when, downMs) => {
    const scene = await Scene.open({ nodes: ['cache1', 'db1', 'db2'] });
    const { simulation, admin } = scene;
    scene.switchOff('db2', downMs);
    const good = await apply(scene, { db: 'db 1' });
    await simulation.advance(100_000);
    await apply(scene, { ...edit, cache: 'cache 2 is bad' }, { batchSize: 1 });
    await simulation.advance(200_000);
    expect(await admin.undoAsAdvised()).toMatchObject({ undo: { isAutomatic: false } });
    await scene.settle();
    expect(configsOf(scene)).toEqual(['cache 0', 'db 1', 'db 1']);
    expect(await listed(scene, good)).toMatchObject({ undoneBy: undefined });
  });

  test('automatically before it returns', async () => {
    const scene = await Scene.open({ nodes: ['cache1', 'db1', 'db2'] });
    scene.switchOff('db2', 300_000);
    const good = await apply(scene, { db: 'db 1' });
    await scene.simulation.advance(100_000);
    await applyAndSettle(scene, { ...edit, cache: 'cache 2 is bad' }, { undoOnFailure });
    expect(configsOf(scene)).toEqual(['cache 0', 'db 1', 'db 1']);
    expect(await listed(scene, good)).toMatchObject({ result: 'SUCCEEDED' });
  });
});
