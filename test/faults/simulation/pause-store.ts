// What data_dir keeps of an operator's pause, in memory: it outlives the provisioners of its world.

import type { PauseRecord, PauseStore } from '../../../services/provisioner/store/pause-store.js';

export class MemoryPauseStore implements PauseStore {
  #record: PauseRecord | undefined;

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
