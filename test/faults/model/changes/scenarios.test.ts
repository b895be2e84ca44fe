// Scripts the cases of changes that random histories rarely reach. The histories' rules apply throughout.

import { describe, expect, test } from 'vitest';
import { firstRevision, type Revision } from './content.ts';
import { reloadMs } from './ledger.ts';
import { Scene } from './scene.ts';
import { apply, applyAndSettle, configsOf, listed, only } from './script.ts';

const nodes = ['db1', 'web1', 'web2'];
const badWeb = { web: 'web 1 is bad' };
const undoOnFailure = true;
const allowDeferred = true;

describe('a failed change with --undo-on-failure', () => {
  test('is undone once, on the nodes that received it', async () => {
    const scene = await Scene.open({ nodes });
    const id = await apply(scene, { web: 'web 1 fails on web2' }, { undoOnFailure });
    await scene.settle();
    const [undo, change] = (await scene.admin.history()).changes;
    expect(change).toMatchObject({ id, result: 'FAILED', undoneBy: undo?.id });
    expect(undo).toMatchObject({ result: 'SUCCEEDED', undo: { of: id, isAutomatic: true } });
    expect(configsOf(scene)).toEqual(['db 0', 'web 0', 'web 0']);
  });

  test('is not undone while the site is paused', async () => {
    const scene = await Scene.open({ nodes });
    scene.simulation.faults.at('web1', 'Hook', 1, { kind: 'DO', when: 'DONE', act: () => scene.pause() });
    const id = await apply(scene, badWeb, { undoOnFailure });
    await scene.simulation.advance(30_000);
    await expectKept(scene, id, { declined: /paused/, advised: firstRevision });
  });

  test('is not undone if a secret has failed, and has no advice', async () => {
    const scene = await Scene.open({ nodes });
    scene.setSecret('secret 1 is bad');
    await scene.simulation.advance(reloadMs);
    const id = await apply(scene, { web: 'web 1' }, { undoOnFailure });
    await expectKept(scene, id, { declined: /today's secrets/, advised: undefined });
  });

  test('is not undone after a manual stop', async () => {
    const scene = await Scene.open({ nodes });
    const id = await apply(scene, badWeb, { undoOnFailure });
    await scene.simulation.advance(1_000);
    await scene.admin.stop(scene.ledger.current ?? expect.fail());
    await expectKept(scene, id, { declined: /already stopped or ended/, advised: firstRevision });
  });

  test('is not undone if it is stopped between the end of its rollout and its undo', async () => {
    const scene = await Scene.open({ nodes });
    const id = await apply(scene, badWeb, { undoOnFailure });
    const stopIfEnded = async () => {
      if ([...scene.observer.rollouts.values()].some(({ state }) => state === 'STOPPED'))
        await scene.simulation.provisioner?.publishing?.changes.stop(id, 'admin');
    };
    scene.simulation.faults.choose = ({ point }) =>
      point === 'Store rollouts' ? [{ kind: 'DO', when: 'DONE', act: stopIfEnded }] : [];
    (scene.ledger.current ?? expect.fail()).stoppedAt = Number.POSITIVE_INFINITY;
    await expectKept(scene, id, { declined: /operator has stopped/, advised: firstRevision });
  });

  test('is not undone below --max-failures', async () => {
    const scene = await Scene.open({ nodes });
    const id = await apply(scene, { web: 'web 1 fails on web2' }, { undoOnFailure, maxFailures: 2 });
    await expectKept(scene, id, { declined: /--max-failures/, advised: firstRevision });
  });

  test('is not undone after a restore', async () => {
    const scene = await Scene.open({ nodes });
    const id = await apply(scene, badWeb, { undoOnFailure });
    await scene.until(
      () => scene.simulation.history.of('web1').lines.includes('UPDATE_FINISHED'),
      'the update',
    );
    await scene.restore();
    await expectKept(scene, id, { declined: /already stopped or ended/, advised: firstRevision });
  });

  test('is not undone after a newer publication', async () => {
    const scene = await Scene.open({ nodes });
    const id = await apply(scene, badWeb, { undoOnFailure });
    await apply(scene, { db: 'db 2' }, { filter: { selection: { match: 'db*' }, names: ['db1'] } });
    await expectKept(scene, id, { declined: /another revision/, advised: firstRevision });
  });

  test('is not undone if its update has no answer', async () => {
    const scene = await Scene.open({ nodes });
    const act = () => scene.switchOff('web1', 300_000);
    scene.simulation.faults.at('web1', 'Restart', 1, { kind: 'DO', when: 'DONE', act });
    const id = await apply(scene, { web: 'web 1' }, { undoOnFailure, waitMs: 30_000 });
    await scene.until(() => scene.observer.changes.get(id)?.phase === 'ENDED', 'the end of the change');
    expect((await scene.admin.checkAdvice()).get(id)).toEqual(firstRevision);
    expect(await listed(scene, id)).toMatchObject({
      result: 'FAILED',
      undoDeclined: expect.stringMatching(/outage/),
    });
    await scene.settle();
    expect(configsOf(scene)).toEqual(['db 0', 'web 1', 'web 0']);
    expect(await listed(scene, id)).toMatchObject({ result: 'INCOMPLETE', undoneBy: undefined });
    expect(await scene.admin.checkAdvice()).toEqual(new Map());
  });

  test('is not undone after a timeout because its revision has failed in an earlier change', async () => {
    const scene = await Scene.open({ nodes });
    const edit = { web: 'web 1 fails on web2' };
    await applyAndSettle(scene, edit, { undoOnFailure });
    const act = () => scene.switchOff('web1', 100_000);
    scene.simulation.faults.at('web1', 'Restart', 1, { kind: 'DO', when: 'DONE', act });
    const id = await applyAndSettle(scene, edit, { undoOnFailure, waitMs: 30_000 });
    expect((await listed(scene, id)).undoDeclined).toMatch(/outage/);
  });

  test('is not undone if the replaced revision has failed too', async () => {
    const scene = await Scene.open({ nodes });
    await apply(scene, { web: 'web 1 fails on web2' });
    await scene.settle();
    const id = await apply(scene, { web: 'web 2 is bad' }, { undoOnFailure });
    await scene.settle();
    const { undoDeclined } = await listed(scene, id);
    expect(undoDeclined).toMatch(/has failed on web2/);
  });

  test('is not undone if it has repaired the failure of the replaced revision', async () => {
    const scene = await Scene.open({ nodes });
    await apply(scene, badWeb);
    await scene.settle();
    await apply(scene, { web: 'web 2 fails on web2' }, { undoOnFailure });
    await scene.settle();
    expect((await scene.admin.history()).changes[0]?.undoDeclined).toMatch(/has failed on web1/);
    expect(configsOf(scene)).toEqual(['db 0', 'web 2 fails on web2', 'web 0']);
  });

  test('is not undone if that would break a new node, but its advised undo runs', async () => {
    const scene = await Scene.open({ nodes, restartDelayMs: () => 10_000 });
    const earlier = { ...firstRevision, frozen: ['cache1'] };
    await apply(scene, earlier, { allowDeferred });
    const id = await apply(scene, { web: 'web 1 fails on web2', frozen: [] }, { undoOnFailure });
    await scene.addMachine('cache1');
    await expectKept(scene, id, { declined: /would break 1 configured node: cache1/, advised: earlier });
    expect(await scene.admin.undoAsAdvised()).toMatchObject({ undo: { of: id } });
    await scene.settle();
    expect(configsOf(scene)).toEqual(['db 0', 'web 0', 'web 0', 'cache 0']);
  });
});

test.each<[string, (scene: Scene) => Promise<unknown>]>([
  [
    'a node has confirmed it late',
    async (scene) => {
      const act = () => scene.switchOff('web2', 100_000);
      scene.simulation.faults.at('web2', 'Restart', 1, { kind: 'DO', when: 'DONE', act });
      await apply(scene, { web: 'web 1' }, { waitMs: 30_000 });
      await scene.simulation.advance(200_000);
    },
  ],
  ['a secret has failed with it and was reverted', failWithSecret],
])('a revision can be undone and returned to although %s', async (_, prepare) => {
  const scene = await Scene.open({ nodes });
  await prepare(scene);
  const good = scene.ledger.current ?? expect.fail();
  expect(await scene.admin.previewUndo(good.id)).toMatchObject({ revision: firstRevision });
  await applyAndSettle(scene, { web: 'web 2 is bad' }, { undoOnFailure });
  expect(scene.ledger.current).toMatchObject({ revision: good.revision, undo: { isAutomatic: true } });
});

describe('the printed undo', () => {
  test.each([
    ['fails on the same node', { web: 'web 2' }],
    ['repairs the node', { db: 'db 2' }],
  ])('keeps its revision if a later change %s', async (_, edit) => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { db: 'db 1 is bad' }, only('web1'));
    const id = await applyAndSettle(scene, { web: 'web 1' });
    await applyAndSettle(scene, edit);
    expect(await scene.admin.previewUndo(id)).toMatchObject({ revision: firstRevision });
  });

  test('names a node on which its revision has failed, and is followed by the next undo', async () => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { web: 'web 1 fails on web2' });
    const id = await applyAndSettle(scene, { web: 'web 2 is bad' });
    expect(await scene.admin.previewUndo(id)).toMatchObject({ failedOn: 'web2' });
    for (const config of ['web 1 fails on web2', 'web 0']) {
      await scene.admin.undoAsAdvised();
      await scene.settle();
      expect(configsOf(scene)).toEqual(['db 0', config, 'web 0']);
    }
  });

  test('names a failure that came after --wait, even if the change has repaired it', async () => {
    const scene = await Scene.open({ nodes, restartDelayMs: () => 20_000 });
    await applyAndSettle(scene, { web: 'web 1 fails on web1' }, only('web2'));
    await applyAndSettle(scene, {}, { waitMs: 5_000 });
    const id = await applyAndSettle(scene, { web: 'web 2 fails on web2' }, { undoOnFailure });
    expect((await listed(scene, id)).undoDeclined).toMatch(/has failed on web1/);
    expect(await scene.admin.previewUndo(id)).toMatchObject({ failedOn: 'web1' });
  });

  test('cannot itself be undone if it has failed on no node', async () => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { web: 'web 1' });
    await applyAndSettle(scene, { web: 'web 2 is bad' }, { undoOnFailure });
    const [undo] = (await scene.admin.history()).changes;
    expect(undo).toMatchObject({ publication: 'NEW', undo: { isAutomatic: true } });
    const { changes } = scene.simulation.provisioner?.publishing ?? expect.fail();
    const proposal = changes.proposeUndo(undo?.id ?? '', new AbortController().signal);
    await Promise.all([expect(proposal).rejects.toThrow('itself the undo'), scene.simulation.advance(1_000)]);
  });

  test('goes back to a freeze only if its change has ended that freeze', async () => {
    const scene = await Scene.open({ nodes });
    await applyAndSettle(scene, { frozen: ['web1'] }, { allowDeferred });
    const unfreeze = await applyAndSettle(scene, { frozen: [], ...badWeb });
    expect(await scene.admin.previewUndo(unfreeze)).toMatchObject({ revision: { frozen: ['web1'] } });
    const later = await applyAndSettle(scene, { web: 'web 2 is bad' });
    expect(await scene.admin.previewUndo(later)).toMatchObject({ revision: firstRevision });
  });

  test('does not skip a revision that has only failed with a reverted secret', async () => {
    const scene = await Scene.open({ nodes });
    await failWithSecret(scene);
    const id = await applyAndSettle(scene, { web: 'web 2' });
    expect(await scene.admin.previewUndo(id)).toMatchObject({ revision: { web: 'web 1' } });
  });

  test('takes its pace from the last step of a filtered change', async () => {
    const scene = await Scene.open({ nodes });
    const id = await applyAndSettle(scene, { web: 'web 1 fails on web2' }, only('web1'));
    await applyAndSettle(scene, {}, { batchSize: 1 });
    await applyAndSettle(scene, {}, { batchSize: 50, ...only('db1') });
    expect(await scene.admin.previewUndo(id)).toMatchObject({
      options: { batchSize: 1 },
      failedOn: undefined,
    });
  });
});

