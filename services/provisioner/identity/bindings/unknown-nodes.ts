// Keeps the enrolled nodes that a restored store lacks, until a person approves, retires or forgets each.
//
// Such a node has received its first configuration after the backup. It keeps running, but gets no renewals. Its refusals
// show it only for an hour after its last report, and not across a restart, so each member copies those of its own names
// into the store.

import * as z from 'zod';
import { isOfEnrolledNode } from '../../../../shared/model/empty-store.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { Refusal } from '../../../../shared/refusals/recent-refusals.ts';
import type { SiteRefusals } from '../../cycle/sightings/site-refusals.ts';
import { isDecided } from '../../model/binding.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Entry, siteEntry } from '../../state/store/space.ts';
import type { Bindings } from './bindings.ts';

export interface UnknownNodesOptions {
  readonly store: KeyedStore;
  readonly refusals: Pick<SiteRefusals, 'list'>;
  readonly bindings: Pick<Bindings, 'get' | 'holds'>;
  /** Returns false on a site that has never been restored, where such a node's name was forgotten on purpose. */
  readonly mayLackNodes: () => boolean;
}

export const unknownNodesSchema = z
  .array(
    z.object({
      identity: z.string(),
      nodeKey: z.string().optional(),
      source: z.string(),
      lastAt: z.number(),
    }),
  )
  .catch([]);

type UnknownNode = z.infer<typeof unknownNodesSchema>[number];

/** The list must fit in one value of the keyed store. Further nodes enter it as these are settled. */
const maxStoredNodes = 500;
const maxRefusals = 1_000;

export class UnknownNodes {
  readonly #options: UnknownNodesOptions;
  readonly #entry: Entry<UnknownNode[]>;
  #stored: readonly UnknownNode[] = [];
  /** The latest refusal of each name, as of the last poll. */
  #refused: ReadonlyMap<string, Refusal> = new Map();
  /** The store has not lost a name that a person has forgotten, although its refusals look the same. */
  readonly #forgotten = new Set<string>();

  constructor(options: UnknownNodesOptions) {
    this.#options = options;
    this.#entry = siteEntry(options.store, 'unknown-nodes', unknownNodesSchema);
  }

  /** The unsettled names of this member, sorted. */
  get names(): string[] {
    const all = [...this.#stored, ...this.#refused.values()].filter((each) => this.#isUnsettled(each));
    return [...new Set(all.map(({ identity }) => identity))].sort();
  }

  /** The stored nodes of this member, as the refusals that they had. */
  get refusals(): Refusal[] {
    return this.#stored
      .filter((each) => this.#isUnsettled(each))
      .map((each) => ({
        ...each,
        reason: 'KEY_UNKNOWN',
        message: 'the node has reported that it is enrolled, but the store has lost its enrolment',
        count: 1,
        firstAt: each.lastAt,
        refusedBy: 'provisioner',
      }));
  }

  /** Stores the nodes that have appeared, and drops those that are settled. @throws the store's error */
  async poll(): Promise<void> {
    const { refusals, bindings, mayLackNodes } = this.#options;
    if (!mayLackNodes()) return;
    const listed = await refusals.list({ identity: '', limit: maxRefusals, pending: true });
    const found = listed.refusals.filter((each) => isOfEnrolledNode(each) && this.#isUnsettled(each));
    this.#refused = new Map(found.toReversed().map((each) => [each.identity, each]));
    await this.#edit((stored) => {
      const kept = stored.filter(({ identity }) => !isDecided(bindings.get(identity as Identity)));
      const names = new Set(kept.map(({ identity }) => identity));
      const added = [...this.#refused.values()]
        .filter((each) => !names.has(each.identity) && this.#isUnsettled(each))
        .slice(0, Math.max(0, maxStoredNodes - kept.length))
        .map(({ identity, nodeKey, source, lastAt }) => ({ identity, nodeKey, source, lastAt }));
      return kept.length === stored.length && added.length === 0 ? undefined : [...kept, ...added];
    });
  }

  /** @throws the store's error */
  async forget(identity: Identity): Promise<void> {
    if (!this.#options.mayLackNodes()) return;
    this.#forgotten.add(identity);
    await this.#edit((stored) => {
      const kept = stored.filter((each) => each.identity !== identity);
      return kept.length < stored.length ? kept : undefined;
    });
  }

  /** @param edit returns undefined to leave the list as it is */
  async #edit(edit: (stored: UnknownNode[]) => UnknownNode[] | undefined): Promise<void> {
    this.#stored = (await this.#entry.update((stored = []) => edit(stored))) ?? [];
  }

  #isUnsettled({ identity }: UnknownNode): boolean {
    const { bindings } = this.#options;
    const name = identity as Identity;
    return !this.#forgotten.has(name) && bindings.holds(name) && !isDecided(bindings.get(name));
  }
}
