import { mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { type FileHandle, open as openFile } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterEach, expect, it, vi } from 'vitest';
import { StartError } from '../../../../../shared/process/start-error.ts';
import { absent, claim, describeKeyedStore, stored } from '../../../../../test/support/keyed-store-suite.ts';
import { mayMount, SmallDisk } from '../../../../../test/support/small-disk.ts';
import { temporaryDirectory } from '../../../../../test/support/temporary-directory.ts';
import type { KeyedStore } from '../keyed-store.ts';
import { openKeyedJournal } from './keyed-journal.ts';
import { MemoryKeyedStore } from './memory-keyed-store.ts';

describeKeyedStore('memory', 'volatile', async () => async () => new MemoryKeyedStore());
describeKeyedStore('the journal', 'exclusive', async () => setUp().open);

afterEach(() => void vi.restoreAllMocks());

function setUp(folder = temporaryDirectory()) {
  const warn = vi.fn();
  return {
    folder,
    path: join(folder, 'keyed.journal'),
    warn,
    open: () => openKeyedJournal(folder, { warn }),
  };
}

/** Returns the keys, followed by the counter's value. */
async function stateOf(store: KeyedStore<string>): Promise<unknown[]> {
  return [...(await store.list('s', '', 100)).map(({ key }) => key), await store.used('token')];
}

async function spyOnFiles(method: 'datasync' | 'sync') {
  const file = await openFile(import.meta.filename);
  await file.close();
  return vi.spyOn(Object.getPrototypeOf(file) as FileHandle, method);
}

/** Replaces one large value often enough to cause compaction. */
async function churn(store: KeyedStore<string>): Promise<void> {
  for (let round = 0; round < 20; round += 1) {
    const ifVersion = (await store.get('s', 'large'))?.version ?? null;
    await stored(store.put('s', 'large', 'x'.repeat(100_000), { ifVersion }));
  }
}