test('no undo is advised if a revision that an admin went back to has failed', async () => {
  const scene = await Scene.open({ nodes });
  const id = await apply(scene, badWeb, { isUndo: true });
  await expectKept(scene, id, { declined: undefined, advised: undefined });
});

test('no undo is advised while the secret that has failed is being replaced', async () => {
  const scene = await Scene.open({ nodes });
  scene.setSecret('secret 1 is bad');
  await apply(scene, { web: 'web 1' });
  await scene.simulation.advance(30_000);
  scene.setSecret('secret 2');
  expect(await scene.admin.checkAdvice()).toEqual(new Map());
});

test('a running update still counts as the first node after its node is frozen', async () => {
  const scene = await Scene.open({ nodes, restartDelayMs: () => 20_000 });
  await apply(scene, { web: 'web 1' }, { filter: { selection: { match: 'web1' }, names: ['web1'] } });
  await scene.simulation.advance(2_000);
  await apply(scene, { frozen: ['web1'] }, { batchSize: 1, allowDeferred });
  await scene.simulation.advance(10_000);
  expect([...scene.observer.updates.values()].map(({ identity }) => identity)).toEqual(['web1']);
  await scene.settle();
  expect(configsOf(scene)).toEqual(['db 0', 'web 1', 'web 1']);
});

