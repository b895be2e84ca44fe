import { expect, test } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.ts';
import type { RecordedUpdate } from '../../model/node-record.ts';
import type { Rollout } from './rollout.ts';
import { describeWait } from './waits.ts';

/** Returns the most nodes that have worked at once. */
function widest({ effects }: RolloutSite): number {
  let working = 0;
  let most = 0;
  for (const effect of effects) {
    working += effect.startsWith('+') ? 1 : -1;
    most = Math.max(most, working);
  }
  return most;
}

/** Gives the node a direct update that is sent, and returns the function that fails it. */
function sendDirectly(site: RolloutSite, identity: string, over: Partial<RecordedUpdate> = {}) {
  const update = {
    runId: newRunId(),
    state: 'SENT',
    revision: 'r1',
    reason: '',
    message: '',
    ...over,
  } as RecordedUpdate;
  site.change(identity, { update });
  return (reason: string) => site.change(identity, { update: { ...update, state: 'FAILED', reason } });
}

/** Starts an update of the node a, which takes 10 s. */
async function updateFirst(site: RolloutSite) {
  site.workMs = 10_000;
  const member = site.member();
  const first = await member.start('UPDATE', { identities: ['a'] });
  await site.clock.advance(1_000);
  return { ...member, first };
}

test("waits for a stopped rollout's node, and names it", async () => {
  const site = new RolloutSite('abc');
  const { rollouts, start, context, first } = await updateFirst(site);
  await rollouts.stop(first, 'ann');
  await site.end(first);
  const id = await start('UPDATE');
  await site.clock.advance(2_000);
  expect(await describeWait(context, (await site.store.get(id)) as Rollout)).toBe(
    `1 node to finish: a (in rollout ${first})`,
  );
  expect(await site.end(id)).toMatchObject({ state: 'FINISHED', order: '+a-a+a-a+b+c-b-c' });
});

test.each([
  ['web', { identities: ['b', 'c'] }, '+a'],
  ['db', { identities: ['b', 'c'] }, '+a+b'],
  ['web', { identities: ['b'] }, '+a+b'],
  ['web', { identities: ['b'], change: 'c1' }, '+a'],
])(
  'while a node of %s is updated, the rollout %j of web nodes leads to %s',
  async (profile, request, order) => {
    const site = new RolloutSite('abc');
    site.change('a', { profile });
    for (const identity of 'bc') site.change(identity, { profile: 'web' });
    const { start } = await updateFirst(site);
    await start('UPDATE', request);
    await site.clock.advance(5_000);
    expect(site.effects.join('')).toBe(order);
  },
);

test('stops without trying a second node if the other rollout fails on the same revision', async () => {
  const site = new RolloutSite('abc');
  site.ends.a = { state: 'FAILED', reason: 'ACTIVATION_FAILED' };
  const { start, rollouts } = await updateFirst(site);
  const id = await start('UPDATE');
  expect(await site.end(id)).toMatchObject({ reason: 'FIRST_NODE_FAILED', order: '+a-a', untouched: 'abc' });
  delete site.ends.a;
  await rollouts.resume(id, 'ann');
  expect((await site.end(id)).state).toBe('FINISHED');
});

test.each([
  [{ revision: 'r1' }, 'ACTIVATION_FAILED', 'STOPPED'],
  [{ revision: '', fingerprint: 'profile.same..' }, 'ACTIVATION_FAILED', 'STOPPED'],
  [{ revision: 'r0' }, 'CONFIRMATION_MISSED', 'FINISHED'],
  [{ revision: 'r1' }, 'CANCELLED', 'FINISHED'],
])('waits for the direct update %j beyond --wait, and after %s is %s', async (update, reason, state) => {
  const site = new RolloutSite('abc');
  const fail = sendDirectly(site, 'c', update);
  const id = await site.member().start('UPDATE', { fingerprints: Array(3).fill('profile.same..') });
  await site.clock.advance(30_000);
  expect(site.effects).toEqual([]);
  fail(reason);
  expect((await site.end(id)).state).toBe(state);
});

test.each([
  [1, 0],
  [1, 700],
  [3, 0],
  [3, 2_700],
])(
  'three rollouts with --batch %d that start %d ms apart finish within one batch',
  async (batchSize, gapMs) => {
    const site = new RolloutSite('abcdefgh');
    const ids: Promise<string>[] = [];
    for (const identities of ['abcdefgh', 'abcdefgh', 'efgh']) {
      ids.push(site.member().start('UPDATE', { batchSize, identities: [...identities] }));
      if (gapMs > 0) await site.clock.advance(gapMs);
    }
    for (const id of await Promise.all(ids))
      expect(new Set(Object.values((await site.end(id)).results))).toEqual(new Set(['SUCCEEDED']));
    expect(widest(site)).toBe(batchSize);
  },
);
