import { expect, it, vi } from 'vitest';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { StoreError } from '../../state/store/log-store.ts';
import { StoreProbe } from './store-probe.ts';

it('reports a failed write until its own write succeeds, and leaves no entry', async () => {
  const store = new MemoryKeyedStore();
  const probe = new StoreProbe(store, undefined, { repair: async () => {}, loss: undefined });
  const put = vi.spyOn(store, 'put').mockRejectedValue(new StoreError('full'));
  await expect(probe.keyed.put('site', 'problems', 1, { ifVersion: null })).rejects.toThrow(StoreError);
  await expect(probe.poll()).rejects.toThrow(StoreError);
  expect(probe.error).toBe('full');
  put.mockRestore();
  await probe.poll();
  expect([probe.error, await store.count('site')]).toEqual([undefined, 0]);
});
