// Keeps rollouts in the keyed store. Only a small head changes; the selection and older entries are immutable pages.

import { z } from 'zod';
import type { KeyedStore } from '../../store/keyed-store.js';
import {
  type Claim,
  claimSchema,
  type Entry,
  entriesSchema,
  isActive,
  isRestored,
  type Rollout,
  rolloutSchema,
} from './rollout.js';

export interface StoredClaim {
  readonly claim: Claim;
  readonly version: string;
}

type Store = Pick<KeyedStore, 'get' | 'list' | 'put' | 'delete'>;

const heads = 'rollouts';
const pages = 'rollout-pages';
const claims = 'rollout-claims';

/** A page of names or of their fingerprints. */
export const selectionPageSchema = z.array(z.string());

/** These sizes are part of the stored format. They keep each value below the store's limit. */
const identitiesPerPage = 500;
export const entriesPerPage = 40;

const maxEnded = { rollouts: 100, nodes: 500_000 };
/** A rollout that is hidden for longer was left by a crash during its creation. */
const creationMs = 3_600_000;
const maxListed = 1_000;

/** Methods reject if the store fails, or if a value has an unknown format. */
export class RolloutStore {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Writes the head first, so that `prune` finds the pages after a crash. */
  async create(
    rollout: Rollout,
    identities: readonly string[],
    fingerprints: readonly string[] = [],
  ): Promise<void> {
    await this.#store.put(heads, rollout.id, { ...rollout, state: 'HIDDEN' }, { ifVersion: null });
    for (const [kind, list] of Object.entries({ nodes: identities, fingerprints })) {
      for (let first = 0; first < list.length; first += identitiesPerPage) {
        const key = `${rollout.id}/${kind}/${first / identitiesPerPage}`;
        await this.#store.put(pages, key, list.slice(first, first + identitiesPerPage), { ifVersion: null });
      }
    }
    await this.change(rollout.id, () => rollout);
  }

  async get(id: string): Promise<Rollout | undefined> {
    const rollout = await this.change(id, (current) => current);
    return rollout?.state === 'HIDDEN' ? undefined : rollout;
  }

  /** Returns the rollouts, hidden ones included, newest first. */
  async list(): Promise<Rollout[]> {
    const entries = await this.#store.list(heads, '', maxListed);
    return entries.flatMap(({ value }) => rolloutSchema.safeParse(value).data ?? []).reverse();
  }

