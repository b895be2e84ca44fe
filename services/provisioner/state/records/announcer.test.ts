import { expect, it } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { RecordingSink } from '../../../../test/support/fakes/recording-sink.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { sampleEvents } from '../../../../test/support/provisioning-events.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { allPartitions } from '../../model/partition.ts';
import { FanOut } from '../events/fan-out.ts';
import { MemoryRecordStore } from '../store/local/memory-record-store.ts';
import { Announcer } from './announcer.ts';
import type { HistoryEvent } from './history.ts';
import { NodeRecords, type RecordedEventSource } from './node-records.ts';

const a = sampleEvents('a');
const firstAddress = a.HOST_QUEUED.address;
const minuteMs = 60_000;
const certificates = [
  { kind: 'TLS_CERTIFICATE', name: '', serial: '4F', names: ['a'], expiresAt: 1 },
] as const;

const emptyLog: Omit<RecordedEventSource, 'after'> = {
  position: () => ({ logId: 'log', sequence: 0 }),
  findRun: async () => undefined,
  onCommitted: () => {},
  committed: async () => {},
};

async function start({
  store = new MemoryRecordStore(),
  maxCount = 1_000,
  replayed = [] as HistoryEvent[],
} = {}) {
  const clock = new FakeClock();
  const source = {
    ...emptyLog,
    async *after() {
      yield replayed;
    },
  };
  const records = new NodeRecords({ store, events: source, maxCount, clock, log: silentLogger() });
  const events = new FanOut((error) => expect.fail(String(error)));
  const logged = new RecordingSink();
  const lease = { isValid: true };
  events.add(records);
  events.add(
    new Announcer({
      signal: new AbortController().signal,
      records,
      owns: () => lease.isValid,
      events,
      eventLog: logged,
      clock,
    }),
  );
  await records.restore(allPartitions);
  const sight = (change: Partial<NodeRecord>, name = 'a') => records.upsert(identity(name), () => change);
  return { clock, store, records, events, logged, lease, sight };
}

/** Returns a site with the confirmed node a, and an empty list of events. */
async function startConfirmed() {
  const site = await start();
  for (const event of [a.HOST_QUEUED, a.RUN_STARTED, a.RUN_FINISHED, a.NODE_CONFIRMED])
    site.events.publish(event);
  site.logged.events.length = 0;
  return site;
}

it("carries a run's changes on the run's own events", async () => {
  const { clock, events, logged, sight } = await start();
  events.publish(a.HOST_QUEUED);
  events.publish(a.RUN_STARTED);
  sight({ labels: { rack: 'r1' } });
  await clock.advance(minuteMs);
  const finished = { ...a.RUN_FINISHED, profile: 'web', certificates };
  for (const event of [a.STEP_COMPLETED, finished, a.NODE_CONFIRMED]) events.publish(event);
  await clock.advance(60 * minuteMs);
  expect(logged.events.map(({ node }) => Object(node).state)).toEqual([
    'WAITING',
    'RUNNING',
    undefined,
    'AWAITING_CONFIRMATION',
    'CONFIRMED',
  ]);
  const node = { profile: 'web', address: firstAddress, labels: { rack: 'r1' }, certificates };
  expect(logged.events.at(-1)?.node).toMatchObject(node);
});

it('has the profile and the certificates in a confirmation that precedes the end of its run', async () => {
  const { events, logged } = await start();
  const sent = { profile: 'web', revision: 'r1', certificates };
  for (const event of [a.HOST_QUEUED, a.RUN_STARTED, { ...a.NODE_CONFIRMED, sent }]) events.publish(event);
  expect(logged.events.at(-1)?.node).toMatchObject({ state: 'CONFIRMED', ...sent });
});

it('announces a change that no event carries, and nothing for other changes', async () => {
  const { clock, logged, sight } = await startConfirmed();
  sight({ labels: {}, lastSightedAt: 5 });
  await clock.advance(minuteMs);
  expect(logged.events).toEqual([]);
  sight({ labels: { rack: 'r2' } });
  await clock.advance(minuteMs);
  expect(logged.events).toMatchObject([{ type: 'NODE_CHANGED', node: { labels: { rack: 'r2' } } }]);
});

it('announces a new address even if another event has carried it', async () => {
  const { clock, events, logged, sight } = await startConfirmed();
  const address = '192.0.2.9:0';
  sight({ latestAddress: address });
  events.publish(a.UPDATE_STARTED);
  await clock.advance(60 * minuteMs);
  expect(logged.events).toMatchObject([
    { type: 'UPDATE_STARTED', node: { address } },
    { type: 'ADDRESS_CHANGED', address, previousAddress: firstAddress, node: { address } },
  ]);
});

it('announces an address that has changed back, because a snapshot may have the other one', async () => {
  const { clock, logged, sight } = await startConfirmed();
  sight({ address: '192.0.2.9:0' });
  sight({ address: firstAddress });
  await clock.advance(minuteMs);
  expect(logged.events).toMatchObject([{ type: 'NODE_CHANGED', node: { address: firstAddress } }]);
});

