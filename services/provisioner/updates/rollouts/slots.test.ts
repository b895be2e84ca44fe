import { expect, test } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.ts';
import { LateFailures } from './late-failures.ts';
import type { Rollout } from './rollout.ts';
import { failureStop } from './transitions.ts';

const failure = { state: 'FAILED', reason: 'ACTIVATION_FAILED' } as const;
const options = { batchSize: 10, maxFailures: 5, profiles: ['db', 'db', 'db', 'web', 'web', 'web'] };

test('tries each profile on one node, while proven profiles go on', async () => {
  const site = new RolloutSite('abcdef');
  const id = await site.member().start('UPDATE', options);
  expect(await site.end(id)).toMatchObject({ order: '+a-a+b+c+d-b-c-d+e+f-e-f', batches: 'aa bd ef' });
  const entries = await site.store.entries((await site.store.get(id)) as Rollout, 0);
  expect(entries.findLast(({ batch }) => batch)?.batch).toMatchObject({ number: 3, total: 3 });
});

test('stops if the first node of a later profile fails, and tries one node again after a resume', async () => {
  const site = new RolloutSite('abcdef');
  site.ends.d = failure;
  const { start, rollouts } = site.member();
  const id = await start('UPDATE', options);
  expect(await site.end(id)).toMatchObject({ reason: 'FIRST_NODE_FAILED', untouched: 'ef' });
  await rollouts.resume(id, 'ann');
  expect(await site.end(id)).toMatchObject({
    state: 'FINISHED',
    order: expect.stringMatching(/\+e-e\+f-f$/),
  });
  expect(failureStop((await site.store.get(id)) as Rollout)).toBeUndefined();
});

test('counts a failure on a proven profile only towards the limit', async () => {
  const site = new RolloutSite('abcdef');
  site.ends.b = failure;
  expect(await site.end(await site.member().start('UPDATE', options))).toMatchObject({ state: 'FINISHED' });
});

test('keeps the failure of a first node after the rollout has finished with it', async () => {
  const site = new RolloutSite('ab');
  site.ends.b = failure;
  const id = await site.member().start('UPDATE', { ...options, profiles: ['db', 'web'] });
  expect(await site.end(id)).toMatchObject({ state: 'FINISHED', reason: undefined });
  expect(failureStop((await site.store.get(id)) as Rollout)?.reason).toBe('FIRST_NODE_FAILED');
});

test('does not take a skipped node as proof', async () => {
  const site = new RolloutSite('abcdef');
  site.ends.d = { state: 'UNCHANGED' };
  expect((await site.end(await site.member().start('UPDATE', options))).order).toMatch(/\+e-e\+f-f$/);
});

test('does not wait for a profile whose nodes are absent', async () => {
  const site = new RolloutSite('abcdef');
  for (const identity of 'abc') {
    site.change(identity, { checkIn: { at: 0, trustedCas: [], caStatement: 0 } });
    site.presence[identity] = 'EXPECTED';
  }
  await site.member().start('UPDATE', options);
  await site.clock.advance(6_000);
  expect(site.effects.join('')).toBe('+d-d+e+f-e-f');
});

test("takes the profiles from the records if the request has none, preferring the assessment's", async () => {
  const site = new RolloutSite('abcd');
  for (const identity of 'abcd') site.change(identity, { profile: 'db' });
  const inputs = { digest: '', profile: 'web' };
  for (const identity of 'cd')
    site.change(identity, { assessment: { condition: 'OUTDATED', message: '', inputs } });
  const id = await site.member().start('UPDATE', { batchSize: 10 });
  expect((await site.end(id)).order).toBe('+a-a+b+c-b-c+d-d');
});

test('keeps each profile with its node if the request is not sorted', async () => {
  const site = new RolloutSite('ab');
  const id = await site.member().start('UPDATE', { identities: ['b', 'a'], profiles: ['web', 'db'] });
  expect(await site.store.profiles((await site.store.get(id)) as Rollout, [0, 1])).toEqual(['db', 'web']);
});

test('tries a profile again if an older member has stripped the proof', async () => {
  const site = new RolloutSite('abcde');
  Object.assign(site.ends, { b: { state: 'UNCHANGED' }, c: { state: 'UNCHANGED' } });
  const id = await site.member().start('UPDATE');
  await site.clock.advance(3_000);
  await site.store.change(id, (it) => ({ ...it, proven: undefined }));
  expect((await site.end(id)).order).toBe('+a-a+b+c-b-c+d-d+e-e');
});

test('stops if the only node that has proven a profile falls back to its previous agent', async () => {
  const site = new RolloutSite('abcdef');
  const id = await site.member().start('UPDATE', { ...options, batchSize: 1 });
  await site.clock.advance(9_000);
  const runId = newRunId();
  await new LateFailures(site.store, { warn: () => {} }).count(
    'd',
    { runId, message: '' },
    { runId, rollout: id },
  );
  expect(await site.end(id)).toMatchObject({ reason: 'FIRST_NODE_FAILED', untouched: 'f' });
});
