import { cpSync, mkdirSync, readFileSync, rmSync, truncateSync, utimesSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { numbers } from '../../../test/support/harnesses/event-log-harness.ts';
import { absent } from '../../../test/support/keyed-store-suite.ts';
import { nodeRecord } from '../../../test/support/node-records.ts';
import { event } from '../../../test/support/provisioning-events.ts';
import {
  commit,
  expectSecondEventDamaged,
  openTestStores,
  times,
} from '../../../test/support/store-suite.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { resolveStart } from '../state/events/watch/start.ts';
import { readHighWaterMark } from '../state/store/local/high-water-mark.ts';
import { LmdbFile, type Tables } from '../state/store/local/lmdb-file.ts';

vi.setConfig({ testTimeout: 120_000 });

/** Opens the stores. `crash` leaves the files as they were at the call. */
async function start(dataDir: string) {
  const stores = await openTestStores({ dataDir });
  const append = async (count: number) => {
    for (let n = 0; n < count; n += 1) stores.events.publish(event('HOST_QUEUED'));
    await stores.events.flush();
  };
  const crash = async () => {
    const { last } = stores.events;
    await expect.poll(() => readHighWaterMark(dataDir), { timeout: 60_000 }).toMatchObject({ last });
    const restore = save(dataDir, 'events.head', 'events/data.mdb');
    await stores.close();
    restore();
  };
  return { ...stores, append, crash };
}

/** Returns a function that overwrites the files with their current content. */
function save(dataDir: string, ...names: string[]) {
  const copy = temporaryDirectory();
  for (const name of names) cpSync(join(dataDir, name), join(copy, name));
  return () => {
    for (const name of names) writeFileSync(join(dataDir, name), readFileSync(join(copy, name)));
  };
}

/** Creates a stopped store with ten events and one entry. */
async function stopped() {
  const dataDir = temporaryDirectory();
  const stores = await start(dataDir);
  await stores.append(10);
  await stores.keyed.put('s', 'first', 1, absent);
  await stores.close();
  return { dataDir, logId: stores.events.logId, head: join(dataDir, 'events.head') };
}

test.each(['close', 'crash'] as const)(
  'an older log gets a new ID after a %s, so subscribers that were ahead start over',
  async (stop) => {
    const { dataDir, logId } = await stopped();
    const restore = save(dataDir, 'events/data.mdb');
    const two = await start(dataDir);
    await two.append(5);
    await two[stop]();
    restore();

    const three = await start(dataDir);
    // The log passes the position before the subscriber comes back.
    await three.append(20);
    expect(resolveStart(three.events, { kind: 'AFTER', position: { logId, sequence: 15 } })).toMatchObject({
      replaced: { reason: 'LOG_REPLACED', logId, first: 16 },
      after: 0,
    });
    const items = await three.events.read(0, 100);
    expect(items.filter(({ kind }) => kind === 'EVENT')).toHaveLength(30);
    await three.close();

    const four = await start(dataDir);
    expect(four.events.logId).toBe(three.events.logId);
    expect(four.checks.damage.causeOfRestore).toMatchObject({ file: 'events/data.mdb' });
  },
);

test.each([
  ['a clean stop', 'close', [], []],
  ['a clean stop and a move', 'close', ['events.head'], []],
  ['a crash', 'crash', [], ['WRITE_FAILED 12-12']],
  ['a crash and a move', 'crash', ['events.head'], ['WRITE_FAILED 12-12']],
] as const)('after %s, the log keeps its ID and has the right gaps', async (_, stop, deleted, gaps) => {
  const { dataDir, logId } = await stopped();
  const two = await start(dataDir);
  await two.append(1);
  await two[stop]();
  for (const name of deleted) rmSync(join(dataDir, name));
  await (await start(dataDir)).close();
  const { events, checks } = await start(dataDir);
  await events.flush();
  expect([events.logId, numbers(await events.read(11, 9)), checks.damage.list()]).toEqual([logId, gaps, []]);
});

test.each([
  ['from another log', '{"log_id":"0b2b8a3e-8f43-4d2c-9a76-5f6f3c1d2e01","last":99}'],
  ['truncated', '{"log_id":"'],
  ['of the wrong shape', '[1]'],
])('a log keeps its ID if the mark is %s', async (_, text) => {
  const { dataDir, logId, head } = await stopped();
  writeFileSync(head, text);
  expect((await start(dataDir)).events).toMatchObject({ logId, last: 10 });
});

test('no flipped bit changes what the mark says', async () => {
  const { dataDir, head } = await stopped();
  const mark = await readHighWaterMark(dataDir);
  const intact = readFileSync(head);
  for (let bit = 0; bit < 8 * intact.indexOf('  '); bit += 1) {
    writeFileSync(
      head,
      intact.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit % 8)) : byte)),
    );
    expect([mark, undefined]).toContainEqual(await readHighWaterMark(dataDir));
  }
});

