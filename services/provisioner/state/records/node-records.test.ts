import { describe, expect, it, vi } from 'vitest';
import { sleep } from '../../../../shared/async/clock.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { identity, provisionedEvent } from '../../../../test/support/node-events.ts';
import { sampleEvents } from '../../../../test/support/provisioning-events.ts';
import { allPartitions, partitionOf } from '../../model/partition.ts';
import { MemoryRecordStore } from '../store/local/memory-record-store.ts';
import { StoreError } from '../store/log-store.ts';
import type { NodeRecordStore } from '../store/node-record-store.ts';
import type { RecordedEvent } from './apply-event.ts';
import { leftUnadmitted } from './changes.ts';
import { NodeRecords, type NodeRecordsOptions, type RecordedEventSource } from './node-records.ts';
import type { Change } from './record-change.ts';

const a = sampleEvents('a');

function setUp() {
  const clock = new FakeClock();
  const store = new MemoryRecordStore();
  const logged: { event: RecordedEvent; at: number; provisioner: string }[] = [];
  const log = { id: 'log', onCommitted: () => {} };
  const events: RecordedEventSource = {
    position: () => ({ logId: log.id, sequence: logged.length }),
    findRun: async () => undefined,
    onCommitted: (listener) => {
      log.onCommitted = listener;
    },
    committed: async () => {},
    async *after(sequence, isWanted) {
      yield logged.slice(sequence).filter(({ event }) => isWanted(event.identity));
    },
  };
  /** Starts a process. Its timers run only if it is given the shared clock. */
  const start = async (over: Partial<NodeRecordsOptions> = {}, partitions = allPartitions) => {
    const frozen = { now: () => clock.now(), monotonic: () => 0, setTimer: () => ({ cancel: () => {} }) };
    const records = new NodeRecords({
      store,
      events,
      maxCount: 1_000,
      clock: frozen,
      log: silentLogger(),
      ...over,
    });
    await records.restore(partitions);
    const publish = (...published: RecordedEvent[]) => {
      for (const event of published) {
        clock.jumpWall(1);
        records.publish(event);
        logged.push({ event, at: clock.now(), provisioner: '' });
      }
    };
    return { records, publish };
  };
  return { clock, store, events, log, start };
}

it('writes the changes of a period in one batch', async () => {
  const { clock, store, start } = setUp();
  const write = vi.spyOn(store, 'write');
  const { publish } = await start({ clock });
  await clock.advance(0);
  publish(a.HOST_QUEUED, a.RUN_STARTED, a.RUN_FINISHED, sampleEvents('b').HOST_QUEUED);
  await clock.advance(60_000);
  expect(write.mock.calls.map(([batch]) => batch)).toMatchObject([
    { records: [{ state: 'AWAITING_CONFIRMATION' }, { state: 'WAITING' }] },
  ]);
});

it('recovers unwritten changes from the event log after a crash', async () => {
  const { start } = setUp();
  const crashed = await start();
  crashed.publish(a.HOST_QUEUED, a.RUN_STARTED);
  await crashed.records.flush();
  const b = sampleEvents('b');
  crashed.publish(a.RUN_FINISHED, a.NODE_CONFIRMED, b.HOST_QUEUED, b.RUN_STARTED);
  const { records } = await start();
  expect(await records.list({}, '', 10)).toMatchObject([{ state: 'CONFIRMED' }, { state: 'WAITING' }]);
});

it('does not replay events over a record that is ahead of its position', async () => {
  const { events, start } = setUp();
  const lagging = { ...events, position: () => ({ logId: 'log', sequence: 0 }) };
  const first = await start({ events: lagging });
  first.publish(
    a.HOST_QUEUED,
    a.RUN_STARTED,
    a.RUN_FINISHED,
    a.NODE_CONFIRMED,
    sampleEvents('b').HOST_QUEUED,
  );
  first.records.update(identity('a'), () => ({ state: 'SHUT_DOWN' }));
  await first.records.flush();
  expect((await start()).records.get(identity('a'))?.state).toBe('SHUT_DOWN');
});

