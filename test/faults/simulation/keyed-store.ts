// One provisioner process's view of the keyed store, with injected faults at each write.

import type { KeyedStore } from '../../../services/provisioner/store/keyed-store.js';
import { MemoryKeyedStore } from '../../../services/provisioner/store/local/memory-keyed-store.js';
import { StoreError } from '../../../services/provisioner/store/log-store.js';
import type { Faults } from './faults.js';
import type { ProcessInstance } from './process-instance.js';

export class CopyableKeyedStore extends MemoryKeyedStore {
  /** Returns an independent copy with the same versions. */
  copy(): CopyableKeyedStore {
    const copy = new CopyableKeyedStore();
    const { rows, counters } = this.contents();
    for (const entry of rows) copy.apply({ entry });
    for (const counter of counters) copy.apply({ counter });
    return copy;
  }
}

/** A write fails without effect on LOSE_REQUEST, and after taking effect on LOSE_REPLY. */
export function simulatedKeyedStore(store: KeyedStore, proc: ProcessInstance, faults: Faults): KeyedStore {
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
    put: (space, ...rest) => write(space, () => store.put(space, ...rest)),
    delete: (space, ...rest) => write(space, () => store.delete(space, ...rest)),
    close: async () => {},
  };
}
