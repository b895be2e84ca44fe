// Keeps changes, and the names in their scopes, in the keyed store.

import * as z from 'zod';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { Space } from '../../state/store/space.ts';
import { type Change, changeSchema, type EarlierFailures } from './change.ts';
import type { ScopeOptions } from './scope.ts';

export const scopePageSchema = z.array(z.string());

const namesPerPage = 500;

/** Methods reject with the store's error. */
export class ChangeStore {
  /** Keyed by the change's ID. */
  readonly #changes: Space<Change>;
  /** Has the keys `ID/N` for the reviewed names and `ID/LIST/N` for the other lists, in which N is the page's number. */
  readonly #scopes: Space<string[]>;

  constructor(store: KeyedStore) {
    this.#changes = new Space(store, 'changes', changeSchema);
    this.#scopes = new Space(store, 'change-scopes', scopePageSchema);
  }

  /** Returns undefined if the ID is taken. The change comes first, so that a crash leaves no page without one. */
  async create(
    given: Omit<Change, 'scope'>,
    { reviewed, skipped = new Set(), ...scope }: ScopeOptions,
    machines: EarlierFailures,
  ): Promise<Change | undefined> {
    // A list of identities can exceed the limit on a value.
    const { identities, ...filter } = scope.filter;
    const lists = {
      '': [...(reviewed?.names ?? [])],
      'identities/': identities ?? [],
      'skipped/': [...skipped],
      'machines/': [...machines].map((entry) => entry.join(' ')),
    };
    const identityPages = identities && pageCount(identities);
    const named = {
      filter: {},
      namePages: pageCount(lists['']),
      arrivals: reviewed?.at === undefined ? undefined : { filter, identityPages, since: reviewed.at },
    };
    const change: Change = {
      ...given,
      scope: { ...scope, ...(reviewed && named), skippedPages: pageCount(lists['skipped/']) },
      machinePages: pageCount(lists['machines/']),
    };
    if (!(await this.#changes.at(change.id).create(change))) return undefined;
    for (const [list, names] of Object.entries(lists))
      for (let page = 0; page < pageCount(names); page++) {
        const value = names.slice(page * namesPerPage, (page + 1) * namesPerPage);
        await this.#scopes.at(`${change.id}/${list}${page}`).create(value);
      }
    return change;
  }

  /** Returns the scope that was passed to {@link create}. */
  async scopeOf({
    id,
    scope: { namePages, skippedPages, arrivals, ...scope },
  }: Change): Promise<ScopeOptions> {
    const skipped = await this.#names(`${id}/skipped/`, skippedPages);
    if (namePages === undefined) return { ...scope, skipped };
    const reviewed = { names: await this.#names(`${id}/`, namePages), at: arrivals?.since };
    const pages = arrivals?.identityPages;
    const identities = pages === undefined ? undefined : [...(await this.#names(`${id}/identities/`, pages))];
    return { ...scope, filter: { ...arrivals?.filter, identities }, skipped, reviewed };
  }

  async machinesOf({ id, machinePages }: Change): Promise<EarlierFailures> {
    const entries = await this.#names(`${id}/machines/`, machinePages);
    return new Map([...entries].map((entry) => entry.split(' ') as [string, string]));
  }

  /** Call it once the change has ended, because the names grow with the fleet. */
  deleteNames({ id }: Pick<Change, 'id'>): Promise<void> {
    return this.#scopes.deleteAll(`${id}/`);
  }

  async #names(prefix: string, pages = 0): Promise<Set<string>> {
    const names = new Set<string>();
    for (let page = 0; page < pages; page++) {
      const stored = await this.#scopes.at(`${prefix}${page}`).get();
      if (stored === undefined) throw new Error(`the page ${prefix}${page} of a change's names is missing`);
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
    await this.deleteNames({ id });
    await this.#changes.at(id).delete();
  }
}

function pageCount(names: readonly string[]): number {
  return Math.ceil(names.length / namesPerPage);
}