it('writes every record again if the log is replaced, as after a restore of the database', async () => {
  const { clock, store, log, start } = setUp();
  const { publish } = await start({ clock });
  publish(a.NODE_CONFIRMED);
  await clock.advance(1_000);
  await store.prune(allPartitions, 0);
  log.onCommitted();
  await clock.advance(1_000);
  expect(await store.count({})).toEqual([]);
  log.id = 'restored';
  log.onCommitted();
  await clock.advance(1_000);
  expect(await store.list({}, '', 10)).toMatchObject([{ identity: 'a', state: 'CONFIRMED' }]);
});

it('retries a failed write', async () => {
  const { clock, store, start } = setUp();
  vi.spyOn(store, 'write').mockRejectedValueOnce(new Error('disk full'));
  const { records, publish } = await start({ clock });
  publish(a.HOST_QUEUED);
  await records.flush();
  expect(await store.count({})).toEqual([]);
  await clock.advance(5_000);
  expect(await store.count({})).toMatchObject([{ count: 1 }]);
});

it('ignores the events of other partitions, and discards the changes of those that it gives up', async () => {
  const { store, start } = setUp();
  const { records, publish } = await start({}, ['a', 'b'].map(partitionOf));
  publish(...['a', 'b', 'c'].map((name) => sampleEvents(name).HOST_QUEUED));
  records.forget([partitionOf('b')]);
  await records.flush();
  const { records: stored, positions } = await store.load(allPartitions);
  expect(stored).toMatchObject([{ identity: 'a' }]);
  expect([...positions.keys()]).toEqual([partitionOf('a')]);
  expect(await records.restore([partitionOf('c')])).toMatchObject([{ identity: 'c' }]);
});

it('fails a restore if the event log is unavailable only if the store is shared', async () => {
  const { events, start } = setUp();
  const after = () => {
    throw new StoreError('unavailable');
  };
  await expect(start({ events: { ...events, after }, isShared: true })).rejects.toThrow(StoreError);
  await expect(start({ events: { ...events, after } })).resolves.toBeDefined();
});

it('keeps confirmed nodes when a flood of others exceeds the limit', async () => {
  const { start } = setUp();
  const { records, publish } = await start({ maxCount: 3 });
  publish(a.NODE_CONFIRMED, ...['b', 'c', 'd', 'e'].map((name) => sampleEvents(name).HOST_QUEUED));
  expect((await records.list({}, '', 10)).map((record) => record.identity)).toEqual(['a', 'd', 'e']);
  expect(records.get(identity('b'))).toBeUndefined();
});

it('keeps to the limit while writes fail', async () => {
  const { clock, store, start } = setUp();
  const write = store.write.bind(store);
  store.write = (batch) => write(batch).then(() => Promise.reject(new Error('disk full')));
  const { records, publish } = await start({ maxCount: 1 });
  publish(a.HOST_QUEUED, sampleEvents('b').HOST_QUEUED);
  clock.jumpWall(1);
  await records.flush();
  expect(records.get(identity('a'))).toBeUndefined();
});

it('does not store a confirmation in a cluster while its event is unwritten', async () => {
  const { store, events, start } = setUp();
  const { records, publish } = await start({ isShared: true });
  vi.spyOn(events, 'committed').mockRejectedValueOnce(new StoreError('connection lost'));
  publish(a.HOST_QUEUED, a.RUN_STARTED, a.RUN_FINISHED, a.NODE_CONFIRMED);
  await records.flush();
  expect(await store.list({}, '', 10)).toEqual([]);
  await records.flush();
  expect(await store.list({}, '', 10)).toMatchObject([{ state: 'CONFIRMED' }]);
});

