import { copyFileSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { dataFolder } from '../../../../../test/support/harnesses/event-log-harness.ts';
import { usedBytes } from '../../../../../test/support/log-file.ts';
import { eventRecord } from '../record.ts';
import { LmdbFile } from './lmdb-file.ts';
import { LmdbStore } from './lmdb-store.ts';
import { Preallocator } from './preallocator.ts';

async function setUp() {
  const folder = dataFolder();
  const path = join(folder, 'data.mdb');
  const file = new LmdbFile(folder);
  await file.writeOrigin({ format: 1, logId: 'log', site: 'lab' });
  const store = new LmdbStore(file, 'log');
  onTestFinished(() => store.close());
  const write = (events: number, identity = 'a') => {
    const header = { type: 'HOST_QUEUED', identity, runId: '', outcome: '' } as const;
    const added = Array.from({ length: events }, (_, n) =>
      eventRecord(store.last + n + 1, 0, header, Buffer.alloc(300)),
    );
    return store.write({ added, removed: [] });
  };
  return { folder, path, store, write };
}

it('preallocates for a change that is larger than the prepared space', async () => {
  const { path, store, write } = await setUp();
  await store.prepare();
  await write(2_000);
  expect(statSync(path).size - usedBytes(path)).toBeGreaterThanOrEqual(128 * 1024);
});

it('reports a failure during prepare from the following write', async () => {
  const { path, store, write } = await setUp();
  renameSync(path, `${path}.away`);
  await store.prepare();
  await expect(write(1)).rejects.toThrow('cannot be written');
});

it('preallocates in the reopened file, which may be a different file', async () => {
  const { path, write } = await setUp();
  await write(1);
  // Simulate a remounted disk: the path now refers to a different file.
  copyFileSync(path, `${path}.copy`);
  renameSync(`${path}.copy`, path);
  const longerThanAnyKey = 'a'.repeat(5_000);
  await expect(write(1, longerThanAnyKey)).rejects.toThrow('cannot be written');

  await write(1_000);
  expect(statSync(path).size - usedBytes(path)).toBeGreaterThanOrEqual(128 * 1024);
});

/** Exceeds LMDB's key size limit, so a commit with this identity fails. */
const oversizedIdentity = 'a'.repeat(5_000);

it('does not write after a failed commit until no other process has the file open', async () => {
  const { store, write } = await setUp();
  await write(10);
  await expect(write(1, oversizedIdentity)).rejects.toThrow('cannot be written');
  onTestFinished(() => void vi.restoreAllMocks());
  const isOpenElsewhere = vi.spyOn(LmdbFile.prototype, 'isOpenElsewhere').mockReturnValue(true);
  const reserve = vi.spyOn(Preallocator.prototype, 'reserve');

  await store.prepare();
  await expect(write(1)).rejects.toThrow('is open in another process');
  expect(reserve).not.toHaveBeenCalled();

  isOpenElsewhere.mockRestore();
  await write(1);
  expect(store.read(1, 100)).toHaveLength(11);
});

it('stops writing if another process appended to the file after a failed commit', async () => {
  const { folder, write } = await setUp();
  await write(10);
  await expect(write(1, oversizedIdentity)).rejects.toThrow('cannot be written');
  const other = new LmdbStore(new LmdbFile(folder), 'log');
  const header = { type: 'HOST_QUEUED', identity: 'b', runId: '', outcome: '' } as const;
  const added = [11, 12].map((sequence) => eventRecord(sequence, 0, header, Buffer.alloc(300)));
  await other.write({ added, removed: [] });
  await other.close();

  for (let attempt = 0; attempt < 3; attempt += 1) {
    await expect(write(1)).rejects.toThrow('was changed by others');
  }
});
