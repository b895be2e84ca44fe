import { expect, it } from 'vitest';
import { type Identity, newRunId } from '../../../../shared/model/identity.ts';
import { FakeClock, settle } from '../../../../test/support/fakes/fake-clock.ts';
import { FakeNode } from '../../../../test/support/fakes/fake-node-agent.ts';
import { FakeRecords } from '../../../../test/support/fakes/fake-records.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { newMarkedRunId } from '../../model/run-id.ts';
import { hasServiceFinding, isUncheckedTarget, serviceProblemsOf } from '../../model/service-problems.ts';
import { Fences } from './fences.ts';
import { TargetChecks } from './target-checks.ts';

const minute = 60_000;

/** A configured static target, whose run was confirmed under the event log `first`. */
function harness(over: Partial<NodeRecord> = {}) {
  const clock = new FakeClock();
  const node = new FakeNode(clock);
  node.provisioning = false;
  const { identity } = node;
  const records = new FakeRecords(clock);
  const confirmed = { at: 0, runId: newMarkedRunId('first', identity) };
  const address = '192.0.2.1:7430';
  records.upsert(identity, () => ({ state: 'CONFIRMED', source: 'PROBED', address, confirmed, ...over }));
  const record = () => records.get(identity) as NodeRecord;
  const takeOver = (logId: string) => {
    const stop = new AbortController();
    const checks = new TargetChecks({
      signal: stop.signal,
      records,
      logId: () => logId,
      dial: node.dial,
      tokens: () => [],
      fences: new Fences(clock),
      identifyTimeoutMs: 2_000,
      rpcTimeoutMs: 10_000,
      clock,
      random: () => 0.5,
    });
    checks.resume(record());
    return stop;
  };
  return { clock, node, records, record, takeOver };
}

it('raises the finding that a run after the backup has left', async () => {
  const { node, record, takeOver } = harness();
  node.serviceProblems = [{ name: 'shop', runId: newRunId(), message: '', problem: 'NOT_STOPPED' }];
  takeOver('second');
  expect(isUncheckedTarget(record())).toBe(true);
  await settle();
  expect(isUncheckedTarget(record())).toBe(false);
  expect(hasServiceFinding(record())).toBe(true);
  expect(node.openChannels).toBe(0);
});

it('adds the later findings to those in the backup', async () => {
  const shop = { name: 'shop', runId: newRunId(), message: '', problem: 'NOT_STOPPED' } as const;
  const db = { ...shop, name: 'db', runId: newRunId() };
  const { node, record, takeOver } = harness({
    confirmed: { at: 0, runId: shop.runId, serviceProblems: [shop] },
  });
  const later = [db, { ...shop, runId: db.runId, problem: 'NOT_RESTORED' }] as const;
  node.serviceProblems = [shop, ...later];
  takeOver('second');
  await settle();
  expect(serviceProblemsOf(record())).toEqual([shop, ...later]);
});

it("does not overtake an operator's command, and gets past the fence that one has left", async () => {
  const { clock, node, record, takeOver } = harness();
  node.gone = true;
  takeOver('second');
  await clock.advance(minute);
  const command = { value: BigInt(clock.now()), runId: newRunId(), idleSeconds: '0' };
  node.fence = command;
  node.gone = false;
  for (let second = 0; second < 60 && node.count('getRunStatus') === 0; second++) await clock.advance(1_000);
  expect([node.count('getRunStatus'), node.fence]).toEqual([1, command]);
  await clock.advance(minute);
  expect(isUncheckedTarget(record())).toBe(false);
});

it('asks a node once for each restore', async () => {
  const { clock, node, takeOver } = harness();
  const calls = [];
  for (const logId of ['first', 'second', 'second', 'third']) {
    takeOver(logId);
    await clock.advance(minute);
    calls.push(node.count('getRunStatus'));
  }
  expect(calls).toEqual([0, 1, 1, 2]);
});

it('does not call a node that reports', async () => {
  const { node, record, takeOver } = harness({ source: 'REPORTED' });
  takeOver('second');
  await settle();
  expect(node.count('identify')).toBe(0);
  expect(isUncheckedTarget(record())).toBe(false);
});

it.each([
  ['is switched off', { gone: true }],
  ['is in provisioning mode', { provisioning: true }],
  ['has lost its address to another machine', { identity: 'other.example.net' as Identity }],
])('keeps asking a node that %s, also after a restart', async (_, obstacle) => {
  const { clock, node, record, takeOver } = harness();
  const { gone, provisioning, identity } = node;
  Object.assign(node, obstacle);
  takeOver('second').abort();
  takeOver('second');
  await clock.advance(60 * minute);
  expect(isUncheckedTarget(record())).toBe(true);
  expect(record().confirmed?.checkFailure).toBeTruthy();
  Object.assign(node, { gone, provisioning, identity });
  await clock.advance(1.5 * minute);
  expect(isUncheckedTarget(record())).toBe(false);
  expect(hasServiceFinding(record())).toBe(false);
});

it('stops asking when the node confirms another run', async () => {
  const { clock, node, records, record, takeOver } = harness();
  const { identity } = node;
  node.gone = true;
  takeOver('second');
  await settle();
  const runId = newRunId();
  records.publish({
    type: 'NODE_CONFIRMED',
    identity,
    runId,
    configurationDigest: '',
    onItsOwnWord: false,
    afterMs: 0,
  });
  node.gone = false;
  await clock.advance(10 * minute);
  expect(isUncheckedTarget(record())).toBe(false);
  expect(node.count('getRunStatus')).toBe(0);
});