it("keeps a single provisioner's records while its event log is unwritable", async () => {
  const { store, events, start } = setUp();
  const { records, publish } = await start();
  vi.spyOn(events, 'committed').mockRejectedValue(new StoreError('disk full'));
  publish(a.HOST_QUEUED);
  await records.flush();
  expect(await store.list({}, '', 10)).toMatchObject([{ state: 'WAITING' }]);
});

it("does not overwrite another owner's record with a write from before it lost the partition", async () => {
  const { clock, store, events, start } = setUp();
  let reconnect = () => {};
  const reconnected = new Promise<void>((resolve) => {
    reconnect = resolve;
  });
  const cutOff = await start({ isShared: true, events: { ...events, committed: () => reconnected } });
  cutOff.publish(a.HOST_QUEUED, a.RUN_STARTED);
  const delayed = cutOff.records.flush();
  const other = await start({ isShared: true });
  other.publish(a.RUN_FINISHED, a.NODE_CONFIRMED);
  await other.records.flush();
  const regained = cutOff.records.restore(allPartitions);
  await clock.advance(0);
  reconnect();
  await Promise.all([delayed, regained]);
  expect(await store.list({}, '', 10)).toMatchObject([{ state: 'CONFIRMED' }]);
});

it("does not overwrite another owner's record if the store recovers before the lease", async () => {
  const { store, start } = setUp();
  const hasLease = vi.fn(() => true);
  const cutOff = await start({ isShared: true, hasLease });
  cutOff.publish(a.HOST_QUEUED);
  vi.spyOn(store, 'write').mockRejectedValueOnce(new StoreError('timeout'));
  await cutOff.records.flush();
  hasLease.mockReturnValue(false);
  const other = await start({ isShared: true });
  other.publish(a.RUN_STARTED, a.RUN_FINISHED, a.NODE_CONFIRMED);
  await other.records.flush();
  // The retry arrives after the other owner has released the partition, when no store rejects it.
  await cutOff.records.flush();
  expect(cutOff.records.storeError).toContain('timeout');
  hasLease.mockReturnValue(true);
  await cutOff.records.restore(allPartitions);
  // A takeover delivers the node's cached report again.
  cutOff.records.update(identity('a'), (record) => leftUnadmitted(record, provisionedEvent('a', 2)));
  expect(await cutOff.records.list({}, '', 10)).toMatchObject([{ state: 'CONFIRMED', reason: '' }]);
});

it('postpones a write if the lease lapses while its events are being committed', async () => {
  const { clock, store, events, start } = setUp();
  const hasLease = vi.fn(() => true);
  const log = { ...silentLogger(), error: vi.fn(), warn: vi.fn(), info: vi.fn() };
  const { records, publish } = await start({ clock, log, isShared: true, hasLease });
  vi.spyOn(events, 'committed').mockImplementationOnce(async () => {
    hasLease.mockReturnValue(false);
  });
  publish(a.HOST_QUEUED);
  await records.flush();
  expect(await store.count({})).toEqual([]);
  expect(records).toMatchObject({ writeError: expect.any(String), storeError: undefined });
  hasLease.mockReturnValue(true);
  await clock.advance(500);
  expect(await store.count({})).toMatchObject([{ count: 1 }]);
  expect(records.writeError).toBeUndefined();
  expect(log.error).not.toHaveBeenCalled();
});

it('reports a delay once a reader has stopped waiting for a write, and while it has no lease', async () => {
  const { clock, store, start } = setUp();
  const hasLease = vi.fn(() => true);
  const { records, publish } = await start({ clock, isShared: true, hasLease });
  vi.spyOn(store, 'write').mockImplementationOnce(() => sleep(clock, 5_000));
  publish(a.HOST_QUEUED);
  const flushed = records.flushBriefly();
  await clock.advance(999);
  expect(records.isWriteDelayed).toBe(false);
  await Promise.all([flushed, clock.advance(1)]);
  expect(records.isWriteDelayed).toBe(true);
  await clock.advance(4_000);
  expect(records.isWriteDelayed).toBe(false);
  hasLease.mockReturnValue(false);
  expect(records.isWriteDelayed).toBe(true);
});

