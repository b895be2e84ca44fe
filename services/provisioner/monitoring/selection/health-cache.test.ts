import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { quietSite } from '../../../../test/support/diagnosis.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { type RolloutState, SiteWatch } from '../diagnosis/site-watch.ts';
import { HealthCache } from './health-cache.ts';

async function countedFleet(size: number) {
  const clock = new FakeClock();
  const stored = new Map(
    Array.from({ length: size }, (_, at) => [`n${at}`, nodeRecord(`n${at}`, { state: 'CONFIRMED' })]),
  );
  const get = vi.fn((name: string) => stored.get(name));
  const state = { isPaused: false, rollouts: quietSite as RolloutState, partitions: [0, 1] };
  const site: SiteWatch = new SiteWatch({
    listRefusals: () => Promise.reject(new Error('no discovery')),
    loadRollouts: async () => state.rollouts,
    areProfilesInvalid: () => false,
    isEnrolmentClosed: () => false,
    isPaused: () => state.isPaused,
    onChange: (name) => cache.invalidate(name),
    clock,
  });
  const records = { get, all: () => stored.values(), size, partitions: state.partitions };
  const cache = new HealthCache({ records, site, clock });
  /** Returns the number of records that the next count reads. */
  const reads = async () => {
    get.mockClear();
    await cache.current();
    return get.mock.calls.length;
  };
  await reads();
  return { clock, stored, state, cache, reads };
}

test('shares the count of a large fleet until it expires', async () => {
  const { clock, cache, reads } = await countedFleet(2_200);
  await clock.advance(2_199);
  expect(await reads()).toBe(0);
  expect(cache.currentSync()).toBe(await cache.current());
  await clock.advance(1);
  expect(await reads()).toBe(2_200);
});

test('counts a small fleet afresh for each view', async () => {
  expect(await (await countedFleet(50)).reads()).toBe(50);
});

test('shows a changed, a new and a deleted node at once, and reads only their shards', async () => {
  const { stored, cache, reads } = await countedFleet(2_200);
  for (const name of ['n1', 'new']) stored.set(name, nodeRecord(name, { state: 'SHUT_DOWN' }));
  stored.delete('n500');
  for (const name of ['n1', 'new', 'n500']) cache.publish({ type: 'NODE_CHANGED', identity: identity(name) });
  expect(await reads()).toBe(401);
  expect(cache.recent().summary.cells).toMatchObject([
    { state: 'CONFIRMED', count: 2_198 },
    { state: 'SHUT_DOWN', count: 2 },
  ]);
});

test('follows a pause, a rollout, a missed update and a handover at once', async () => {
  const { state, reads } = await countedFleet(2_200);
  state.isPaused = true;
  expect(await reads()).toBe(2_200);
  for (const running of [['r'], []]) {
    state.rollouts = { ...quietSite, running };
    expect(await reads()).toBe(2_200);
  }
  state.rollouts = {
    ...state.rollouts,
    missedUpdates: new Map([['n1', { rollout: 'r', at: 0, force: true }]]),
  };
  expect(await reads()).toBe(200);
  state.partitions.pop();
  expect(await reads()).toBe(2_200);
});

test('does not block the readiness check with a long count', async () => {
  const { cache, reads } = await countedFleet(5_200);
  const previous = cache.recent();
  cache.clear();
  expect(cache.recent()).toBe(previous);
  expect(await reads()).toBe(5_200);
});

test('finishes a long count while nodes keep changing', async () => {
  const { cache } = await countedFleet(12_000);
  cache.clear();
  let turns = 0;
  const counting = cache.current().finally(() => (turns = Number.NaN));
  for (; turns < 100; turns += 1) {
    for (let at = 0; at < 12_000; at += 200) cache.invalidate(identity(`n${at}`));
    await setImmediate();
  }
  expect(turns).toBeNaN();
  expect((await counting).summary.cells).toMatchObject([{ count: 12_000 }]);
});