test('a change that is stopped before its rollout exists updates no node', async () => {
  const scene = await Scene.open({ nodes });
  const { simulation, admin, ledger } = scene;
  const id = admin.newId();
  const act = () => {
    (ledger.current ?? expect.fail()).stoppedAt = ledger.now;
    return simulation.provisioner?.publishing?.changes.stop(id, 'admin');
  };
  // The second write follows the publication, and precedes the selection of the nodes.
  simulation.faults.at('*', 'Store changes', 2, { kind: 'DO', when: 'DONE', act });
  await apply(scene, { web: 'web 1' }, { id });
  await scene.settle();
  expect(await listed(scene, id)).toMatchObject({ result: 'INCOMPLETE', stop: { reason: 'OPERATOR' } });
  expect(configsOf(scene)).toEqual(['db 0', 'web 0', 'web 0']);
  await applyAndSettle(scene, {}, only('web1'));
  expect((await listed(scene, id)).result).toBe('INCOMPLETE');
});

test('a stopped change succeeds only once later updates have reached every node that it left', async () => {
  const scene = await Scene.open({ nodes: ['web1', 'web2', 'web3'] });
  const id = await apply(scene, { web: 'web 1' }, { batchSize: 1 });
  await scene.until(
    () => scene.simulation.history.of('web1').lines.includes('UPDATE_FINISHED'),
    'the update',
  );
  await scene.admin.stop(scene.ledger.current ?? expect.fail());
  await scene.settle();
  expect(configsOf(scene)).toEqual(['web 1', 'web 0', 'web 0']);
  await applyAndSettle(scene, {}, only('web2'));
  expect((await listed(scene, id)).result).toBe('INCOMPLETE');
  await applyAndSettle(scene, {}, only('web3'));
  expect((await listed(scene, id)).result).toBe('SUCCEEDED');
  await applyAndSettle(scene, { web: 'web 2' });
  expect((await listed(scene, id)).result).toBe('SUCCEEDED');
});

