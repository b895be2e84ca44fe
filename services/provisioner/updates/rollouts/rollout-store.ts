// Keeps rollouts in the keyed store. Only a small head changes; the selection and older entries are immutable pages.

import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Listed, Space, withUnknownFields } from '../../state/store/space.ts';
import { absencePageSchema, type Head, HeadFormat, headSchema } from './head-format.ts';
import {
  absentPositions,
  type Claim,
  claimSchema,
  type Entry,
  entriesSchema,
  isActive,
  isRestored,
  type Rollout,
} from './rollout.ts';
import type { SelectedNode } from './transitions.ts';

export interface StoredClaim {
  readonly claim: Claim;
  readonly version: string;
}

/** A page of names, or of their fingerprints or profiles. */
export const selectionPageSchema = z.array(z.string());

/** These sizes are part of the stored format. They keep each value below the store's limit. */
const identitiesPerPage = 500;
export const entriesPerPage = 40;

const maxEnded = {
  /**
   * The ended rollouts that are kept. Those that still wait for absent nodes are counted separately, with the same
   * limits.
   * @limit rollouts The oldest rollouts are deleted, unless they need attention or a node still misses their update.
   */
  rollouts: 100,
  /**
   * The nodes of all ended rollouts that are kept, unless the limit relative to the largest rollout is higher.
   * @limit rollouts The oldest rollouts are deleted, unless they need attention or a node still misses their update.
   */
  nodes: 500_000,
  /**
   * The nodes of all ended rollouts that are kept, as a multiple of the largest one's nodes, unless the fixed limit is
   * higher.
   * @limit rollouts The oldest rollouts are deleted, unless they need attention or a node still misses their update.
   */
  ofLargest: 3,
};
// A rollout that is hidden for longer was left by a crash during its creation.
/**
 * The age of an unfinished upload of UploadRollout. All parts must arrive in the first half of this time.
 * @limit rollouts The upload is deleted. A late part fails with `UPLOAD_MISMATCH`.
 */
export const creationMs = 3_600_000;

/** Methods reject if the store fails, or if a value has an unknown format. */
export class RolloutStore {
  /** Keyed by the rollout's ID. head-format.ts defines the values, which are parsed only if their version is new. */
  readonly #storedHeads: Space<unknown>;
  /**
   * Has these keys, in which ID is the rollout's ID and N is the page's number:
   *
   * - `ID/nodes/N`: the selected names
   * - `ID/fingerprints/N`: the plan fingerprints of those names
   * - `ID/profiles/N`: the planned profiles of those names
   * - `ID/entries/N`: results that are no longer in the head
   * - `ID/absences/DIGEST`: absent nodes that do not fit in the head
   */
  readonly #pages: Space<unknown>;
  /** Keyed by the node's name. */
  readonly #claims: Space<Claim>;
  readonly #format: HeadFormat;
  /** Decoded heads, by ID. Each read still compares the version with the store's. */
  readonly #heads = new LRUCache<string, Head & { readonly version: string }>({ max: 300 });
  readonly #selectionPages = new LRUCache<string, readonly string[]>({ max: 400 });
  /** By rollout: the latest result of {@link absentNodes}. */
  readonly #absentNodes = new LRUCache<
    string,
    Pick<Rollout, 'absent'> & { readonly nodes: readonly SelectedNode[] }
  >({ max: 300 });

