// Keeps a pause in force if a failover or a restore removes it from the database.

import type { PauseMemo, SeenPause } from '../local/pause-memo.ts';
import type { PauseRecord, PauseStore } from '../pause-store.ts';
import type { SharedLogStore } from '../shared-log-store.ts';
import type { PostgresPauseStore } from './postgres-pause.ts';

export interface PauseGuardOptions {
  readonly store: PostgresPauseStore;
  readonly eventLog: Pick<SharedLogStore, 'head' | 'refresh'>;
  readonly memo: PauseMemo;
  /** Called on the one member that has stored the pause again. */
  readonly reinstated: (record: PauseRecord) => void;
}

/** A pause that disappears while the log keeps its ID was ended by an operator. Calls must not overlap. */
export class PauseGuard implements PauseStore {
  readonly pollMs: number;
  readonly #options: PauseGuardOptions;

  constructor(options: PauseGuardOptions) {
    this.#options = options;
    this.pollMs = options.store.pollMs;
  }

  async load(): Promise<PauseRecord | undefined> {
    const { store, eventLog, memo } = this.#options;
    const { logId } = eventLog.head;
    let record = await store.load();
    if (record === undefined && memo.seen !== undefined) record = await this.#recover(memo.seen);
    await memo.set(record && { record, logId });
    return record;
  }

  async save(record: PauseRecord): Promise<void> {
    const { store, eventLog, memo } = this.#options;
    const { logId } = eventLog.head;
    await store.save(record);
    await memo.set({ record, logId });
  }

  async clear(): Promise<void> {
    await this.#options.store.clear();
    await this.#options.memo.set(undefined);
  }

  async #recover({ record, logId }: SeenPause): Promise<PauseRecord | undefined> {
    const { store, eventLog, reinstated } = this.#options;
    // This rejects on a standby that has not been promoted, whose answer means nothing.
    await eventLog.refresh();
    if (eventLog.head.logId === logId) return undefined;
    if (await store.reinstate(record)) reinstated(record);
    return store.load();
  }
}
