// Reads the store's lineage, and records it in a store that has none.

import { type Lineage, lineageOf, lineageSchema } from '../../model/lineage.ts';
import { type KeyedStore, siteSpace } from './keyed-store.ts';
import { siteEntry } from './space.ts';

export class StoredLineage {
  readonly #store: KeyedStore;
  readonly #log: () => { readonly logId: string; readonly last: number };
  #current: Lineage = [];
  #isStored = false;

  /** @param log returns the event log's ID and its last sequence number */
  constructor(store: KeyedStore, log: () => { readonly logId: string; readonly last: number }) {
    this.#store = store;
    this.#log = log;
  }

  /** As of the last read. */
  get current(): Lineage {
    return this.#current;
  }

  /** @throws the store's error */
  async read(): Promise<void> {
    const lineage = await this.#store.get(siteSpace, 'lineage');
    const enrolment = lineage ? undefined : await this.#store.get(siteSpace, 'enrolment');
    // An older release's restore leaves the backup's lineage unchanged.
    const restore = await this.#store.get(siteSpace, 'restore');
    const entries = { lineage: lineage?.value, enrolment: enrolment?.value, restoreIds: [restore?.value] };
    this.#current = lineageOf(entries, this.#log().logId);
    this.#isStored = lineage !== undefined;
  }

  /** Follows a database that is replaced while members run, and stores a new lineage. @throws the store's error */
  async sync(): Promise<void> {
    await this.read();
    // A store without events must stay empty, so that it still accepts an import or a restore.
    if (this.#isStored || this.#log().last === 0) return;
    await siteEntry(this.#store, 'lineage', lineageSchema).create([...this.#current]);
  }
}
