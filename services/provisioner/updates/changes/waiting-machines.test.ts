import { expect, test } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { Rollout } from '../rollouts/rollout.ts';
import type { Change, Machines } from './change.ts';
import { machineStop, WaitingMachines } from './waiting-machines.ts';

const waitMs = 600_000;
const revision = 'bbbbbbbbbbbbbbbb';

/** Returns the counters that are not 0, after `ms`. @param fields receives the change's start */
async function countsAfter(ms: number, fields: (startedAt: number) => object, earlier = '') {
  const clock = new FakeClock();
  const since = clock.now();
  const record = { identity: 'web-1', reason: '', message: '', failures: 0, ...fields(since) } as NodeRecord;
  const stored = {
    since,
    awaited: 1,
    configured: 0,
    failed: 0,
    repeated: 0,
    unfinished: 0,
    skipped: 0,
    failures: [],
  };
  const machines = new WaitingMachines(
    { clock, records: async () => [record] },
    new Map([['web-1', earlier]]),
    stored,
  );
  await clock.advance(ms);
  const polled = await machines.poll({ revision, startedAt: since, options: { waitMs } } as Change);
  return Object.keys(polled).filter((key) => polled[key as keyof typeof polled] === 1);
}

const ran = (at: number) => ({ run: { startedAt: at, endedAt: at, outcome: 'FAILED' } });
const failed =
  (reason: string, more = {}) =>
  (at: number) => ({ ...ran(at), state: 'FAILED', reason, revision, ...more });

test.each([
  ['confirms the revision', () => ({ state: 'CONFIRMED', revision }), 'configured'],
  ['fails to activate it', failed('ACTIVATION_FAILED'), 'failed'],
  ['rejects it', failed('RPC_FAILED', { cause: 'CONFIGURATION_REJECTED' }), 'failed'],
  ['has a template that begins to fail', failed('PROFILE_FAILED', { failures: 3 }), 'failed'],
  ['fails with another revision', failed('ACTIVATION_FAILED', { revision: 'aaaa' }), 'skipped'],
  ['stops answering', failed('RPC_FAILED'), 'skipped'],
  [
    'is cut off by an outage of discovery',
    failed('ACTIVATION_FAILED', { cause: 'DISCOVERY_DOWN' }),
    'skipped',
  ],
  ['has not confirmed in time', failed('CONFIRMATION_MISSED'), 'unfinished'],
  ['is still being configured', () => ({ state: 'AWAITING_CONFIRMATION', revision }), 'unfinished'],
  ['has had no run', () => ({ state: 'DEFERRED' }), 'skipped'],
])('at the end of the wait, counts a machine that %s', async (_what, fields, counter) => {
  expect(await countsAfter(waitMs, fields)).toEqual([counter]);
});

test.each(['CONFIRMED', 'AWAITING_CONFIRMATION'])(
  'leaves a machine that is %s with an earlier revision to the rollout',
  async (state) => {
    expect(await countsAfter(0, () => ({ state, revision: 'aaaa' }))).toEqual([]);
  },
);

test('awaits the next report of a machine, unless it has gone', async () => {
  const earlier = (at: number) => failed('ACTIVATION_FAILED')(at - 1);
  expect(await countsAfter(60_000, earlier)).toEqual(['awaited']);
  expect(await countsAfter(90_000, earlier)).toEqual(['skipped']);
  expect(await countsAfter(0, (at) => ({ ...earlier(at), released: { cause: 'GONE', at } }))).toEqual([
    'skipped',
  ]);
});

test.each([
  ['PROFILE_FAILED', 'PROFILE_FAILED', ['skipped']],
  ['ACTIVATION_FAILED', 'PROFILE_FAILED', ['failed', 'repeated']],
  ['ACTIVATION_FAILED', 'ACTIVATION_FAILED', ['failed', 'repeated']],
])('counts a machine that had %s and now has %s', async (earlier, reason, counters) => {
  expect(await countsAfter(waitMs, failed(reason), earlier)).toEqual(counters);
});

test('fails the change for a machine whose agent is too old, without counting towards the limit', async () => {
  expect(await countsAfter(0, failed('AGENT_TOO_OLD', { revision: undefined }))).toEqual([
    'failed',
    'repeated',
  ]);
});

test('does not wait for a machine that has stopped answering', async () => {
  expect(await countsAfter(0, failed('UNREACHABLE', { revision: undefined }))).toEqual(['skipped']);
});

const proven = { proven: [{ profile: 'web' }] };

test.each([
  ['the first of its profile', {}, {}, {}, 'FIRST_NODE_FAILED'],
  ['one of a profile that a node has accepted', {}, {}, proven, undefined],
  ['one after another machine was configured', {}, { configured: 1 }, {}, undefined],
  ['one that reaches the limit with the rollout', {}, {}, { ...proven, failures: 4 }, 'MAX_FAILURES'],
  ['one that was already failing', {}, { repeated: 1 }, { failures: 4 }, undefined],
  [
    'one beside an old failure of an untried profile',
    {},
    { failed: 2, repeated: 1, failures: [{ profile: 'web' }, { profile: 'db' }] },
    proven,
    undefined,
  ],
  [
    'one without a profile, after a node was updated',
    {},
    { failures: [{}] },
    { counts: { SUCCEEDED: 1 } },
    undefined,
  ],
  ['one in an undo', { undo: {} }, {}, {}, undefined],
])('decides whether a failed machine stops its change: %s', (_what, change, machines, rollout, reason) => {
  const stop = machineStop(
    { options: { maxFailures: 5 }, ...change } as Change,
    { failed: 1, repeated: 0, configured: 0, failures: [{ profile: 'web' }], ...machines } as Machines,
    { operation: 'UPDATE', failures: 0, ...rollout } as Rollout,
  );
  expect(stop?.reason).toBe(reason);
});
