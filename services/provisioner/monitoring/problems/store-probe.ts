// Detects a full disk, a deleted `data_dir` and failed writes of the keyed store, and their end, even if the site is idle.

import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import * as z from 'zod';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { copyIdOf } from '../../state/store/local/copy-id.ts';
import { logFolderOf } from '../../state/store/local/open.ts';
import { StoreError } from '../../state/store/log-store.ts';
import { siteEntry } from '../../state/store/space.ts';

/** A smaller write could fit into the file's last block on a full disk. */
const padding = ' '.repeat(8_192);

export class StoreProbe {
  /** The keyed store, with its writes observed. */
  readonly keyed: KeyedStore;
  readonly #dataDir: string | undefined;
  readonly #copyId: string | undefined;
  #lossError: string | undefined;
  #writeError: string | undefined;
  #diskError: string | undefined;

  /** @param dataDir undefined if the stores are in a database */
  constructor(store: KeyedStore, dataDir: string | undefined) {
    const failed = (error: unknown): never => {
      if (error instanceof StoreError) this.#writeError = error.message;
      throw error;
    };
    this.#dataDir = dataDir;
    this.#copyId = dataDir && copyIdOf(logFolderOf(dataDir));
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
    return this.#lossError ?? this.#writeError ?? this.#diskError;
  }

  /** Returns true if the event log's folder was deleted or replaced. Writes to its open files still succeed, but are lost. */
  checkForLoss(): boolean {
    if (this.#dataDir === undefined) return false;
    const folder = logFolderOf(this.#dataDir);
    const isIntact = existsSync(folder) && (this.#copyId === undefined || copyIdOf(folder) === this.#copyId);
    this.#lossError = isIntact ? undefined : `${folder} was deleted or replaced, so new changes are lost`;
    return !isIntact;
  }

  /** Checks the free space and, after a failure, tries a write. @throws the store's error */
  async poll(): Promise<void> {
    this.checkForLoss();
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