/** Makes the store's next write check ownership after `meanwhile`, as a shared store does before it commits. */
function delayNextWrite(store: MemoryRecordStore, meanwhile: () => unknown) {
  const write = store.write.bind(store);
  vi.spyOn(store as NodeRecordStore, 'write').mockImplementationOnce(async (batch, checkOwnership) => {
    await meanwhile();
    checkOwnership?.();
    await write(batch);
  });
}

it.each(['has lost its lease', 'has lost the partition', 'owns the partition again'])(
  "keeps a later owner's direct change if the writer %s when its delayed write would commit",
  async (state) => {
    const { store, start } = setUp();
    const hasLease = vi.fn(() => true);
    const log = { ...silentLogger(), error: vi.fn(), warn: vi.fn(), info: vi.fn() };
    const cutOff = await start({ log, isShared: true, hasLease });
    let regained: Promise<unknown> | undefined;
    cutOff.publish(a.HOST_QUEUED);
    delayNextWrite(store, async () => {
      hasLease.mockReturnValue(false);
      const other = await start({ isShared: true });
      other.records.update(identity('a'), () => ({ message: 'newer' }));
      await other.records.flush();
      if (state === 'has lost its lease') return;
      cutOff.records.forget(allPartitions);
      hasLease.mockReturnValue(true);
      if (state === 'owns the partition again') regained = cutOff.records.restore(allPartitions);
    });
    await cutOff.records.flush();
    await regained;
    await cutOff.records.flush();
    expect(await store.list({}, '', 10)).toMatchObject([{ message: 'newer' }]);
    expect(log.error).not.toHaveBeenCalled();
  },
);

it.each(['its check', 'the next owner'])(
  'writes the remaining partitions before a flush resolves if others move and %s ends the write',
  async (cause) => {
    const { store, start } = setUp();
    const { records, publish } = await start({ isShared: true });
    publish(a.HOST_QUEUED, sampleEvents('b').HOST_QUEUED);
    delayNextWrite(store, () => {
      records.forget([partitionOf('a')]);
      if (cause === 'the next owner') throw new StoreError('connection terminated');
    });
    await records.flush();
    expect(await store.list({}, '', 10)).toMatchObject([{ identity: 'b' }]);
    expect(records.writeError).toBeUndefined();
  },
);

it('leaves out a partition that is lost while it is being restored', async () => {
  const { store, start } = setUp();
  (await start()).publish(a.HOST_QUEUED, sampleEvents('b').HOST_QUEUED);
  const { records } = await start({ isShared: true }, []);
  const restored = records.restore(allPartitions);
  records.forget([partitionOf('a')]);
  expect(await restored).toMatchObject([{ identity: 'b' }]);
  await records.flush();
  const stored = await store.load(allPartitions);
  expect(stored.records).toMatchObject([{ identity: 'b' }]);
  expect(stored.positions.has(partitionOf('a'))).toBe(false);
});

it('neither writes nor logs an error if it is closed after its member has left', async () => {
  const { store, start } = setUp();
  const log = { ...silentLogger(), error: vi.fn(), warn: vi.fn(), info: vi.fn() };
  const { records, publish } = await start({ log, isShared: true, hasLease: () => false });
  publish(a.HOST_QUEUED);
  await records.close();
  expect(await store.count({})).toEqual([]);
  expect(log.error).not.toHaveBeenCalled();
});

const checkIn = { at: 1, trustedCas: ['ca'], caStatement: 1, intervalMs: 300_000 };
const silence = { ms: 1, logId: 'log' };