test('the stores keep working if the mark cannot be written', async () => {
  const dataDir = temporaryDirectory();
  mkdirSync(join(dataDir, 'events.head'));
  const stores = await start(dataDir);
  await stores.append(3);
  await stores.keyed.put('s', 'a', 1, absent);
  await stores.close();
  expect((await start(dataDir)).events.last).toBe(3);
});

test('a keyed journal that lacks a write prevents each start, until events.head is deleted', async () => {
  const { dataDir, logId, head } = await stopped();
  const restore = save(dataDir, 'keyed.journal', 'events.head');
  const two = await start(dataDir);
  await two.keyed.put('s', 'revoked', 1, absent);
  await two.close();
  // The log's copy of the mark still knows of the write.
  restore();
  for (let attempt = 0; attempt < 2; attempt += 1)
    await expect(start(dataDir)).rejects.toThrow(
      `${join(dataDir, 'keyed.journal')} is missing, cut short or`,
    );

  rmSync(head);
  const accepted = await start(dataDir);
  expect(accepted.events.logId).not.toBe(logId);
  expect(accepted.checks.damage.causeOfRestore).toMatchObject({ file: 'keyed.journal' });
  await accepted.close();
  const next = await start(dataDir);
  expect([next.events.logId, await next.keyed.count('s')]).toEqual([accepted.events.logId, 1]);
});

test('a longer journal from before a compaction counts as an older copy', async () => {
  const { dataDir } = await stopped();
  const stores = await start(dataDir);
  const replace = async (length: number) => {
    const ifVersion = (await stores.keyed.get('s', 'large'))?.version ?? null;
    await stores.keyed.put('s', 'large', 'x'.repeat(length), { ifVersion });
  };
  for (let round = 0; round < 20; round += 1) await replace(1);
  const restore = save(dataDir, 'keyed.journal');
  for (let round = 0; round < 6; round += 1) await replace(100_000);
  await stores.close();
  expect(readFileSync(join(dataDir, 'keyed.journal'), 'utf8').split('\n').length).toBeLessThan(20);
  restore();
  await expect(start(dataDir)).rejects.toThrow('an older copy');
});

test('a copy of a running store counts as restored, although its mark is ahead of its journal', async () => {
  const { dataDir, logId } = await stopped();
  const stores = await start(dataDir);
  const copy = temporaryDirectory();
  cpSync(dataDir, copy, { recursive: true });
  await stores.keyed.put('s', 'later', 1, absent);
  cpSync(join(dataDir, 'events.head'), join(copy, 'events.head'));
  expect((await start(copy)).events.logId).not.toBe(logId);
});

test('a journal whose time has changed is not damaged', async () => {
  const { dataDir } = await stopped();
  const { checks } = await start(dataDir);
  utimesSync(join(dataDir, 'keyed.journal'), 1, 1);
  await checks.repair();
  expect(checks.damage.list()).toEqual([]);
});

/** Creates a stopped store with three events, and changes its log. */
async function withChangedLog(change: (tables: Tables) => Promise<unknown>) {
  const dataDir = temporaryDirectory();
  const stores = await start(dataDir);
  await commit(stores.events, times(3));
  await stores.close();
  const file = new LmdbFile(join(dataDir, 'events'));
  await change(file.tables());
  await file.close();
  return { dataDir, logId: stores.events.logId };
}

test.each([
  ['kind', () => 0],
  ["header's length", () => 9],
  ['identity', (record: Buffer) => record.indexOf('\0a\0') + 1],
  ['content', (record: Buffer) => record.length - 20],
])('a flipped bit in the %s of an event costs only that event, also once it expires', async (_, offsetIn) => {
  const { dataDir, logId } = await withChangedLog(({ events }) => {
    const record = Buffer.from(events.get(2) ?? []);
    record.writeUInt8(record.readUInt8(offsetIn(record)) ^ 0x04, offsetIn(record));
    return events.put(2, record);
  });
  const stores = await openTestStores({ dataDir, maxCount: 3 });
  expect(stores.checks.damage.list()).toMatchObject([{ file: 'events/data.mdb' }]);
  await expectSecondEventDamaged(stores);
  await commit(stores.events, times(3));
  await expect.poll(() => stores.events.first, { timeout: 60_000 }).toBe(4);
  await stores.close();
  const { events, checks } = await start(dataDir);
  expect([events.logId, checks.damage.list()]).toEqual([logId, []]);
});