it('backs off for a node that keeps moving, ends with its last address, and recovers', async () => {
  const { clock, logged, sight } = await startConfirmed();
  for (let port = 1; port <= 1_440; port++) {
    sight({ address: `192.0.2.9:${port}` });
    await clock.advance(10_000);
  }
  await clock.advance(30 * minuteMs);
  const moves = logged.of('ADDRESS_CHANGED');
  // Ten events while the interval grows, and then two for each of the four hours.
  expect(moves.length).toBeLessThanOrEqual(18);
  expect(moves.at(-1)?.address).toBe('192.0.2.9:1440');
  const left = moves.map(({ previousAddress }) => previousAddress);
  expect(left).toEqual([firstAddress, ...moves.slice(0, -1).map(({ address }) => address)]);

  await clock.advance(60 * minuteMs);
  for (const address of ['192.0.2.10:1', '192.0.2.11:1']) {
    sight({ address });
    await clock.advance(6_000);
    expect(logged.events.at(-1)).toMatchObject({ address });
  }
});

it('announces at most 100 nodes per second, and leaves none out', async () => {
  const { clock, logged, sight } = await start();
  for (let index = 0; index < 250; index++) sight({ version: '1' }, `n${index}`);
  const counts = [];
  for (let second = 0; second < 4; second++) {
    await clock.advance(1_000);
    counts.push(logged.events.length);
  }
  expect(counts).toEqual([100, 200, 250, 250]);
});

it('leaves a waiting change to the next process, and only once', async () => {
  const { store, records, sight } = await startConfirmed();
  sight({ address: '192.0.2.9:0' });
  await records.flush();
  const next = await start({ store });
  await next.clock.advance(minuteMs);
  expect(next.logged.events).toMatchObject([{ type: 'ADDRESS_CHANGED', previousAddress: firstAddress }]);
  const third = await start({ store });
  await third.clock.advance(minuteMs);
  expect(third.logged.events).toEqual([]);
});

it('attaches no summary without a lease, and catches up with one', async () => {
  const { clock, events, logged, lease } = await startConfirmed();
  lease.isValid = false;
  events.publish({ ...a.BINDING_CHANGED, change: 'RETIRED' });
  await clock.advance(minuteMs);
  expect(logged.events.map(({ node }) => node)).toEqual([undefined]);
  lease.isValid = true;
  await clock.advance(minuteMs);
  expect(logged.events.slice(1)).toMatchObject([{ type: 'NODE_CHANGED', node: { reason: 'NODE_RETIRED' } }]);
});

it('announces nothing about a node that another member has taken over', async () => {
  const { clock, records, logged, sight } = await startConfirmed();
  sight({ version: '2' });
  records.forget(allPartitions);
  await clock.advance(minuteMs);
  expect(logged.events).toEqual([]);
});

it.each([true, false])('announces a forgotten node once and at once; lease: %s', async (isValid) => {
  const { clock, events, logged, lease, sight } = await startConfirmed();
  lease.isValid = isValid;
  sight({ version: '2' });
  events.publish({ ...a.BINDING_CHANGED, change: 'FORGOTTEN' });
  await clock.advance(minuteMs);
  expect(logged.events).toMatchObject([{ type: 'BINDING_CHANGED', node: 'DELETED' }]);
});

it('announces a pruned record at once', async () => {
  const { clock, records, logged, sight } = await start({ maxCount: 1 });
  sight({ version: '1' }, 'older');
  await clock.advance(minuteMs);
  sight({ version: '1' }, 'newer');
  await records.flush();
  expect(logged.events.at(-1)).toEqual({ type: 'NODE_CHANGED', identity: 'older', node: 'DELETED' });
});

it.each([
  ['a new record', sampleEvents('b').HOST_QUEUED, { labels: {} }],
  ['a record whose summary it leaves', a.UPDATE_STARTED, { state: 'CONFIRMED' }],
  ['a deleted record', { ...a.BINDING_CHANGED, change: 'FORGOTTEN' } as const, 'DELETED'],
])('announces %s after a replay', async (_, event, node) => {
  const { clock, store, records } = await startConfirmed();
  await records.flush();
  const next = await start({ store, replayed: [{ event, at: clock.now() + 1, provisioner: '' }] });
  await next.clock.advance(minuteMs);
  expect(next.logged.events).toMatchObject([{ type: 'NODE_CHANGED', identity: event.identity, node }]);
});

it.each([
  ['a crash has lost the end of the confirmed run', 'later', undefined, []],
  ['an earlier run is confirmed', 'earlier', undefined, []],
  ['an earlier run is confirmed while it is awaited', 'earlier', certificates, certificates],
])('has no certificate of another run if %s', async (_, run, sentCertificates, expected) => {
  const { events, logged } = await start();
  const runId = newRunId();
  const others = [{ ...certificates[0], serial: '50' }];
  const failed = { ...a.RUN_FINISHED, outcome: 'FAILED', incomplete: 'PERHAPS_CONFIGURED' } as const;
  for (const event of [
    a.HOST_QUEUED,
    a.RUN_STARTED,
    { ...failed, certificates },
    { ...a.RUN_STARTED, runId },
  ])
    events.publish(event);
  if (run === 'earlier') events.publish({ ...failed, runId, certificates: others });
  const sent = sentCertificates && { profile: 'web', revision: 'r1', certificates: sentCertificates };
  events.publish({ ...a.NODE_CONFIRMED, sent, ...(run === 'later' && { runId, onItsOwnWord: true }) });
  expect(logged.events.at(-1)?.node).toMatchObject({ state: 'CONFIRMED', certificates: expected });
});
