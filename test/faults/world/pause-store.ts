// What data_dir keeps of an operator's pause, in memory: it outlives the provisioners of its world.

import type { PauseRecord, PauseStore } from '../../../services/provisioner/store/pause-store.js';

export class PauseInMemory implements PauseStore {
  #note: PauseRecord | undefined;

  async load(): Promise<PauseRecord | undefined> {
    return this.#note;
  }

  async save(note: PauseRecord): Promise<void> {
    this.#note = note;
  }

  async clear(): Promise<void> {
    this.#note = undefined;
  }
}
