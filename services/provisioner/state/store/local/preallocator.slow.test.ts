import { createHook } from 'node:async_hooks';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { dataFolder } from '../../../../../test/support/harnesses/event-log-harness.ts';
import type { Change } from '../log-store.ts';
import { eventRecord } from '../record.ts';
import { LmdbFile } from './lmdb-file.ts';
import { LmdbStore } from './lmdb-store.ts';
import { Preallocator, pagesFor } from './preallocator.ts';

it('reserves at least as many pages as LMDB uses for a change', async () => {
  const change = fc.record({
    added: fc.integer({ min: 1, max: 400 }),
    removed: fc.integer({ min: 0, max: 400 }),
    bytes: fc.oneof(fc.integer({ min: 0, max: 600 }), fc.integer({ min: 0, max: 20_000 })),
    nodes: fc.integer({ min: 1, max: 5_000 }),
  });
  await fc.assert(
    fc.property(fc.array(change, { minLength: 1, maxLength: 12 }), async (changes) => {
      const file = new LmdbFile(dataFolder());
      await file.writeOrigin({ format: 1, logId: 'log', site: 'lab' });
      const store = new LmdbStore(file, 'log');
      onTestFinished(() => store.close());
      for (const { added, removed, bytes, nodes } of changes) {
        const written: Change = {
          added: Array.from({ length: added }, (_, n) => {
            const sequence = store.last + 1 + n;
            const identity = `node-${(sequence * 7_919) % nodes}.example.net`;
            const header = { type: 'HOST_QUEUED', identity, runId: '', outcome: '' } as const;
            return eventRecord(sequence, 0, header, Buffer.alloc(bytes));
          }),
          removed: store.read(store.removed + 1, removed),
        };
        const { extent } = file;
        await store.write(written);
        const grown = file.extent.lastPage - extent.lastPage;
        expect(grown).toBeLessThanOrEqual(pagesFor(written, extent));
      }
    }),
    {
      numRuns: 10,
      // If two values fill a page, a split can leave a page with only one.
      examples: [
        [
          [
            { added: 79, removed: 0, bytes: 1_299, nodes: 1 },
            { added: 1, removed: 0, bytes: 0, nodes: 1 },
          ],
        ],
      ],
    },
  );
});

it('does not overwrite data that LMDB wrote beyond the preallocated space', async () => {
  const folder = dataFolder();
  const path = join(folder, 'data.mdb');
  const pageBytes = 4_096;
  const nothing: Change = { added: [], removed: [] };
  writeFileSync(path, Buffer.alloc(pageBytes, 1));
  const preallocator = new Preallocator(folder);
  onTestFinished(() => preallocator.close());
  await preallocator.reserve({ lastPage: 0, pageBytes }, nothing);

  const more = Buffer.alloc(1_000 * pageBytes, 2);
  writeFileSync(path, more);
  await preallocator.reserve({ lastPage: 999, pageBytes }, nothing);
  expect(readFileSync(path).subarray(0, more.length).equals(more)).toBe(true);
});

it('preallocates for thousands of events with a single file system request', async () => {
  const folder = dataFolder();
  writeFileSync(join(folder, 'data.mdb'), '');
  const preallocator = new Preallocator(folder);
  onTestFinished(() => preallocator.close());
  await preallocator.reserve({ lastPage: 0, pageBytes: 4_096 }, { added: [], removed: [] });
  // Each request costs an event-loop iteration, however fast the disk is.
  let waits = 0;
  const hook = createHook({ init: (_id, type) => void (type === 'FSREQPROMISE' && waits++) }).enable();
  onTestFinished(() => void hook.disable());
  await preallocator.reserve({ lastPage: 2_000, pageBytes: 4_096 }, { added: [], removed: [] });
  expect(statSync(join(folder, 'data.mdb')).size).toBeGreaterThan(2_000 * 4_096);
  expect(waits).toBe(1);
});