test('a stopped change does not succeed if the update that it left was cancelled, even after a revert', async () => {
  const scene = await Scene.open({ nodes: ['web1', 'web2'] });
  let isConfigured = false;
  scene.simulation.faults.at('web1', 'Configure', 1, {
    kind: 'DO',
    when: 'DONE',
    act: () => {
      isConfigured = true;
    },
  });
  const id = await apply(scene, { web: 'web 1' }, { batchSize: 1 });
  await scene.until(() => isConfigured, 'the call of Configure');
  await scene.admin.stop(scene.ledger.current ?? expect.fail());
  await scene.simulation.advance(3_000);
  scene.killDriver(20_000);
  await scene.simulation.advance(900_000);
  await apply(scene, {}, only('web2'));
  await scene.simulation.advance(100_000);
  expect(configsOf(scene)).toEqual(['web 0', 'web 1']);
  expect((await listed(scene, id)).result).toBe('INCOMPLETE');
  await applyAndSettle(scene, { web: 'web 0' });
  expect((await listed(scene, id)).result).toBe('INCOMPLETE');
  await applyAndSettle(scene, { web: 'web 2' });
  expect((await listed(scene, id)).result).toBe('INCOMPLETE');
});

test('a repeated ID returns its change, also after a kill and after a later publication', async () => {
  const scene = await Scene.open({ nodes });
  const { simulation, admin, ledger, observer } = scene;
  const revision = { ...firstRevision, web: 'web 1' };
  const id = admin.newId();
  simulation.faults.at('*', 'Store site', 1, {
    kind: 'DO',
    when: 'DONE',
    act: () => scene.killDriver(2_000),
  });
  expect(await admin.apply(revision, { id })).toBe('KILLED');
  expect(await admin.apply(revision, { id })).toMatchObject({ id, publication: 'NEW' });
  await scene.settle();
  await apply(scene, { web: 'web 2' });
  expect(await admin.apply(revision, { id })).toMatchObject({ id, result: 'SUCCEEDED' });
  await scene.settle();
  expect(ledger.publications.map(({ intent }) => intent.revision.web)).toEqual(['web 0', 'web 1', 'web 2']);
  expect(observer.rollouts.size).toBe(2);
});

test('a filter by health keeps its nodes when the other member takes over', async () => {
  const scene = await Scene.open({ nodes, isCluster: true });
  await apply(scene, { web: 'web 1' }, { filter: { selection: { match: 'web1' }, names: ['web1'] } });
  await scene.settle();
  const act = () => scene.killDriver(200_000);
  scene.simulation.faults.at('*', 'Store site', 1, { kind: 'DO', when: 'DONE', act });
  const filter = { selection: { health: ['WELL'] }, names: ['db1', 'web1'] } as const;
  expect(await scene.admin.apply({ ...firstRevision, web: 'web 2' }, { filter })).toBe('KILLED');
  await scene.settle();
  expect(scene.ledger.reached).toContain('the other member takes over a change');
  expect(configsOf(scene)).toEqual(['db 0', 'web 2', 'web 0']);
});

