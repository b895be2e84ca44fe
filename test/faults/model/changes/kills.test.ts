// Kills the driver of a failing change after each of its writes in turn, including those of its automatic undo.

import { expect, test } from 'vitest';
import { firstRevision } from './content.ts';
import { Scene } from './scene.ts';

test('a failing change is undone after a kill at any write of the change', async () => {
  await killAtEachWrite('changes', false);
});

test.for([
  { space: 'site', isCluster: false },
  { space: 'rollouts', isCluster: false },
  { space: 'changes', isCluster: true },
  { space: 'site', isCluster: true },
])(
  'a failing change is undone after a kill at any write to $space, cluster: $isCluster',
  { tags: 'extended' },
  async ({ space, isCluster }) => {
    await killAtEachWrite(space, isCluster);
  },
);

async function killAtEachWrite(space: string, isCluster: boolean): Promise<void> {
  const scene = await Scene.open({ nodes: ['web1', 'web2'], isCluster, restartDelayMs: () => 0 });
  const { simulation, ledger, admin } = scene;
  const act = () => scene.killDriver(isCluster ? 200_000 : 2_000);
  let nth = 0;
  while (simulation.faults.untriggered.length === 0) {
    nth += 1;
    const id = admin.newId();
    simulation.faults.at('*', `Store ${space}`, nth, { kind: 'DO', when: 'DONE', act });
    await admin.apply({ ...firstRevision, web: `web ${nth} fails on web2` }, { id, undoOnFailure: true });
    await scene.settle();
    const hasPublished = ledger.publications.some(({ intent }) => intent.id === id);
    expect(ledger.current?.undo?.of === id, `undone after write ${nth}`).toBe(hasPublished);
    expect(ledger.onDisk('web1').config, `after write ${nth}`).toBe(firstRevision.web);
  }
  expect(nth).toBeGreaterThan(2);
}
