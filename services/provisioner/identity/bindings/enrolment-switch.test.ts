import { expect, test } from 'vitest';
import { settle } from '../../../../test/support/fakes/fake-clock.ts';
import { machine, openNodeKeys } from '../../../../test/support/harnesses/node-keys-harness.ts';
import { sighted } from '../../../../test/support/node-events.ts';
import type { NodeEvent } from '../../model/node-event.ts';

test('another event log closes enrolment for new nodes only, until it is opened', async () => {
  const { enroller, enrolmentSwitch, eventLog, token, refused } = await openNodeKeys();
  const [first, second, valid] = [machine('n1', 1), machine('n2', 2), await token()];
  expect(await enroller.enrol(first, valid)).toMatchObject({ kind: 'BOUND' });
  eventLog.logId = 'second';
  expect(await enroller.enrol(first, valid)).toMatchObject({ kind: 'BOUND' });
  expect(await enroller.enrol(second, valid)).toMatchObject({ kind: 'DEFERRED' });
  expect(await refused()).toEqual(['ENROLMENT_CLOSED']);
  expect([await enrolmentSwitch.open(), await enrolmentSwitch.open()]).toEqual([true, false]);
  expect(await enroller.enrol(second, valid)).toMatchObject({ kind: 'BOUND' });
});

test('a running process notices that the store was restored to empty', async () => {
  const { enrolmentSwitch, eventLog, store } = await openNodeKeys();
  await enrolmentSwitch.allows();
  await store.delete('site', 'enrolment', (await store.get('site', 'enrolment'))?.version ?? '');
  eventLog.logId = 'second';
  expect(await enrolmentSwitch.allows()).toBe(false);
});

test('a new process finds enrolment closed, and sees another member open it', async () => {
  const first = await openNodeKeys();
  await first.enrolmentSwitch.allows();
  const { enrolmentSwitch, eventLog, clock } = await openNodeKeys({ store: first.store });
  for (const log of [eventLog, first.eventLog]) log.logId = 'second';
  enrolmentSwitch.watch();
  await settle();
  expect(enrolmentSwitch.isClosed).toBe(true);
  await first.enrolmentSwitch.open();
  await clock.advance(5_000);
  expect(enrolmentSwitch.isClosed).toBe(false);
});

test('with empty_store closed, a new store enrols nobody until it is opened, and closes again if it is lost', async () => {
  const keys = await openNodeKeys({ closesEmptyStore: true });
  const { enroller, enrolmentSwitch, store, token } = keys;
  const valid = await token();
  for (const _ of [1, 2])
    expect(await enroller.enrol(machine('n1', 1), valid)).toMatchObject({ kind: 'DEFERRED' });
  expect(enrolmentSwitch.closure).toBe('NEW');
  expect(await store.count('bindings')).toBe(0);
  const keyless = { identity: machine('n3', 3).identity };
  expect(await enroller.settle(keyless)).toMatchObject({ kind: 'DEFERRED', cause: 'ENROLMENT_CLOSED' });
  expect([await enrolmentSwitch.open(), await enrolmentSwitch.open()]).toEqual([true, false]);
  expect(await enroller.enrol(machine('n1', 1), valid)).toMatchObject({ kind: 'BOUND' });
  expect(await enroller.settle(keyless)).toBeUndefined();

  await store.delete('site', 'enrolment', (await store.get('site', 'enrolment'))?.version ?? '');
  expect(await enroller.enrol(machine('n2', 2), valid)).toMatchObject({ kind: 'DEFERRED' });
  expect(enrolmentSwitch.closure).toBe('NEW');
});

const { node } = sighted('n1');
const conflict = { type: 'CONFLICT', node, newcomerAddress: '', newcomerBootId: undefined } as const;

test.each<[string, NodeEvent]>([
  ['is sighted', { type: 'SIGHTED', node: { ...node, enrolled: true } }],
  ['finds its name claimed', { ...conflict, isNewcomerEnrolled: true }],
])('an empty store counts as lost once an enrolled node %s, and stays closed', async (_, event) => {
  const { enroller, enrolmentSwitch, token } = await openNodeKeys({ closesEmptyStore: true });
  enrolmentSwitch.watch();
  await settle();
  enrolmentSwitch.sighted(conflict);
  expect(enrolmentSwitch.closure).toBe('NEW');
  enrolmentSwitch.sighted(event);
  expect(enrolmentSwitch.closure).toBe('LOST');
  const keyless = { identity: machine('n2', 2).identity };
  expect(await enroller.settle(keyless)).toMatchObject({ kind: 'DEFERRED', cause: 'ENROLMENT_CLOSED' });
  expect(await enroller.enrol(machine('n1', 1), await token())).toMatchObject({ kind: 'DEFERRED' });
  await enrolmentSwitch.open();
  expect(enrolmentSwitch.closure).toBeUndefined();
});

test.each([
  ['KEY_UNKNOWN', 'LOST'],
  ['ENROLMENT_CLOSED', 'NEW'],
] as const)('after a refusal with %s, an empty store counts as %s', async (reason, closure) => {
  const { enrolmentSwitch, refusals, clock } = await openNodeKeys({ closesEmptyStore: true });
  enrolmentSwitch.watch();
  await settle();
  refusals.own.record({ reason, identity: 'n1', source: '192.0.2.1', message: '' });
  await clock.advance(5_000);
  expect(enrolmentSwitch.closure).toBe(closure);
});