test("a node does not fail because its owner's takeover outlasts twice the wait", async () => {
  const scene = await Scene.open({ nodes, isCluster: true });
  const { simulation } = scene;
  const isRemote = (identity: string) =>
    ![undefined, simulation.provisioner].includes(simulation.ownerOf(identity));
  await scene.until(() => nodes.some(isRemote), 'a node of the member that does not drive the change');
  await scene.untilServing();
  const identity = nodes.find(isRemote) ?? expect.fail();
  const owner = simulation.ownerOf(identity)?.name ?? '';
  const act = () => simulation.crashMember(owner, 200_000);
  simulation.faults.at(identity, 'Configure', 1, { kind: 'DO', when: 'DONE', act });
  const id = await applyAndSettle(scene, { db: 'db 1', web: 'web 1' }, { waitMs: 60_000 });
  expect(simulation.faults.untriggered).toEqual([]);
  expect(await listed(scene, id)).toMatchObject({ result: 'SUCCEEDED' });
});

describe('a machine in its first configuration', () => {
  async function openWhileBooting() {
    const scene = await Scene.open({ nodes, restartDelayMs: () => 10_000 });
    await scene.addMachine('web3');
    await scene.until(() => scene.ledger.deliveriesTo('web3').length > 0, 'its first delivery');
    return scene;
  }

  test('matches a filter by profile', async () => {
    const scene = await openWhileBooting();
    const filter = { selection: { profiles: ['web'] }, names: ['web1', 'web2', 'web3'] };
    await apply(scene, { web: 'web 1' }, { filter });
    await scene.settle();
    expect(configsOf(scene)).toEqual(['db 0', 'web 1', 'web 1', 'web 1']);
  });

  test('matches a filter by profile if the admin skips another node', async () => {
    const scene = await openWhileBooting();
    const filter = { selection: { profiles: ['web'] }, names: ['web1', 'web2', 'web3'] };
    await applyAndSettle(scene, { web: 'web 1' }, { filter, skipped: ['web2'] });
    expect(configsOf(scene)).toEqual(['db 0', 'web 1', 'web 0', 'web 1']);
  });

  test('receives no later change that excludes it', async () => {
    const scene = await openWhileBooting();
    const id = await apply(scene, { web: 'web 1' }, only('web3'));
    await scene.simulation.advance(2_000);
    await apply(scene, { web: 'web 2' }, only('web1'));
    await scene.settle();
    expect(configsOf(scene)).toEqual(['db 0', 'web 2', 'web 0', 'web 0']);
    expect((await listed(scene, id)).result).toBe('INCOMPLETE');
  });

  test.each([
    [{ web: 'web 2 fails on web1' }, 'web 0'],
    [{ db: 'db 2' }, 'web 1'],
  ])('that is switched off and returns after the edit %j has "%s"', async (edit, config) => {
    const scene = await openWhileBooting();
    const { simulation } = scene;
    await apply(scene, { web: 'web 1' }, { batchSize: 1 });
    await scene.until(() => simulation.nodes.every((node) => simulation.confirmed(node)), 'its confirmation');
    await simulation.advance(3_000);
    scene.switchOff('web3', 400_000);
    await simulation.advance(300_000);
    await apply(scene, edit, only('web1'));
    await scene.settle();
    expect(configsOf(scene)).toEqual(['db 0', 'web 1', 'web 1', config]);
  });
});

async function failWithSecret(scene: Scene): Promise<void> {
  for (const secret of ['secret 1 is bad', 'secret 0']) {
    scene.setSecret(secret);
    await scene.simulation.advance(reloadMs);
    await applyAndSettle(scene, { web: 'web 1' });
  }
}

/** Lets the site settle, and checks that the change has failed and is not undone. */
async function expectKept(
  scene: Scene,
  id: string,
  { declined, advised }: { readonly declined: RegExp | undefined; readonly advised: Revision | undefined },
): Promise<void> {
  await scene.settle();
  expect(await listed(scene, id), scene.ledger.lines.join('\n')).toMatchObject({
    result: 'FAILED',
    undoneBy: undefined,
  });
  expect((await listed(scene, id)).undoDeclined).toEqual(declined && expect.stringMatching(declined));
  expect((await scene.admin.checkAdvice()).get(id)).toEqual(advised);
}
