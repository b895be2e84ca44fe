// Keeps changes, and the names in their scopes, in the keyed store.

import { z } from 'zod';
import type { KeyedStore } from '../../state/store/keyed-store.js';
import { type Change, changeSchema } from './change.js';

/** Keyed by the change's ID. */
const changes = 'changes';
/** Has the keys `ID/N`, in which N is the page's number. */
const scopes = 'change-scopes';

export const scopePageSchema = z.array(z.string());

const namesPerPage = 500;
const maxListed = 1_000;

/** Methods reject with the store's error. */
export class ChangeStore {
  readonly #store: KeyedStore;

  constructor(store: KeyedStore) {
    this.#store = store;
  }

  /**
   * Returns undefined if the ID is taken. The change comes first, so that a crash leaves no page without one.
   *
   * @param names replace the filter of its scope
   */
  async create(given: Change, names: readonly string[] | undefined): Promise<Change | undefined> {
    const namePages = names && Math.ceil(names.length / namesPerPage);
    const change = names ? { ...given, scope: { ...given.scope, filter: {}, namePages } } : given;
    if ((await this.#store.put(changes, change.id, change, { ifVersion: null })).status !== 'OK')
      return undefined;
    for (let page = 0; page < (namePages ?? 0); page++) {
      const value = names?.slice(page * namesPerPage, (page + 1) * namesPerPage);
      await this.#store.put(scopes, `${change.id}/${page}`, value, { ifVersion: null });
    }
    return change;
  }

  async names({ id, scope: { namePages } }: Change): Promise<Set<string> | undefined> {
    if (namePages === undefined) return undefined;
    const names = new Set<string>();
    for (let page = 0; page < namePages; page++) {
      const entry = await this.#store.get(scopes, `${id}/${page}`);
      for (const name of scopePageSchema.parse(entry?.value)) names.add(name);
    }
    return names;
  }

  /** Returns the changes, newest first, without those in an unknown format. */
  async list(): Promise<Change[]> {
    const entries = await this.#store.list(changes, '', maxListed);
    const found = entries.flatMap(({ value }) => changeSchema.safeParse(value).data ?? []);
    return found.sort((a, b) => b.startedAt - a.startedAt);
  }

  /** Edits a change by compare-and-swap, and returns it. Returns undefined if there is none. */
  async update(id: string, edit: (current: Change) => Change): Promise<Change | undefined> {
    for (;;) {
      const entry = await this.#store.get(changes, id);
      if (entry === undefined) return undefined;
      const current = changeSchema.parse(entry.value);
      const next = edit(current);
      if (next === current) return current;
      if ((await this.#store.put(changes, id, next, { ifVersion: entry.version })).status === 'OK')
        return next;
    }
  }

  async delete({ id, scope: { namePages = 0 } }: Change): Promise<void> {
    for (let page = 0; page < namePages; page++) await this.#delete(scopes, `${id}/${page}`);
    await this.#delete(changes, id);
  }

  async #delete(space: string, key: string): Promise<void> {
    const entry = await this.#store.get(space, key);
    if (entry !== undefined) await this.#store.delete(space, key, entry.version);
  }
}