  constructor(store: KeyedStore) {
    this.#storedHeads = new Space(store, 'rollouts', z.unknown());
    this.#pages = new Space(store, 'rollout-pages', z.unknown());
    this.#claims = new Space(store, 'rollout-claims', claimSchema);
    this.#format = new HeadFormat({
      read: (key) => this.#page(key, absencePageSchema),
      write: (key, positions) => this.#pages.at(key).create(positions),
    });
  }

  /** Writes the head first, so that `prune` finds the pages after a crash. */
  async create(
    rollout: Rollout,
    identities: readonly string[],
    fingerprints: readonly string[] = [],
    profiles: readonly string[] = [],
  ): Promise<void> {
    await this.createHidden(rollout);
    await this.addNodes(rollout.id, 0, identities, fingerprints, profiles);
    await this.change(rollout.id, () => rollout);
  }

  async createHidden(rollout: Rollout): Promise<void> {
    const head = await this.#format.encode({ ...rollout, state: 'HIDDEN' });
    await this.#storedHeads.at(rollout.id).create(head);
  }

  /**
   * Stores a part of the selection. Returns false if one of its pages exists.
   *
   * @param offset the position of its first node, which must be the first of a page
   */
  async addNodes(
    id: string,
    offset: number,
    identities: readonly string[],
    fingerprints: readonly string[],
    profiles: readonly string[] = [],
  ): Promise<boolean> {
    // The names come last, so that the last name shows that the part is complete.
    for (const [kind, list] of Object.entries({ fingerprints, profiles, nodes: identities })) {
      for (let first = 0; first < list.length; first += identitiesPerPage) {
        const key = `${id}/${kind}/${(offset + first) / identitiesPerPage}`;
        const page = list.slice(first, first + identitiesPerPage);
        if (!(await this.#pages.at(key).create(page))) return false;
      }
    }
    return true;
  }

  /** Returns the name before a part's offset, or undefined if it is not stored. */
  async identityBefore(id: string, offset: number): Promise<string | undefined> {
    const page = await this.#pages.at(`${id}/nodes/${offset / identitiesPerPage - 1}`).get();
    return selectionPageSchema.parse(page ?? []).at(-1);
  }

  async get(id: string): Promise<Rollout | undefined> {
    const rollout = await this.change(id, (current) => current);
    return rollout?.state === 'HIDDEN' ? undefined : rollout;
  }

  /** Returns the rollouts, hidden ones included, newest first. */
  async list(): Promise<Rollout[]> {
    const decoded: (Head | undefined)[] = [];
    for await (const page of this.#storedHeads.pages())
      decoded.push(...(await Promise.all(page.map((entry) => this.#decode(entry)))));
    return decoded.flatMap((head) => head?.rollout ?? []).reverse();
  }

  /**
   * Changes a head by compare-and-swap, and returns it. Returns undefined if there is none.
   *
   * @param edit is called again after a conflict. It may add up to `entriesPerPage` entries.
   */
  async change(id: string, edit: (current: Rollout) => Rollout): Promise<Rollout | undefined> {
    let next: Rollout | undefined;
    const stored = await this.#storedHeads.at(id).update(async (value, version) => {
      if (version === undefined) return undefined;
      const head = await this.#decode({ key: id, value, version });
      if (head === undefined) throw new Error(`the rollout ${id} has an unknown format`);
      const current = head.rollout;
      next = edit(current);
      if (next === current) return undefined;
      if (current.recent.length >= entriesPerPage) {
        // These entries are committed, so every writer stores the same page, and a conflict is harmless.
        await this.#pages
          .at(`${id}/entries/${current.pages}`)
          .create(current.recent.slice(0, entriesPerPage));
        next = { ...next, pages: current.pages + 1, recent: next.recent.slice(entriesPerPage) };
      }
      return await this.#format.encode(next, head);
    });
    return stored === undefined ? undefined : next;
  }

  /** Returns undefined if the head has an unknown format. */
  async #decode({ key, value, version }: Listed<unknown>): Promise<Head | undefined> {
    const cached = this.#heads.get(key);
    if (cached?.version === version) return cached;
    const stored = headSchema.safeParse(value).data;
    if (stored === undefined) return undefined;
    const head = await this.#format.decode(withUnknownFields(stored, value));
    this.#heads.set(key, { ...head, version });
    return head;
  }

  /** Returns up to ten pages of entries from the offset. */
  async entries(rollout: Rollout, offset: number): Promise<Entry[]> {
    const first = Math.min(Math.floor(offset / entriesPerPage), rollout.pages);
    const found: Entry[] = [];
    for (let page = first; page < Math.min(first + 10, rollout.pages); page += 1)
      found.push(...(await this.#page(`${rollout.id}/entries/${page}`, entriesSchema)));
    return [...found, ...rollout.recent].slice(offset - first * entriesPerPage, 10 * entriesPerPage);
  }

  /** Yields the results of the nodes, newest first. A node's later result replaces its earlier one. */
  async *latestResults(rollout: Rollout): AsyncGenerator<NonNullable<Entry['node']>> {
    for (let page = rollout.pages; page >= 0; page -= 1) {
      const entries =
        page === rollout.pages
          ? rollout.recent
          : await this.#page(`${rollout.id}/entries/${page}`, entriesSchema);
      yield* entries.flatMap(({ node }) => node ?? []).reverse();
    }
  }

  /** Returns the absent nodes in order. It reads only the names that the previous call did not return. */
  async absentNodes(rollout: Rollout): Promise<readonly SelectedNode[]> {
    const { id, absent } = rollout;
    const cached = this.#absentNodes.get(id);
    if (cached !== undefined && cached.absent === absent) return cached.nodes;
    const known = new Map<number, SelectedNode>();
    for (const node of cached?.nodes ?? []) known.set(node.position, node);
    const positions = absentPositions(rollout);
    const added = positions.filter((position) => !known.has(position));
    const identities = await this.identities(id, added);
    for (const [index, position] of added.entries())
      known.set(position, { position, identity: identities[index] ?? '' });
    const nodes = positions.map((position) => known.get(position) ?? { position, identity: '' });
    this.#absentNodes.set(id, { absent, nodes });
    return nodes;
  }

  /** Returns the identities at these positions of the selection. */
  identities(id: string, positions: readonly number[]): Promise<string[]> {
    return this.#itemsAt(`${id}/nodes`, positions);
  }

  /** Like {@link identities}, but returns an empty list if the rollout has no fingerprints. */
  fingerprints({ id, hasFingerprints }: Rollout, positions: readonly number[]): Promise<string[]> {
    return this.#itemsAt(`${id}/fingerprints`, hasFingerprints ? positions : []);
  }

  /** Like {@link identities}, but returns an empty list if the rollout has no planned profiles. */
  profiles({ id, hasProfiles }: Rollout, positions: readonly number[]): Promise<string[]> {
    return this.#itemsAt(`${id}/profiles`, hasProfiles ? positions : []);
  }

  /** Returns a node's fingerprint, which can be empty, or undefined if the rollout has not selected the node. */
  async fingerprintOf(rollout: Rollout, identity: string): Promise<string | undefined> {
    const position = await this.positionOf(rollout, identity);
    return position === undefined ? undefined : ((await this.fingerprints(rollout, [position]))[0] ?? '');
  }

  /** Returns undefined if the rollout has not selected the node. */
  async positionOf(rollout: Rollout, identity: string): Promise<number | undefined> {
    let [low, high] = [0, Math.ceil(rollout.nodes / identitiesPerPage) - 1];
    while (low <= high) {
      const middle = (low + high) >> 1;
      const names = await this.#selectionPage(`${rollout.id}/nodes/${middle}`);
      const index = names.indexOf(identity);
      if (index >= 0) return middle * identitiesPerPage + index;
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
    const loaded = new Map<number, readonly string[]>();
    for (const page of new Set(positions.map(pageOf)))
      loaded.set(page, await this.#selectionPage(`${prefix}/${page}`));
    return positions.map((position) => loaded.get(pageOf(position))?.[position % identitiesPerPage] ?? '');
  }

  async #selectionPage(key: string): Promise<readonly string[]> {
    const page = this.#selectionPages.get(key) ?? (await this.#page(key, selectionPageSchema));
    this.#selectionPages.set(key, page);
    return page;
  }

  async claimOf(identity: string): Promise<StoredClaim | undefined> {
    const entry = await this.#claims.at(identity).read();
    return entry && { claim: entry.value, version: entry.version };
  }

  /** Returns the claims for the updates of all rollouts but this one, by node. */
  async otherUpdateClaims(id: string): Promise<Map<string, Claim>> {
    const found = new Map<string, Claim>();
    for await (const { key, value: claim } of this.#claims.entries())
      if (claim?.operation === 'UPDATE' && claim.rollout !== id) found.set(key, claim);
    return found;
  }

  /** Returns undefined if the node's claim is no longer `previous`. */
  async claim(
    identity: string,
    claim: Claim,
    previous: StoredClaim | undefined,
  ): Promise<StoredClaim | undefined> {
    const version = await this.#claims.at(identity).write(claim, previous?.version);
    return version === undefined ? undefined : { claim, version };
  }

  async release(identity: string, { version }: Pick<StoredClaim, 'version'>): Promise<void> {
    await this.#claims.at(identity).deleteIf(version);
  }

  /**
   * Deletes the ended rollouts beyond the limits, oldest first, and the expired claims of ended rollouts.
   *
   * @param isWaiting selects the rollouts with missed updates, to which the limits apply separately
   * @param unresolved returns the IDs of the rollouts that stay even beyond the limits
   */
  async prune(
    now: number,
    isWaiting: (rollout: Rollout) => boolean,
    unresolved?: () => Promise<ReadonlySet<string>>,
  ): Promise<void> {
    const held: Listed<Claim>[] = [];
    for await (const page of this.#claims.pages()) held.push(...page);
    const all = await this.list();
    const active = new Set(all.filter(isActive).map(({ id }) => id));
    for (const { key, value: claim, version } of held)
      if (claim && claim.deadline < now && !active.has(claim.rollout)) await this.release(key, { version });
    const endOf = ({ endedAt, startedAt }: Rollout) => endedAt ?? startedAt + creationMs;
    const ended = all.filter((rollout) => !isActive(rollout) && endOf(rollout) <= now);
    ended.sort((a, b) => endOf(b) - endOf(a));
    for (const { id, state } of ended) if (state === 'HIDDEN') await this.#delete(id);
    const listed = ended.filter(({ state }) => state !== 'HIDDEN');
    const excess = [listed.filter(isWaiting), listed.filter((rollout) => !isWaiting(rollout))].flatMap(
      excessOf,
    );
    if (excess.length === 0) return;
    const kept = await unresolved?.();
    for (const { id } of excess) if (!kept?.has(id)) await this.#delete(id);
  }

  async #delete(id: string): Promise<void> {
    const hidden = await this.change(id, (it) => (isActive(it) ? it : { ...it, state: 'HIDDEN' }));
    if (hidden?.state !== 'HIDDEN') return;
    this.#absentNodes.delete(id);
    await this.#pages.deleteAll(id);
    await this.#storedHeads.at(id).delete();
  }

  async #page<T>(key: string, schema: z.ZodType<T>): Promise<T> {
    const page = await this.#pages.at(key).get();
    if (page === undefined) throw new Error(`the page ${key} is missing`);
    return schema.parse(page);
  }
}

/** Returns the rollouts beyond {@link maxEnded}. */
function excessOf(newestFirst: readonly Rollout[]): Rollout[] {
  const maxNodes = Math.max(maxEnded.nodes, ...newestFirst.map(({ nodes }) => nodes * maxEnded.ofLargest));
  let nodes = 0;
  for (const [index, rollout] of newestFirst.entries()) {
    nodes += rollout.nodes;
    if (index >= maxEnded.rollouts || nodes > maxNodes) return newestFirst.slice(index);
  }
  return [];
}
