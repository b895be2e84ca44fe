// Detects a full disk, damaged files and failed writes of the keyed store, and their end, even if the site is idle.

import { statfs } from 'node:fs/promises';
import * as z from 'zod';
import type { StoreChecks } from '../../state/store/damage.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { StoreError } from '../../state/store/log-store.ts';
import { siteEntry } from '../../state/store/space.ts';

/** A smaller write could fit into the file's last block on a full disk. */
const padding = ' '.repeat(8_192);

export class StoreProbe {
  /** The keyed store, with its writes observed. */
  readonly keyed: KeyedStore;
  readonly #dataDir: string | undefined;
  readonly #checks: Pick<StoreChecks, 'repair' | 'loss'>;
  #writeError: string | undefined;
  #diskError: string | undefined;

  /** @param dataDir undefined if the stores are in a database */
  constructor(store: KeyedStore, dataDir: string | undefined, checks: Pick<StoreChecks, 'repair' | 'loss'>) {
    const failed = (error: unknown): never => {
      if (error instanceof StoreError) this.#writeError = error.message;
      throw error;
    };
    this.#dataDir = dataDir;
    this.#checks = checks;
    this.keyed = {
      get: (...args) => store.get(...args),
      load: (...args) => store.load(...args),
      list: (...args) => store.list(...args),
      count: (space) => store.count(space),
      used: (counter) => store.used(counter),
      close: () => store.close(),
      put: (...args) => store.put(...args).catch(failed),
      delete: (...args) => store.delete(...args).catch(failed),
    };
  }

  get error(): string | undefined {
    return this.#checks.loss ?? this.#writeError ?? this.#diskError;
  }

  /** Repairs the files, checks the free space and, after a failure, tries a write. @throws the store's error */
  async poll(): Promise<void> {
    await this.#checks.repair();
    const disk = this.#dataDir && (await statfs(this.#dataDir).catch(() => undefined));
    // Some file systems report no size.
    const isFull = disk && disk.blocks > 0 && disk.bavail === 0;
    this.#diskError = isFull ? `no space is left on the disk of ${this.#dataDir}` : undefined;
    if (this.#writeError === undefined) return;
    const entry = siteEntry(this.keyed, 'write-probe', z.string());
    await entry.deleteIf(await entry.set(padding));
    this.#writeError = undefined;
  }
}