  /**
   * Changes a head by compare-and-swap, and returns it. Returns undefined if there is none.
   *
   * @param edit is called again after a conflict. It may add up to `entriesPerPage` entries.
   */
  async change(id: string, edit: (current: Rollout) => Rollout): Promise<Rollout | undefined> {
    for (;;) {
      const entry = await this.#store.get(heads, id);
      if (entry === undefined) return undefined;
      const current = rolloutSchema.parse(entry.value);
      let next = edit(current);
      if (next === current) return current;
      if (current.recent.length >= entriesPerPage) {
        // These entries are committed, so every writer stores the same page, and a conflict is harmless.
        const page = current.recent.slice(0, entriesPerPage);
        await this.#store.put(pages, `${id}/entries/${current.pages}`, page, { ifVersion: null });
        next = { ...next, pages: current.pages + 1, recent: next.recent.slice(entriesPerPage) };
      }
      if ((await this.#store.put(heads, id, next, { ifVersion: entry.version })).status === 'OK') return next;
    }
  }

  /** Returns up to ten pages of entries from the offset. */
  async entries(rollout: Rollout, offset: number): Promise<Entry[]> {
    const first = Math.min(Math.floor(offset / entriesPerPage), rollout.pages);
    const found: Entry[] = [];
    for (let page = first; page < Math.min(first + 10, rollout.pages); page += 1)
      found.push(...(await this.#page(`${rollout.id}/entries/${page}`, entriesSchema)));
    return [...found, ...rollout.recent].slice(offset - first * entriesPerPage, 10 * entriesPerPage);
  }

  /** Yields the results of the nodes, oldest first. A node's later result replaces its earlier one. */
  async *results(rollout: Rollout): AsyncGenerator<NonNullable<Entry['node']>> {
    for (let offset = 0; ; ) {
      const entries = await this.entries(rollout, offset);
      if (entries.length === 0) return;
      offset += entries.length;
      yield* entries.flatMap(({ node }) => node ?? []);
    }
  }

  /** Returns the identities at these positions of the selection. */
  identities(id: string, positions: readonly number[]): Promise<string[]> {
    return this.#itemsAt(`${id}/nodes`, positions);
  }

  /** Like {@link identities}, but returns an empty list if the rollout has no fingerprints. */
  fingerprints({ id, hasFingerprints }: Rollout, positions: readonly number[]): Promise<string[]> {
    return this.#itemsAt(`${id}/fingerprints`, hasFingerprints ? positions : []);
  }

  /** Returns a node's fingerprint, which can be empty, or undefined if the rollout has not selected the node. */
  async fingerprintOf(rollout: Rollout, identity: string): Promise<string | undefined> {
    let [low, high] = [0, Math.ceil(rollout.nodes / identitiesPerPage) - 1];
    while (low <= high) {
      const middle = (low + high) >> 1;
      const names = await this.#page(`${rollout.id}/nodes/${middle}`, selectionPageSchema);
      const index = names.indexOf(identity);
      if (index >= 0)
        return (await this.fingerprints(rollout, [middle * identitiesPerPage + index]))[0] ?? '';
      if (identity < (names[0] ?? '')) high = middle - 1;
      else low = middle + 1;
    }
    return undefined;
  }

  /** Returns true if the node is open in a rollout that is neither stopping nor restored. */
  async mayBegin(id: string, identity: string, storeId: string): Promise<boolean> {
    const { claim } = (await this.claimOf(identity)) ?? {};
    const rollout = await this.get(id);
    if (rollout?.state !== 'RUNNING' || rollout.stop || isRestored(rollout, storeId)) return false;
    return claim?.rollout === id && rollout.open.includes(claim.position);
  }

  async #itemsAt(prefix: string, positions: readonly number[]): Promise<string[]> {
    const pageOf = (position: number) => Math.floor(position / identitiesPerPage);
    const loaded = new Map<number, string[]>();
    for (const page of new Set(positions.map(pageOf)))
      loaded.set(page, await this.#page(`${prefix}/${page}`, selectionPageSchema));
    return positions.map((position) => loaded.get(pageOf(position))?.[position % identitiesPerPage] ?? '');
  }

  async claimOf(identity: string): Promise<StoredClaim | undefined> {
    const entry = await this.#store.get(claims, identity);
    return entry && { claim: claimSchema.parse(entry.value), version: entry.version };
  }

  /** Returns undefined if the node's claim is no longer `previous`. */
  async claim(
    identity: string,
    claim: Claim,
    previous: StoredClaim | undefined,
  ): Promise<StoredClaim | undefined> {
    const result = await this.#store.put(claims, identity, claim, { ifVersion: previous?.version ?? null });
    return result.status === 'OK' ? { claim, version: result.version } : undefined;
  }

  async release(identity: string, { version }: Pick<StoredClaim, 'version'>): Promise<void> {
    await this.#store.delete(claims, identity, version);
  }

  /**
   * Deletes the ended rollouts beyond the limits, oldest first, and the expired claims of ended rollouts.
   *
   * @param isWaiting selects the rollouts with missed updates, to which the limits apply separately
   */
  async prune(now: number, isWaiting: (rollout: Rollout) => boolean): Promise<void> {
    const held = await this.#store.list(claims, '', maxListed);
    const all = await this.list();
    const active = new Set(all.filter(isActive).map(({ id }) => id));
    for (const entry of held) {
      const claim = claimSchema.safeParse(entry.value).data;
      if (claim && claim.deadline < now && !active.has(claim.rollout)) await this.release(entry.key, entry);
    }
    const endOf = ({ endedAt, startedAt }: Rollout) => endedAt ?? startedAt + creationMs;
    const ended = all.filter((rollout) => !isActive(rollout) && endOf(rollout) <= now);
    ended.sort((a, b) => endOf(b) - endOf(a));
    await this.#deleteExcess(ended.filter(isWaiting));
    await this.#deleteExcess(ended.filter((rollout) => !isWaiting(rollout)));
  }

  async #deleteExcess(ended: readonly Rollout[]): Promise<void> {
    let nodes = 0;
    for (const [index, rollout] of ended.entries()) {
      nodes += rollout.nodes;
      if (rollout.state === 'HIDDEN' || index >= maxEnded.rollouts || nodes > maxEnded.nodes)
        await this.#delete(rollout.id);
    }
  }

  async #delete(id: string): Promise<void> {
    const hidden = await this.change(id, (it) => (isActive(it) ? it : { ...it, state: 'HIDDEN' }));
    if (hidden?.state !== 'HIDDEN') return;
    for (;;) {
      const own = (await this.#store.list(pages, id, 20)).filter(({ key }) => key.startsWith(id));
      if (own.length === 0) break;
      await Promise.all(own.map(({ key, version }) => this.#store.delete(pages, key, version)));
    }
    const head = await this.#store.get(heads, id);
    if (head !== undefined) await this.#store.delete(heads, id, head.version);
  }

  async #page<T>(key: string, schema: z.ZodType<T>): Promise<T> {
    const entry = await this.#store.get(pages, key);
    if (entry === undefined) throw new Error(`the page ${key} is missing`);
    return schema.parse(entry.value);
  }
}
