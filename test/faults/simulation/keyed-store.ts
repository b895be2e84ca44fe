// One provisioner process's view of the keyed store, with injected faults at each write.

import type { KeyedContents } from '../../../services/provisioner/state/store/keyed-rows.ts';
import type { KeyedStore } from '../../../services/provisioner/state/store/keyed-store.ts';
import { MemoryKeyedStore } from '../../../services/provisioner/state/store/local/memory-keyed-store.ts';
import { StoreError } from '../../../services/provisioner/state/store/log-store.ts';
import type { Faults } from './faults.ts';
import type { ProcessInstance } from './process-instance.ts';

export class CopyableKeyedStore extends MemoryKeyedStore {
  static of({ rows, counters }: KeyedContents): CopyableKeyedStore {
    const store = new CopyableKeyedStore();
    for (const entry of rows) store.apply({ entry });
    for (const counter of counters) store.apply({ counter });
    return store;
  }

  /** Returns an independent copy with the same versions. */
  copy(): CopyableKeyedStore {
    return CopyableKeyedStore.of(this.contents());
  }

  /** Reads a value synchronously. */
  peek(space: string, key: string): Record<string, unknown> | undefined {
    const row = this.contents().rows.find((each) => each.space === space && each.key === key);
    return row && JSON.parse(row.value);
  }
}

/** A write fails without effect on LOSE_REQUEST, and after taking effect on LOSE_REPLY. */
export function simulatedKeyedStore(
  store: KeyedStore,
  proc: ProcessInstance,
  faults: Faults,
  onStored?: (space: string, value: unknown) => void,
): KeyedStore {
  const write = <T>(space: string, commit: () => Promise<T>) =>
    proc.during(async () => {
      const call = faults.take('*', `Store ${space}`);
      await call.runActions('ARRIVES');
      if (call.has('LOSE_REQUEST')) throw new StoreError('the write failed');
      const result = await proc.during(commit);
      await call.runActions('DONE');
      if (call.has('LOSE_REPLY')) throw new StoreError('the write was not acknowledged');
      return result;
    });
  return {
    get: (...args) => proc.during(() => store.get(...args)),
    load: (...args) => proc.during(() => store.load(...args)),
    list: (...args) => proc.during(() => store.list(...args)),
    count: (space) => proc.during(() => store.count(space)),
    used: (counter) => proc.during(() => store.used(counter)),
    put: (space, key, value, condition) =>
      write(space, async () => {
        const result = await store.put(space, key, value, condition);
        if (result.status === 'OK') onStored?.(space, value);
        return result;
      }),
    delete: (space, ...rest) => write(space, () => store.delete(space, ...rest)),
    close: async () => {},
  };
}
