// The conformance suite for the event log, the pause and the webhook cursors.
// Every implementation of the provisioner's stores must pass it.

import { statSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { eventEncoder } from '../../services/provisioner/api/convert-event.ts';
import type { Order } from '../../services/provisioner/model/log-reader.ts';
import { newCursor } from '../../services/provisioner/model/webhook.ts';
import type { MemberConfig } from '../../services/provisioner/settings/cluster.ts';
import { openStores } from '../../services/provisioner/startup/open-stores.ts';
import type { Stores } from '../../services/provisioner/startup/stores.ts';
import type { EventStore } from '../../services/provisioner/state/events/log/event-store.ts';
import { headerOf } from '../../services/provisioner/state/events/log/header.ts';
import { SnapshotParser } from '../../services/provisioner/state/store/snapshot/read.ts';
import { type Clock, systemClock } from '../../shared/async/clock.ts';
import { Event } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { newRunId } from '../../shared/model/identity.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { numbers } from './harnesses/event-log-harness.ts';
import { identity } from './node-events.ts';
import { event, sampleEvents } from './provisioning-events.ts';
import { temporaryDirectory } from './temporary-directory.ts';

export interface TestStoreOptions {
  readonly member?: MemberConfig | undefined;
  readonly dataDir?: string;
  readonly site?: string;
  readonly maxCount?: number;
  readonly maxAgeMs?: number;
  readonly clock?: Clock;
}

/** Opens the stores as the provisioner does, until the test ends. */
export async function openTestStores(options: TestStoreOptions): Promise<Stores> {
  const { member, dataDir = temporaryDirectory(), site = 'lab', clock = systemClock } = options;
  const events = { max_count: options.maxCount ?? 1_000_000, max_age: options.maxAgeMs ?? 86_400_000 };
  const config = { data_dir: dataDir, site, events, ...(member && { member }) };
  const stores = await openStores(config, { clock, log: silentLogger(), instance: 'instance' });
  let closing: Promise<void> | undefined;
  const close = () => (closing ??= stores.close());
  onTestFinished(close);
  return { ...stores, close };
}

/** Stores rollouts as 0.4.0 did: one in this data_dir, and one before it was copied. Returns their expected entries. */
export async function storeOlderRollouts(dataDir: string): Promise<{ logId: string; converted: object[] }> {
  const stores = await openTestStores({ dataDir });
  const { logId } = stores.events;
  const { birthtimeNs } = statSync(`${dataDir}/events`, { bigint: true });
  const restored = { storeId: `${logId}/1` };
  await stores.keyed.put(
    'rollouts',
    'a',
    { storeId: `${logId}/${birthtimeNs}`, nodes: 1 },
    { ifVersion: null },
  );
  await stores.keyed.put('rollouts', 'b', restored, { ifVersion: null });
  await stores.close();
  return { logId, converted: [{ value: { storeId: logId, nodes: 1 } }, { value: restored }] };
}

/** Publishes a HOST_QUEUED event for each name, and waits until they are committed. */
export function commit(events: EventStore, names: readonly string[]): Promise<void> {
  for (const name of names) events.publish(event('HOST_QUEUED', { identity: identity(name) }));
  return events.flush();
}

/** Returns `count` copies of a name. */
export function times(count: number, name = 'a'): string[] {
  return Array.from({ length: count }, () => name);
}

/** An event that cannot be serialised, and so becomes a gap. */
const unencodable = event('HOST_DROPPED', { count: 0.5 });

/** @param createMember creates empty shared storage for one test, or returns undefined for the embedded stores */
export function describeStores(name: string, createMember: () => Promise<MemberConfig | undefined>): void {
  async function storage(options: TestStoreOptions = {}) {
    const shared = { member: await createMember(), dataDir: temporaryDirectory(), ...options };
    return () => openTestStores(shared);
  }

  describe(`the ${name} event log`, () => {
    it('starts empty', async () => {
      const { events } = await (await storage())();
      await events.flush();
      expect(events.status).toMatchObject({
        first: 0,
        last: 0,
        failing: false,
        lost: 0,
        uncommittedBytes: 0,
      });
      expect(events.logId).toMatch(/^[0-9a-f-]{36}$/);
      expect([await events.read(0, 10), await events.newest('a', 10)]).toEqual([[], []]);
    });

    it('numbers events in order, shows them only after the commit, and notifies listeners', async () => {
      const { events } = await (await storage())();
      const seen: number[] = [];
      events.onCommitted(() => seen.push(events.last));
      const committed = commit(events, times(2_500));
      expect(await events.read(0, 10)).toEqual([]);
      await committed;
      expect(seen.at(-1)).toBe(2_500);
      expect(numbers(await events.read(0, 5_000))).toEqual(times(2_500).map((_, index) => `${index + 1}`));
      expect(numbers(await events.read(998, 3))).toEqual(['999', '1000', '1001']);
      expect(await events.read(2_500, 10)).toEqual([]);
    });

    it('returns the header and the exact serialisation of every type of event', async () => {
      const { events } = await (await storage())();
      await commit(events, times(120));
      const samples = [
        ...Object.values(sampleEvents(identity('a'), newRunId())),
        event('PAUSED', { message: "\0'é" }),
      ];
      for (const sample of samples) events.publish(sample);
      await events.flush();
      const items = (await events.read(120, 100)).filter((item) => item.kind === 'EVENT');
      const encode = eventEncoder({ site: 'lab', provisioner: 'instance' });
      expect(items).toEqual(
        samples.map((sample, index) => {
          const sequence = 121 + index;
          const { id, time } = Event.decode(items[index]?.bytes ?? Buffer.alloc(0));
          const at = Number(time);
          const bytes = Buffer.from(encode(sample, { sequence, id, at }));
          return { kind: 'EVENT', sequence, bytes, header: headerOf(sample) };
        }),
      );
    });

    it('keeps its ID and numbers when it is reopened, and writes buffered events when it is closed', async () => {
      const open = await storage();
      const first = await open();
      await commit(first.events, ['a']);
      first.events.publish(event('HOST_QUEUED'));
      await first.close();
      const { events } = await open();
      await commit(events, ['a']);
      expect(events.logId).toBe(first.events.logId);
      expect(numbers(await events.read(0, 10))).toEqual(['1', '2', '3']);
    });

    it("reads one node's events and all gaps in both directions", async () => {
      const { events } = await (await storage())();
      await commit(events, ['a', 'ab', 'a']);
      events.publish(unencodable);
      await commit(events, ['b', 'a']);
      const of = async (order: Order, at: number, max = 10) =>
        numbers(await events.readOf('a', { order, at, max }));
      expect(numbers(await events.read(2, 3))).toEqual(['3', 'WRITE_FAILED 4-4', '5']);
      expect(await of('OLDEST_FIRST', 0)).toEqual(['1', '3', 'WRITE_FAILED 4-4', '6']);
      expect(await of('OLDEST_FIRST', 1, 2)).toEqual(['3', 'WRITE_FAILED 4-4']);
      expect(await of('OLDEST_FIRST', 4)).toEqual(['6']);
      expect(await of('NEWEST_FIRST', Number.MAX_SAFE_INTEGER, 3)).toEqual(['6', 'WRITE_FAILED 4-4', '3']);
      expect(await of('NEWEST_FIRST', 3)).toEqual(['3', '1']);
      expect((await events.newest('a', 10)).map(({ header }) => header.identity)).toEqual(times(3));
      expect(events.status.lost).toBe(1);
    });

    it('removes the oldest events beyond the count limit, and reports them as a gap', async () => {
      const { events } = await (await storage({ maxCount: 10 }))();
      await commit(events, times(7_000));
      await expect.poll(() => events.first).toBe(6_991);
      expect(numbers(await events.read(5, 2))).toEqual(['RETENTION 6-6990', '6991']);
      const range = { order: 'OLDEST_FIRST', at: 0, max: 2 } as const;
      expect(numbers(await events.readOf('a', range))).toEqual(['RETENTION 1-6990', '6991']);
      expect(numbers(await events.readOf('b', range))).toEqual(['RETENTION 1-6990']);
      expect(await events.newest('a', 100)).toHaveLength(10);
    });

    it('removes events by age, and continues the numbering', async () => {
      // The embedded log checks an idle log once a minute.
      const setTimer: Clock['setTimer'] = (ms, callback) => systemClock.setTimer(Math.min(ms, 100), callback);
      const { events } = await (await storage({ maxAgeMs: 300, clock: { ...systemClock, setTimer } }))();
      await commit(events, times(3));
      await expect.poll(() => events.status).toMatchObject({ first: 0, last: 3 });
      expect(numbers(await events.read(0, 10))).toEqual(['RETENTION 1-3']);
      await commit(events, ['a']);
      expect(events.last).toBe(4);
    });

    it('removes nothing by age when the clock jumps forward', async () => {
      let [jumpMs, skippedMs] = [0, 0];
      const now = () => systemClock.now() + skippedMs + jumpMs;
      const clock = { ...systemClock, now, monotonic: () => systemClock.monotonic() + skippedMs };
      const { events } = await (await storage({ clock, maxCount: 5 }))();
      await commit(events, times(5));
      [jumpMs, skippedMs] = [365 * 86_400_000, 2 * 3_600_000];
      await commit(events, ['a']);
      // The count limit shows that retention has run since the jump.
      await expect.poll(() => events.first).toBeGreaterThan(1);
      expect(events.first).toBe(2);
    });
  });

  describe(`the ${name} webhook store`, () => {
    const start = newCursor('log', 7);

    it('keeps cursors across a restart, and creates only the missing ones', async () => {
      const open = await storage();
      const first = await open();
      expect(await first.webhooks.list()).toEqual(new Map());
      const cursor = { ...start, sequence: 2 ** 40, failures: 3, lastError: `o'brien "\\ \u{1F600}` };
      const names = ['constructor', 'a', 'A'];
      const saved = names.map(async (each) =>
        first.webhooks.save(each, { ...(await first.webhooks.claim(each, start)), cursor }),
      );
      expect(await Promise.all(saved)).toEqual([true, true, true]);
      await first.close();
      const { webhooks } = await open();
      await webhooks.create(['a', 'new'], start);
      expect(await webhooks.list()).toEqual(
        new Map([['new', start], ...names.map((each) => [each, cursor] as const)]),
      );
      expect((await webhooks.claim('a', start)).cursor).toEqual(cursor);
    });

    it('lets only the latest claim move a cursor', async () => {
      const { webhooks } = await (await storage())();
      const [stale, latest] = [await webhooks.claim('a', start), await webhooks.claim('a', start)];
      await webhooks.claim('b', start);
      expect(await webhooks.save('a', { ...latest, cursor: newCursor('log', 20) })).toBe(true);
      expect(await webhooks.save('a', { ...stale, cursor: newCursor('log', 8) })).toBe(false);
      expect(await webhooks.save('unclaimed', latest)).toBe(false);
      expect((await webhooks.list()).get('a')?.sequence).toBe(20);
    });
  });

  it(`the ${name} pause store keeps, replaces and clears a pause`, async () => {
    const open = await storage();
    const first = await open();
    expect(await first.pause.load()).toBeUndefined();
    const record = { since: 1_900_000_000_123, by: "o'brien", message: 'NUL \0, "quotes", \\ and \u{1F600}' };
    await first.pause.save({ ...record, message: '' });
    await first.pause.save(record);
    await first.close();
    const { pause } = await open();
    expect(await pause.load()).toEqual(record);
    await pause.clear();
    await pause.clear();
    expect(await pause.load()).toBeUndefined();
  });
}

/** Checks that event 2 of the three events of the node "a" is a gap for every reader, and is reported. */
export async function expectSecondEventDamaged({ events, checks, export: write }: Stores): Promise<void> {
  const expected = ['1', 'WRITE_FAILED 2-2', '3'];
  expect(numbers(await events.read(0, 9))).toEqual(expected);
  expect(numbers(await events.readOf('a', { order: 'OLDEST_FIRST', at: 0, max: 9 }))).toEqual(expected);
  expect(numbers(await events.newest('a', 9))).toEqual(['3', '1']);
  const parser = new SnapshotParser();
  const backedUp: string[] = [];
  await write(
    async (bytes) => void backedUp.push(...numbers(parser.push(bytes).events?.map(({ item }) => item) ?? [])),
  );
  expect(backedUp).toEqual(expected);
  expect(checks.damage.list()).toMatchObject([{ message: expect.stringContaining('1 damaged event') }]);
}