test("a log whose index lacks an event is replaced, because the node's readers would miss that event", async () => {
  const { dataDir, logId } = await withChangedLog(async ({ timelines }) => {
    await timelines.remove(['a', 2]);
    await timelines.put(['c', 2], Buffer.from([1]));
  });
  const { events, checks } = await start(dataDir);
  expect(events.logId).not.toBe(logId);
  expect(checks.damage.causeOfRestore).toMatchObject({ file: 'events/data.mdb' });
});

test('a running store whose data_dir is deleted writes its entries again, and reports while it cannot', async () => {
  const { dataDir } = await stopped();
  const { checks, close } = await start(dataDir);
  rmSync(dataDir, { recursive: true });
  mkdirSync(join(dataDir, 'keyed.journal.new'), { recursive: true });
  await checks.repair();
  expect(checks.loss).toContain('keyed.journal');
  rmSync(dataDir, { recursive: true });
  await close();
  const next = await start(dataDir);
  expect(await next.keyed.count('s')).toBe(1);
  expect(next.checks.damage.causeOfRestore).toMatchObject({ file: 'events/data.mdb' });
});

test.each([[[]], [['events']]])(
  'a write that only events.head knows of is not lost silently by deleting it, also without %j',
  async (lost) => {
    const { dataDir, head } = await stopped();
    const two = await start(dataDir);
    const restore = save(dataDir, 'keyed.journal');
    await two.keyed.put('s', 'revoked', 1, absent);
    await two.crash();
    restore();
    for (const name of lost) rmSync(join(dataDir, name), { recursive: true });
    await expect(start(dataDir)).rejects.toThrow('an older copy');
    rmSync(head);
    expect((await start(dataDir)).checks.damage.causeOfRestore).toMatchObject({ file: 'keyed.journal' });
  },
);

test.each([rmSync, truncateSync])('a journal is repaired after %o during a write', async (damage) => {
  const { dataDir } = await stopped();
  const stores = await start(dataDir);
  await using file = await open(import.meta.filename);
  const sync = vi.spyOn(Object.getPrototypeOf(file), 'datasync');
  sync.mockImplementationOnce(async () => damage(join(dataDir, 'keyed.journal')));
  await stores.keyed.put('s', 'second', 1, absent);
  sync.mockRestore();
  await stores.keyed.put('s', 'third', 1, absent);
  expect(stores.checks.damage.list()).toMatchObject([{ file: 'keyed.journal' }]);
  await stores.close();
  expect(await (await start(dataDir)).keyed.count('s')).toBe(3);
});

test('a lost log is reported once, and not again after a move', async () => {
  const { dataDir, head } = await stopped();
  rmSync(join(dataDir, 'events'), { recursive: true });
  // A start that fails must not use up the report.
  mkdirSync(join(dataDir, 'paused.json'));
  await expect(start(dataDir)).rejects.toThrow('paused.json');
  rmSync(join(dataDir, 'paused.json'), { recursive: true });
  const first = await start(dataDir);
  expect(first.checks.damage.list()).toMatchObject([{ file: 'events/data.mdb' }]);
  await first.close();
  rmSync(head);
  expect((await start(dataDir)).checks.damage.list()).toEqual([]);
});

test("a changed ID in the log's file counts as damage", async () => {
  const { dataDir } = await withChangedLog(({ root }) =>
    root.put('origin', Buffer.from(String(root.get('origin')).replace('"logId":"', '"logId":"0'))),
  );
  expect((await start(dataDir)).checks.damage.causeOfRestore).toMatchObject({ file: 'events/data.mdb' });
});

test.each([
  ['damaged', () => '{'],
  ['from before the upgrade', (logId: string) => JSON.stringify({ log_id: logId, last: 10 })],
])('an older keyed journal prevents the start if events.head is %s', async (_, text) => {
  const { dataDir, logId, head } = await stopped();
  const restore = save(dataDir, 'keyed.journal');
  const two = await start(dataDir);
  await two.keyed.put('s', 'revoked', 1, absent);
  await two.append(1);
  await two.close();
  restore();
  writeFileSync(head, text(logId));
  await expect(start(dataDir)).rejects.toThrow('an older copy');
});

test.each(['older', 'deleted'])(
  'the node records reveal an older log whose events.head is %s',
  async (how) => {
    const { dataDir, logId, head } = await stopped();
    const restore = save(dataDir, 'events/data.mdb', 'events.head');
    const two = await start(dataDir);
    await two.append(5);
    await two.records.write({
      records: [nodeRecord('a')],
      position: { logId, sequence: 15 },
      partitions: [0],
    });
    await two.close();
    restore();
    if (how === 'deleted') rmSync(head);
    const { events, checks } = await start(dataDir);
    expect(events.logId).not.toBe(logId);
    expect(checks.damage.causeOfRestore).toMatchObject({ file: 'events/data.mdb' });
  },
);
