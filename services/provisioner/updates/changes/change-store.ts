// Keeps changes, and the names in their scopes, in the keyed store.

import { z } from 'zod';
import type { KeyedStore } from '../../state/store/keyed-store.js';
import { Space } from '../../state/store/space.js';
import { type Change, changeSchema } from './change.js';

export const scopePageSchema = z.array(z.string());

const namesPerPage = 500;

/** Methods reject with the store's error. */
export class ChangeStore {
  /** Keyed by the change's ID. */
  readonly #changes: Space<Change>;
  /** Has the keys `ID/N`, in which N is the page's number. */
  readonly #scopes: Space<string[]>;

  constructor(store: KeyedStore) {
    this.#changes = new Space(store, 'changes', changeSchema);
    this.#scopes = new Space(store, 'change-scopes', scopePageSchema);
  }

  /**
   * Returns undefined if the ID is taken. The change comes first, so that a crash leaves no page without one.
   *
   * @param names replace the filter of its scope
   */
  async create(given: Change, names: readonly string[] | undefined): Promise<Change | undefined> {
    const namePages = names && Math.ceil(names.length / namesPerPage);
    const change = names ? { ...given, scope: { ...given.scope, filter: {}, namePages } } : given;
    if (!(await this.#changes.at(change.id).create(change))) return undefined;
    for (let page = 0; page < (namePages ?? 0); page++) {
      const value = names?.slice(page * namesPerPage, (page + 1) * namesPerPage) ?? [];
      await this.#scopes.at(`${change.id}/${page}`).create(value);
    }
    return change;
  }

  async names({ id, scope: { namePages } }: Change): Promise<Set<string> | undefined> {
    if (namePages === undefined) return undefined;
    const names = new Set<string>();
    for (let page = 0; page < namePages; page++) {
      const stored = await this.#scopes.at(`${id}/${page}`).get();
      if (stored === undefined) throw new Error(`page ${page} of the scope of change ${id} is missing`);
      for (const name of stored) names.add(name);
    }
    return names;
  }

  /** Returns the changes, newest first, without those in an unknown format. */
  async list(): Promise<Change[]> {
    const found: Change[] = [];
    for await (const { value } of this.#changes.entries()) if (value !== undefined) found.push(value);
    return found.sort((a, b) => b.startedAt - a.startedAt);
  }

  /** Edits a change, and returns it. Returns undefined if there is none. */
  update(id: string, edit: (current: Change) => Change): Promise<Change | undefined> {
    return this.#changes.at(id).update((current) => current && edit(current));
  }

  async delete({ id }: Change): Promise<void> {
    await this.#scopes.deleteAll(`${id}/`);
    await this.#changes.at(id).delete();
  }
}
