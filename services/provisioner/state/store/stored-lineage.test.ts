import { expect, test } from 'vitest';
import { MemoryKeyedStore } from './local/memory-keyed-store.ts';
import { StoredLineage } from './stored-lineage.ts';

test('leaves a store without events empty, and keeps the lineage through a failover', async () => {
  const store = new MemoryKeyedStore();
  const log = { logId: 'first', last: 0 };
  await new StoredLineage(store, () => log).sync();
  expect(await store.count('site')).toBe(0);

  log.last = 1;
  await new StoredLineage(store, () => log).sync();
  log.logId = 'after the failover';
  const lineage = new StoredLineage(store, () => log);
  await lineage.read();
  expect(lineage.current).toEqual(['first']);
});
