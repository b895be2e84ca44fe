import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { silentLogger } from '../../../../../shared/telemetry/logger.ts';
import { absent, claim, stored } from '../../../../../test/support/keyed-store-suite.ts';
import { checkedInRecord } from '../../../../../test/support/node-records.ts';
import { temporaryDirectory } from '../../../../../test/support/temporary-directory.ts';
import { allPartitions } from '../../../model/partition.ts';
import { noProgress, type StoreBatch } from '../transfer.ts';
import { createKeyedJournal, openKeyedJournal } from './keyed-journal.ts';
import { openRecordJournal } from './record-journal.ts';
import { withJournals } from './scan-journals.ts';

const log = silentLogger();
const batch = { records: [], position: { logId: 'log', sequence: 1 }, partitions: [3] };

/** Has lines of every kind, obsolete ones, and some that span chunks. */
async function usedDataDir(): Promise<string> {
  const dataDir = temporaryDirectory();
  const keyed = await openKeyedJournal(dataDir, log);
  await keyed.put('s', 'a', 2, { ifVersion: await stored(keyed.put('s', 'a', 'lost', claim(5))) });
  const spent = keyed.put('s', 'b', 1, { ...absent, spend: { counter: 'gone', limit: 1 } });
  await keyed.delete('s', 'b', await stored(spent), 'gone');
  await Promise.all([...'abcd'].map((key) => keyed.put('t', key, 'é'.repeat(100_000), absent)));
  const records = await openRecordJournal(dataDir, log);
  const at = (time: number, names: string) => [...names].map((name) => checkedInRecord(name, time));
  await records.write({ ...batch, records: at(1, 'abcd') });
  await records.write({ ...batch, touched: at(2, 'abcd') });
  await records.write({ ...batch, records: [...at(3, 'b'), checkedInRecord('c', 3, { message: 'lost' })] });
  await records.write({ ...batch, touched: at(4, 'a'), deleted: at(4, 'd').map(({ identity }) => identity) });
  return dataDir;
}

async function load(dataDir: string) {
  const records = await (await openRecordJournal(dataDir, log)).load(allPartitions);
  return { ...records, ...(await openKeyedJournal(dataDir, log)).contents() };
}

function scan(dataDir: string, betweenPasses?: () => unknown) {
  return withJournals({ dataDir, log }, noProgress, async ({ read, positions }) => {
    await betweenPasses?.();
    const batches: StoreBatch[] = await Readable.from(read()).toArray();
    return {
      positions,
      rows: batches.flatMap(({ rows = [] }) => rows),
      counters: batches.flatMap(({ counters = [] }) => counters),
      records: batches
        .flatMap(({ records = [] }) => records)
        .sort((a, b) => a.identity.localeCompare(b.identity)),
    };
  });
}

function damage(path: string): void {
  writeFileSync(path, readFileSync(path, 'utf8').replace('lost', 'xxxx'));
}

it('yields what a provisioner loads, and treats damage in the same way', async () => {
  const dataDir = await usedDataDir();
  expect(await scan(dataDir)).toEqual(await load(dataDir));
  damage(join(dataDir, 'nodes.journal'));
  expect(await scan(dataDir)).toEqual(await load(dataDir));
  damage(join(dataDir, 'keyed.journal'));
  await expect(scan(dataDir)).rejects.toThrow('is damaged');
});

it('ignores appends and rewrites between its passes, but fails if lines are lost', async () => {
  const dataDir = await usedDataDir();
  const before = await load(dataDir);
  const write = async () => {
    await createKeyedJournal(dataDir, { rows: [], counters: [] });
    await (await openRecordJournal(dataDir, log)).write({ ...batch, records: [checkedInRecord('a', 9)] });
  };
  expect(await scan(dataDir, write)).toEqual(before);
  await expect(scan(dataDir, () => truncateSync(join(dataDir, 'nodes.journal'), 99))).rejects.toThrow(
    'changed',
  );
});