it('creates a private file at the first write', async () => {
  const { folder, path, open } = setUp();
  const store = await open();
  await store.put('s', 'a', 1, claim(0));
  expect(readdirSync(folder)).toEqual([]);
  await store.put('s', 'a', 1, absent);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

it('syncs concurrent writes together, hides them until then, and finishes them before it closes', async () => {
  const store = await setUp().open();
  await store.put('s', 'a', 1, claim(9));
  const duringSync: unknown[] = [];
  (await spyOnFiles('datasync')).mockImplementation(async () => void duringSync.push(await stateOf(store)));
  const puts = ['b', 'c'].map((key) => store.put('s', key, 1, claim(9)));
  await store.close();
  expect([duringSync, await stateOf(store)]).toEqual([[['a', 1]], ['a', 'b', 'c', 3]]);
  await Promise.all(puts);
});

it('drops a last line that is cut at any byte, and appends after the complete ones', async () => {
  const { path, warn, open } = setUp();
  (await spyOnFiles('datasync')).mockResolvedValue();
  const first = await open();
  await first.put('s', 'a', 1, claim(9));
  const start = statSync(path).size;
  await first.put('s', 'torn', 'é\u{1F600}', claim(9));
  const whole = readFileSync(path);
  for (let length = start; length < whole.length; length += 1) {
    writeFileSync(path, whole.subarray(0, length));
    await (await open()).put('s', 'b', 1, claim(9));
    expect(await stateOf(await open())).toEqual(['a', 'b', 2]);
  }
  expect(warn).toHaveBeenCalledTimes(whole.length - start - 1);
});

it.each([
  ['a changed header', 1, (text: string) => text.replace('format', 'formal')],
  ['no header', 1, (text: string) => text.slice(text.indexOf('\n') + 1)],
  ['no content', 1, () => ''],
  ['only zeros', 1, () => '\0'.repeat(4_096)],
  ['a changed line in the middle', 2, (text: string) => text.replace('"a"', '"x"')],
  ['a changed last line that is complete', 3, (text: string) => text.replace('"b"', '"x"')],
  ['a later format', 1, () => `${crc32('{"format":2}').toString(16).padStart(8, '0')} {"format":2}\n`],
])('refuses a file with %s, and leaves it unchanged', async (_, line, damage) => {
  const { path, open } = setUp();
  const store = await open();
  for (const key of ['a', 'b']) await store.put('s', key, 1, absent);
  const damaged = damage(readFileSync(path, 'utf8'));
  writeFileSync(path, damaged);
  await expect(open()).rejects.toMatchObject({
    reason: 'CANNOT_START',
    message: expect.stringContaining(`line ${line} of ${path}`),
  });
  expect(readFileSync(path, 'utf8')).toBe(damaged);
});

it('refuses a file that it cannot read', async () => {
  const { path, open } = setUp();
  mkdirSync(path);
  await expect(open()).rejects.toThrow(StartError);
});

it('compacts the file, keeps counters, and still appends while compaction fails', async () => {
  const { path, open } = setUp();
  const store = await open();
  await store.delete('s', 'gone', await stored(store.put('s', 'gone', 1, claim(9))));
  mkdirSync(`${path}.new`);
  await churn(store);
  expect(statSync(path).size).toBeGreaterThan(2_000_000);
  rmdirSync(`${path}.new`);
  await churn(store);
  expect(statSync(path).size).toBeLessThan(600_000);
  expect(await stateOf(store)).toEqual(['large', 1]);
  expect((await open()).contents()).toEqual(store.contents());
});

it('shrinks when small entries and their counters come and go', async () => {
  const { path, open } = setUp();
  const store = await open();
  for (let round = 0; round < 30; round++) {
    const cycles = Array.from({ length: 200 }, async (_, index) => {
      const [key, counter] = [`${round}-${index}`, `${round}-${index}`.padEnd(70, 'c')];
      const version = await stored(store.put('s', key, {}, { ...absent, spend: { counter, limit: 1 } }));
      await store.delete('s', key, version, counter);
    });
    await Promise.all(cycles);
    expect(statSync(path).size).toBeLessThan(500_000);
  }
  expect((await open()).contents()).toEqual({ rows: [], counters: [] });
});

it('rejects a whole batch if the sync fails, stores none of it, and recovers', async () => {
  const { open } = setUp();
  const store = await open();
  await store.put('s', 'a', 1, claim(2));
  (await spyOnFiles('datasync')).mockRejectedValueOnce(new Error('EIO'));
  const results = await Promise.allSettled(['b', 'b', 'c'].map((key) => store.put('s', key, 1, claim(2))));
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
  for (const each of [store, await open()]) expect(await stateOf(each)).toEqual(['a', 1]);
  await store.put('s', 'c', 1, claim(2));
  expect(await stateOf(await open())).toEqual(['a', 'c', 2]);
});

it('accepts no write until the creation of the file is durable', async () => {
  const store = await setUp().open();
  const sync = (await spyOnFiles('sync')).mockRejectedValue(new Error('EIO'));
  for (const key of ['a', 'b']) await expect(store.put('s', key, 1, absent)).rejects.toThrow('EIO');
  sync.mockRestore();
  await stored(store.put('s', 'a', 1, absent));
});

it('writes the file again if it was removed', async () => {
  const { path, open } = setUp();
  const store = await open();
  await store.put('s', 'a', 1, claim(2));
  rmSync(path);
  await store.put('s', 'b', 1, claim(2));
  expect(await stateOf(await open())).toEqual(['a', 'b', 2]);
});

it.skipIf(!mayMount)('stores nothing on a full disk, and recovers when space is freed', async () => {
  const disk = SmallDisk.mount(temporaryDirectory(), '1m');
  const { open } = setUp(disk.folder);
  const store = await open();
  for (const key of ['a', 'b']) {
    const before = await stateOf(store);
    const put = () => store.put('s', key, 'x'.repeat(10_000), claim(2));
    disk.fill();
    await expect(put()).rejects.toThrow('no space is left');
    for (const each of [store, await open()]) expect(await stateOf(each)).toEqual(before);
    disk.empty();
    await stored(put());
  }
  expect(await stateOf(await open())).toEqual(['a', 'b', 2]);
});