/** Stores a node with a check-in and a silence. `batchAfter` changes it, and returns the batch that is written. */
async function withStoredNode() {
  const { clock, store, events, start } = setUp();
  const { records, publish } = await start({ clock });
  const write = vi.spyOn(store, 'write');
  const batchAfter = async (...changes: Change[]) => {
    for (const change of changes) records.update(identity('a'), () => change);
    await records.flush();
    return write.mock.lastCall?.[0];
  };
  publish(a.HOST_QUEUED);
  await batchAfter({ checkIn, silence });
  return { clock, events, write, batchAfter };
}

it.each<Change>([
  { checkIn: { ...checkIn, at: 2, trustedCas: ['ca'] } },
  { checkIn: { ...checkIn, at: 2, intervalMs: undefined } },
  { silence: { ...silence, ms: 2 } },
])('writes only the activity for %o', async (change) => {
  const { batchAfter } = await withStoredNode();
  expect(await batchAfter(change)).toMatchObject({ records: [], touched: [change], partitions: [] });
});

it.each<Change>([
  { checkIn: { ...checkIn, trustedCas: ['other'] } },
  { checkIn: undefined },
  { silence: undefined },
  { silence: { ...silence, logId: 'other' } },
  { ephemeralMs: 1 },
])('writes the whole record for %o, also between two changes of its activity', async (change) => {
  const { batchAfter } = await withStoredNode();
  expect(await batchAfter({}, change, {})).toMatchObject({
    records: [change],
    touched: [],
    partitions: allPartitions,
  });
});

it('repeats a failed write of activity', async () => {
  const { write, batchAfter } = await withStoredNode();
  write.mockRejectedValueOnce(new StoreError('down'));
  await batchAfter({ checkIn: { ...checkIn, at: 2 } });
  expect(await batchAfter()).toMatchObject({ records: [{ checkIn: { at: 2 } }] });
});

it('writes the position with activity at most once a minute, and only if it has moved', async () => {
  const { clock, events, batchAfter } = await withStoredNode();
  vi.spyOn(events, 'position').mockReturnValue({ logId: 'log', sequence: 2 });
  expect(await batchAfter({})).toMatchObject({ partitions: [] });
  await clock.advance(60_000);
  expect(await batchAfter({})).toMatchObject({ partitions: allPartitions, position: { sequence: 2 } });
  await clock.advance(60_000);
  expect(await batchAfter({})).toMatchObject({ partitions: [] });
});

describe('the changes that no event carries', () => {
  const name = identity('a');
  const label = (role: string) => (): Change => ({ labels: { role } });

  async function setUpChange(over: Partial<NodeRecordsOptions> = {}) {
    const { store, start } = setUp();
    const { records, publish } = await start(over);
    publish(a.HOST_QUEUED);
    expect(records.unlogged).toMatchObject({ pending: 0, discarded: 0 });
    records.update(name, label('web'));
    return { store, records };
  }

  it('are pending until a write succeeds, also if other partitions are given up after a failure', async () => {
    const { store, records } = await setUpChange();
    vi.spyOn(store, 'write').mockRejectedValueOnce(new StoreError('down'));
    await records.flush();
    records.forget(allPartitions.filter((partition) => partition !== partitionOf(name)));
    expect(records.unlogged).toMatchObject({ pending: 1, discarded: 0 });
    await records.close();
    expect(records.unlogged).toMatchObject({ pending: 0, discarded: 0 });
  });

  it('are discarded with their partition if the lease has lapsed', async () => {
    const { records } = await setUpChange({ hasLease: () => false });
    await records.flush();
    expect(records.unlogged).toMatchObject({ pending: 1, discarded: 0 });
    records.forget(allPartitions);
    await records.close();
    expect(records.unlogged).toMatchObject({ pending: 0, discarded: 1 });
  });

  it('stay pending if they are made during a write', async () => {
    const { store, records } = await setUpChange();
    vi.spyOn(store, 'write').mockImplementationOnce(async () => records.update(name, label('db')));
    await records.flush();
    expect(records.unlogged).toMatchObject({ pending: 1, discarded: 0 });
  });
});
