import { expect, test } from 'vitest';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { absentPositions, type Rollout, rolloutSchema } from './rollout.ts';
import { RolloutStore } from './rollout-store.ts';
import { withAbsenceEnded, withAbsent } from './transitions.ts';

const base: Rollout = {
  id: 'r1',
  operation: 'UPDATE',
  state: 'RUNNING',
  driver: '',
  startedBy: '',
  startedAt: 0,
  resumedBy: '',
  batchSize: 1,
  maxFailures: 1,
  waitMs: 1,
  force: false,
  revision: '',
  nodes: 1,
  counts: { SUCCEEDED: 0, FAILED: 0, SKIPPED: 0, UNFINISHED: 0 },
  failures: 0,
  batch: 0,
  open: [],
  returned: [],
  next: 0,
  pages: 0,
  recent: [],
};

async function storeWith(nodes: number) {
  const keyed = new MemoryKeyedStore();
  const store = new RolloutStore(keyed);
  await store.create({ ...base, nodes, next: nodes }, []);
  const head = async () => (await keyed.get('rollouts', 'r1'))?.value;
  return { keyed, store, head };
}

const positions = (length: number) => Array.from({ length }, (_, index) => 100_000 + 2 * index);
const node = (position: number) => ({ position, identity: 'n' });

test('keeps the head of a large rollout small, and gives another member the same rollout', async () => {
  const { keyed, store, head } = await storeWith(3_000_000);
  const other = new RolloutStore(keyed);
  const absent = Buffer.alloc(375_000).fill(0b101, 0, 1_249).toString('base64');
  for (const edit of [
    (it: Rollout) => ({ ...it, absent, returned: positions(25_000) }),
    (it: Rollout) => withAbsenceEnded(it, node(2), undefined),
    (it: Rollout) => withAbsent(it, node(2), ''),
    (it: Rollout) => ({ ...it, absent: Buffer.alloc(375_000).toString('base64') }),
  ]) {
    const changed = (await store.change('r1', edit)) ?? expect.fail();
    const read = (await other.get('r1')) ?? expect.fail();
    expect(absentPositions(read).join()).toBe(absentPositions(changed).join());
    expect(read.returned.join()).toBe(changed.returned.join());
    expect(JSON.stringify(await head()).length).toBeLessThan(10_000);
  }
});

test('stores a plain head for as long as it fits', async () => {
  const { store, head } = await storeWith(200_000);
  await store.change('r1', (it) => ({ ...withAbsent(it, node(7), ''), returned: positions(26_000) }));
  expect(rolloutSchema.safeParse(await head()).success).toBe(true);
  await store.change('r1', (it) => ({ ...it, returned: positions(40_000) }));
  expect(rolloutSchema.safeParse(await head()).success).toBe(false);
  expect((await store.list()).map(absentPositions)).toEqual([[7]]);
});

test('keeps three ended rollouts of a large site, and deletes an abandoned upload', async () => {
  const store = new RolloutStore(new MemoryKeyedStore());
  for (const endedAt of [1, 2, 3, 4])
    await store.create({ ...base, id: `r${endedAt}`, state: 'FINISHED', nodes: 600_000, endedAt }, []);
  await store.createHidden({ ...base, id: 'r5', nodes: 600_000 });
  await store.prune(3_600_000, () => false);
  expect((await store.list()).map(({ id }) => id)).toEqual(['r4', 'r3', 'r2']);
});

test.each([1, 3_000_000])('keeps the fields of a later release in the head of %i nodes', async (nodes) => {
  const { keyed, store, head } = await storeWith(nodes);
  const later = { later: 1, stop: { reason: 'OPERATOR', message: '', later: 2 } };
  const { value, version = null } = (await keyed.get('rollouts', 'r1')) ?? {};
  await keyed.put('rollouts', 'r1', { ...Object(value), ...later }, { ifVersion: version });
  await store.change('r1', (it) => ({ ...it, state: 'STOPPED' }));
  expect(await head()).toMatchObject({ ...later, state: 'STOPPED' });
});
