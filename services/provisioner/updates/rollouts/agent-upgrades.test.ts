import { expect, test, vi } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { RolloutSite } from '../../../../test/support/harnesses/rollout-harness.ts';
import type { RecordedRun, RecordedUpdate } from '../../model/node-record.ts';
import { LateFailures } from './late-failures.ts';

const progress = { receivedBytes: 1, totalBytes: 2 };

/** Changes each pending update once a second. */
async function report(site: RolloutSite, seconds: number, change: (now: number) => Partial<RecordedUpdate>) {
  for (let second = 0; second < seconds; second++) {
    await site.clock.advance(1_000);
    for (const { identity, update } of site.records.values())
      if (update?.state === 'PENDING')
        site.change(identity, { update: { ...update, ...change(site.clock.now()) } });
  }
}

test('waits beyond --wait for the first new agent, and then gives proving nodes no slot', async () => {
  const site = new RolloutSite('abcd');
  site.workMs = 60_000;
  const id = await site.member().start('UPDATE', { batchSize: 1 });
  await report(site, 70, (now) => ({ state: 'SENT', unprovenSince: now }));
  expect(await site.end(id)).toMatchObject({ state: 'FINISHED', order: '+a-a+b+c+d-b-c-d' });
  expect((await site.store.get(id))?.counts.SUCCEEDED).toBe(4);
});

test('waits again for the first agent of another version', async () => {
  const site = new RolloutSite('abcd');
  site.workMs = 60_000;
  site.change('a', { version: '9.0.0' });
  const id = await site.member().start('UPDATE', { batchSize: 1 });
  await report(site, 140, (now) => ({ state: 'SENT', unprovenSince: now }));
  expect(await site.end(id)).toMatchObject({ order: '+a-a+b-b+c+d-c-d' });
});

test('keeps the batch size until a new agent has stayed up, if the first node got none', async () => {
  const site = new RolloutSite('abc');
  const id = await site.member().start('UPDATE', { batchSize: 1 });
  await site.clock.advance(1_500);
  site.workMs = 60_000;
  await report(site, 70, (now) => ({ state: 'SENT', unprovenSince: now }));
  expect(await site.end(id)).toMatchObject({ order: '+a-a+b-b+c-c' });
});

test.each([
  [290, 'SUCCEEDED'],
  [10, 'FAILED TIMEOUT'],
])('a download of 300 s that is reported for %d s ends as %s', async (seconds, result) => {
  const site = new RolloutSite('a');
  site.workMs = 300_000;
  const id = await site.member().start('UPDATE');
  await report(site, seconds, (at) => ({ download: { at, progress } }));
  expect((await site.end(id)).results).toEqual({ a: result });
});

test('a reprovisioning waits for a node that its download defers', async () => {
  const site = new RolloutSite('a');
  site.workMs = 100_000;
  const id = await site.member().start('REPROVISION');
  await site.clock.advance(5_000);
  const run = { outcome: 'DEFERRED', endedAt: site.clock.now(), cause: 'AGENT_DOWNLOADING' };
  site.change('a', { run: run as RecordedRun });
  expect((await site.end(id)).results).toEqual({ a: 'SUCCEEDED' });
});

test('a fallback counts once against a running rollout, also after a failed write and a new owner', async () => {
  const site = new RolloutSite('abcdefgh');
  const earlier = { runId: newRunId(), message: 'fell back' };
  await new Promise((resolve) => setTimeout(resolve, 2));
  const id = await site.member().start('UPDATE', { batchSize: 1, maxFailures: 2 });
  await site.clock.advance(7_600);
  await new Promise((resolve) => setTimeout(resolve, 2));
  const failure = { runId: newRunId(), message: 'fell back' };
  const newOwner = () => new LateFailures(site.store, { warn: () => {} });
  const owner = newOwner();
  const failures = async () => (await site.store.get(id))?.failures;

  await owner.count('c', earlier);
  await owner.count('h', failure);
  await newOwner().count('c', failure, { runId: failure.runId, rollout: 'another' });
  vi.spyOn(site.keyed, 'put').mockRejectedValueOnce(new Error('the store is down'));
  await owner.count('a', failure);
  expect(await failures()).toBe(0);
  await owner.count('a', failure);
  expect(await failures()).toBe(1);
  await newOwner().count('a', failure);
  expect(await failures()).toBe(1);

  await owner.count('b', failure, { runId: failure.runId, rollout: id });
  expect(await site.end(id)).toMatchObject({
    reason: 'MAX_FAILURES',
    results: { a: 'FAILED ACTIVATION_FAILED', b: 'FAILED ACTIVATION_FAILED', c: 'SUCCEEDED' },
    untouched: 'efgh',
  });
  await owner.count('c', failure);
  expect((await site.store.get(id))?.counts).toMatchObject({ SUCCEEDED: 2, FAILED: 2 });
});
