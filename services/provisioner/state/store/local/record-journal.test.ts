import { appendFileSync, mkdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { expect, it, vi } from 'vitest';
import { StartError } from '../../../../../shared/process/start-error.ts';
import { silentLogger } from '../../../../../shared/telemetry/logger.ts';
import { describeNodeRecordStore } from '../../../../../test/support/node-record-store-suite.ts';
import { checkedInRecord, nodeRecord } from '../../../../../test/support/node-records.ts';
import { temporaryDirectory } from '../../../../../test/support/temporary-directory.ts';
import { allPartitions } from '../../../model/partition.ts';
import { openRecordJournal } from './record-journal.ts';

describeNodeRecordStore('the record journal', async () => {
  const folder = temporaryDirectory();
  return () => openRecordJournal(folder, silentLogger());
});

function setUp() {
  const folder = temporaryDirectory();
  const warn = vi.fn();
  const open = () => openRecordJournal(folder, { warn });
  const load = async () => {
    const { records, positions } = await (await open()).load(allPartitions);
    return { names: records.map(({ identity }) => identity), sequence: positions.get(0)?.sequence };
  };
  return { path: join(folder, 'nodes.journal'), warn, open, load };
}

function batch(sequence: number, ...names: string[]) {
  const records = names.map((name) => nodeRecord(name));
  return { records, position: { logId: 'log', sequence }, partitions: allPartitions };
}

it('ignores a partial last line and appends after the complete ones', async () => {
  const { path, warn, open, load } = setUp();
  await (await open()).write(batch(1, 'a'));
  appendFileSync(path, `12345678 {"record":{"identity":"${'x'.repeat(5_000)}`);
  await (await open()).write(batch(2, 'b'));
  expect(await load()).toEqual({ names: ['a', 'b'], sequence: 2 });
  expect(warn).not.toHaveBeenCalled();
});

it('skips a damaged line, keeps the others and drops the position', async () => {
  const { path, warn, open, load } = setUp();
  await (await open()).write(batch(1, 'a', 'b', 'c'));
  writeFileSync(path, readFileSync(path, 'utf8').replace('"identity":"b"', '"identity":"x"'));
  expect(await load()).toEqual({ names: ['a', 'c'], sequence: undefined });
  expect(warn).toHaveBeenCalledWith(
    expect.objectContaining({ event: 'node_records_damaged', lines: 1 }),
    expect.any(String),
  );
  await (await open()).write(batch(2, 'b'));
  expect(await load()).toEqual({ names: ['a', 'b', 'c'], sequence: 2 });
});

it.each([0, 4_096])('warns if the file was replaced by %i zero bytes', async (length) => {
  const { path, warn, load } = setUp();
  writeFileSync(path, Buffer.alloc(length));
  expect(await load()).toEqual({ names: [], sequence: undefined });
  expect(warn).toHaveBeenCalledWith(
    expect.objectContaining({ event: 'node_records_damaged' }),
    expect.any(String),
  );
});

it('rewrites the file when most of it is obsolete', async () => {
  const { path, open, load } = setUp();
  const store = await open();
  const names = Array.from({ length: 500 }, (_, index) => `n${index}`);
  for (let sequence = 1; sequence <= 20; sequence += 1) await store.write(batch(sequence, ...names));
  expect(readFileSync(path, 'utf8').split('\n').length).toBeLessThan(4_000);
  expect(await load()).toEqual({ names: names.toSorted(), sequence: 20 });
});

it('appends under 100 bytes for a check-in, and no position', async () => {
  const { path, open } = setUp();
  const store = await open();
  await store.write({ ...batch(1), records: [checkedInRecord('a', 1)] });
  const before = statSync(path).size;
  await store.write({ ...batch(1), touched: [checkedInRecord('a', 1_900_000_000_000)], partitions: [] });
  expect(statSync(path).size - before).toBeLessThan(100);
});

it('rewrites the file only after many check-ins for each record, counting across restarts', async () => {
  const { path, open } = setUp();
  const fleetAt = (at: number) => Array.from({ length: 500 }, (_, index) => checkedInRecord(`n${index}`, at));
  const activityLines = () => readFileSync(path, 'utf8').split('"activity"').length - 1;
  const checkIn = async (rounds: number, at: number) => {
    const store = await open();
    const touched = fleetAt(at);
    for (let round = 0; round < rounds; round += 1)
      await store.write({ ...batch(1), touched, partitions: [] });
  };
  await (await open()).write({ ...batch(1), records: fleetAt(1) });
  await checkIn(100, 2);
  expect(activityLines()).toBe(100);
  await checkIn(20, 3);
  expect(activityLines()).toBeLessThan(20);
  expect(await (await open()).list({}, '', 1)).toEqual([checkedInRecord('n0', 3)]);
});

it('does not let a later check-in hide the events of a damaged record from the replay', async () => {
  const { path, open } = setUp();
  const store = await open();
  await store.write({ ...batch(1), records: [checkedInRecord('a', 1)] });
  await store.write({ ...batch(2), records: [checkedInRecord('a', 2, { message: 'lost' })] });
  await store.write({ ...batch(2), touched: [checkedInRecord('a', 3, { message: 'lost' })] });
  writeFileSync(path, readFileSync(path, 'utf8').replace('lost', 'xxxx'));
  expect(await (await open()).list({}, '', 1)).toEqual([checkedInRecord('a', 3, { updatedAt: 1 })]);
});

it('serves a batch that could not be written, and stores it when it is repeated', async () => {
  const { path, open, load } = setUp();
  const store = await open();
  mkdirSync(`${path}.new`);
  await expect(store.write(batch(1, 'a'))).rejects.toThrow('EISDIR');
  expect(await store.list({}, '', 10)).toHaveLength(1);
  rmdirSync(`${path}.new`);
  await store.write(batch(1, 'a'));
  expect(await load()).toEqual({ names: ['a'], sequence: 1 });
});

it('refuses a file that it cannot read or that has a later format', async () => {
  const { path, open } = setUp();
  mkdirSync(path);
  await expect(open()).rejects.toThrow(StartError);
  rmdirSync(path);
  writeFileSync(path, `${crc32('{"format":2}').toString(16).padStart(8, '0')} {"format":2}\n`);
  await expect(open()).rejects.toThrow('has format 2');
});

it('matches a glob with many stars without backtracking through all of them', async () => {
  const store = await setUp().open();
  await store.write(batch(1, 'a'.repeat(200)));
  expect(await store.list({ match: `${'*a'.repeat(100)}b` }, '', 1)).toEqual([]);
});
