import { expect, test } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.ts';
import type { NodeRecord, RecordedRun } from '../../model/node-record.ts';
import type { Rollout } from './rollout.ts';
import { describeWait } from './waits.ts';

/** Starts a change's rollout while the machine a is in its first configuration, and waits for b and c. */
async function startWhileBooting(planned = 'estimate.new..') {
  const site = new RolloutSite('abc');
  site.catchUpMs = 3_600_000;
  site.fingerprint = 'profile.new..';
  const run = { runId: newRunId(), startedAt: site.clock.now() } as RecordedRun;
  site.change('a', { state: 'AWAITING_CONFIRMATION', confirmed: undefined, run });
  const { start, context } = site.member();
  const id = await start('UPDATE', {
    change: 'c1',
    batchSize: 1,
    fingerprints: [planned, site.fingerprint, site.fingerprint],
  });
  await site.clock.advance(8_000);
  const confirm = (over: Partial<NodeRecord> = {}) => {
    const at = site.clock.now();
    const checkIn = { at, trustedCas: [], caStatement: 0 };
    site.change('a', { state: 'CONFIRMED', confirmed: { at, runId: run.runId }, checkIn, ...over });
  };
  const read = async () => (await site.store.get(id)) as Rollout;
  return { site, id, context, confirm, read };
}

test('updates the others first, and the machine once it has confirmed and checked in', async () => {
  const { site, id, context, confirm, read } = await startWhileBooting();
  expect(await describeWait(context, await read())).toBe('the first configuration of 1 node: a');
  confirm({ checkIn: undefined });
  await site.clock.advance(5_000);
  expect(site.effects.join('')).toBe('+b-b+c-c');
  confirm();
  expect(await site.end(id)).toMatchObject({ state: 'FINISHED', results: { a: 'SUCCEEDED' } });
});

test.each(['FAILED', 'REFUSED', 'DEFERRED'] as const)('skips the machine if it becomes %s', async (state) => {
  const { site, id } = await startWhileBooting();
  site.revision = 'r2';
  site.change('a', { state });
  expect(await site.end(id)).toMatchObject({ state: 'FINISHED', results: { a: 'SKIPPED PROVISIONING' } });
});

test.each([
  ['leaves its content alone', 'estimate.new..', 'SUCCEEDED'],
  ['changes its content', 'estimate.earlier..', 'FAILED PLAN_CHANGED'],
  ['may change its content', '', 'FAILED PLAN_CHANGED'],
])('sends the machine only the planned content if a later revision %s', async (_, planned, result) => {
  const { site, id, confirm } = await startWhileBooting(planned);
  site.revision = 'r2';
  site.fingerprint = 'profile.new...facts';
  confirm();
  expect(await site.end(id)).toMatchObject({ state: 'FINISHED', results: { a: result } });
});

test('stops if the owner of the machine has loaded a later revision first', async () => {
  const { site, id, confirm } = await startWhileBooting();
  site.ends.a = { state: 'FAILED', reason: 'PROFILES_CHANGED' };
  confirm();
  expect(await site.end(id)).toMatchObject({ state: 'STOPPED', reason: 'PROFILES_CHANGED' });
});

test.each([
  ['confirms', {}, 'SUCCEEDED'],
  ['fails', { state: 'FAILED', confirmed: undefined }, 'SKIPPED PROVISIONING'],
  ['confirms a later run', { run: undefined }, 'UNFINISHED SUPERSEDED'],
] as const)('marks the machine absent after the wait, and follows up when it %s', async (_, over, result) => {
  const { site, id, confirm, read } = await startWhileBooting();
  expect((await site.end(id)).results.a).toBe('UNFINISHED ABSENT');
  expect((await read()).recent.at(-1)?.node?.message).toContain('still in its first configuration');
  confirm(over);
  await site.clock.advance(20_000);
  expect((await site.end(id)).results.a).toBe(result);
});

test('skips such a machine at once in a rollout without a change', async () => {
  const site = new RolloutSite('ab');
  site.change('a', { state: 'RUNNING' });
  expect((await site.end(await site.member().start('UPDATE'))).results.a).toBe('SKIPPED PROVISIONING');
});

test('gives no later revision to a configured node that has no fingerprint', async () => {
  const site = new RolloutSite('ab');
  const id = await site.member().start('UPDATE', { change: 'c1', fingerprints: ['', ''] });
  await site.clock.advance(1_000);
  site.revision = 'r2';
  expect(await site.end(id)).toMatchObject({ order: '+a-a', results: { b: 'FAILED PLAN_CHANGED' } });
});
