// An in-memory pause store that survives restarts of the simulated provisioner.

import type { PauseRecord, PauseStore } from '../../../services/provisioner/state/store/pause-store.ts';

export class MemoryPauseStore implements PauseStore {
  readonly pollMs?: number;
  #record: PauseRecord | undefined;

  /** @param pollMs set if the members of a cluster share the store */
  constructor(pollMs?: number) {
    if (pollMs !== undefined) this.pollMs = pollMs;
  }

  async load(): Promise<PauseRecord | undefined> {
    return this.#record;
  }

  async save(record: PauseRecord): Promise<void> {
    this.#record = record;
  }

  async clear(): Promise<void> {
    this.#record = undefined;
  }
}
