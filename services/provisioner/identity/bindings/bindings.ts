// Keeps the bindings of the names that this process owns in memory, and changes them in the keyed store.

import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import type { Timer } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { Binding, Retirement } from '../../model/binding.ts';
import { partitionCount, partitionOf } from '../../model/partition.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { KeyedEntry, KeyedStore } from '../../state/store/keyed-store.ts';
import { Space } from '../../state/store/space.ts';

export interface BindingsOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly store: KeyedStore;
  /** The limit for all partitions together. */
  readonly maxCount: number;
  /** In a cluster, returns false if this member's lease may have expired. */
  readonly hasLease: () => boolean;
  /** Returns the event log's ID, which changes after a restore or a failover. */
  readonly logId: () => string;
  /** Called after a name's binding has changed in memory. */
  readonly onChange: (identity: Identity) => void;
}

/** A binding to store. Its time is set when it is written. */
export type NewBinding = Omit<Binding, 'changedAt'>;

/** Returns the next binding: `current` itself to keep it, or undefined to delete it. It may be called again. */
type Decide = (current: Binding | undefined) => NewBinding | undefined | Promise<NewBinding | undefined>;

export interface Updated {
  readonly before: Binding | undefined;
  readonly after: Binding | undefined;
}

const space = 'bindings';
const repairRetryMs = 2_000;

/** Unknown properties are kept, because a later release may have written them. */
export const bindingSchema = z.looseObject({
  changedAt: z.number(),
  nodeKey: z.string().optional(),
  claims: z.string().optional(),
  join: z.looseObject({ rule: z.string(), claimsJson: z.string() }).optional(),
  unconfigured: z
    .looseObject({
      token: z.looseObject({ fingerprint: z.string(), id: z.string() }).optional(),
      verifiedAt: z.number().optional(),
      overridden: z.array(z.string()).optional(),
    })
    .optional(),
  rebindUntil: z.number().optional(),
  ephemeralMs: z.number().optional(),
  retired: z.object({ at: z.number(), by: z.string() }).optional(),
});

/** A tombstone distinguishes a forgotten retirement from a lost one. */
export const tombstoneSchema = bindingSchema.pick({ changedAt: true });

/** An entry that cannot be read must not free its name. */
const unreadable: Binding = { changedAt: 0, retired: { at: 0, by: 'an invalid entry in the keyed store' } };

export class Bindings {
  readonly #options: BindingsOptions;
  readonly #stored: Space<Binding>;
  readonly #tombstones: Space<Pick<Binding, 'changedAt'>>;
  readonly #bindings = new Map<Identity, Binding>();
  /** The bindings of partitions that were given up. A restore can revoke the lease before they are written back. */
  readonly #former = new Map<Identity, Binding>();
  /** The log's ID when each partition was last loaded or repaired. */
  readonly #syncedLog = new Map<number, string>();
  readonly #partitions = new Set<number>();
  /** The last queued update of each name. */
  readonly #updates = new Map<Identity, Promise<unknown>>();
  /** Many nodes share a token, and can then share one copy of its claims. */
  readonly #claims = new LRUCache<string, string>({ max: 1_000 });
  #repairTimer: Timer | undefined;

  constructor(options: BindingsOptions) {
    this.#options = options;
    this.#stored = storedBindings(options.store);
    this.#tombstones = new Space(options.store, 'forgotten', tombstoneSchema, { changedAt: 0 });
    options.signal.addEventListener('abort', () => this.#repairTimer?.cancel());
  }

  /** Returns undefined if the name is free, or another member of the cluster owns it. */
  get(identity: Identity): Binding | undefined {
    return this.#bindings.get(identity);
  }

  get all(): ReadonlyMap<Identity, Binding> {
    return this.#bindings;
  }

  /** True if this member's share of the limit is used up. */
  get isFull(): boolean {
    return (
      this.#bindings.size >= Math.ceil((this.#options.maxCount * this.#partitions.size) / partitionCount)
    );
  }

  /** Returns true if the name's partition is loaded. */
  holds(identity: Identity): boolean {
    return this.#partitions.size === partitionCount || this.#partitions.has(partitionOf(identity));
  }

  /**
   * Takes ownership of partitions, and returns their names that are bound or retired.
   *
   * @param recorded retirements that are recorded outside the keyed store. They apply unless it has a later change.
   * @throws the store's error
   */
  async restore(
    partitions: readonly number[],
    recorded: ReadonlyMap<Identity, Retirement> = new Map(),
  ): Promise<Identity[]> {
    const { store, clock, log } = this.#options;
    this.forget(partitions);
    const loaded = new Map(
      (await store.load(space, partitions)).map((each) => [each.key as Identity, toBinding(each)]),
    );
    const wanted = new Set(partitions);
    const former = [...this.#former].filter(([identity]) => wanted.has(partitionOf(identity)));
    const lost = new Set<Identity>();
    const offer = async (identity: Identity, binding: Binding) => {
      const storedAt = loaded.get(identity)?.changedAt ?? 0;
      // A time in the future comes from a wrong clock, and does not show that the binding followed a retirement.
      const isSuspect = storedAt > clock.now() && binding.retired && !loaded.get(identity)?.retired;
      if (binding.changedAt <= storedAt && !isSuspect) return;
      const tombstone = await this.#tombstones.at(identity).get();
      if (tombstone !== undefined && binding.changedAt <= tombstone.changedAt) return;
      loaded.set(identity, { ...binding, changedAt: Math.max(binding.changedAt, storedAt + 1) });
      lost.add(identity);
    };
    // Without a restore, the store is current, even if another member's clock gave its entry an earlier time.
    const logId = this.#options.logId();
    for (const [identity, binding] of former) {
      if (this.#syncedLog.get(partitionOf(identity)) === logId) continue;
      // Another owner may have forgotten a bound name, which leaves no tombstone.
      if (loaded.has(identity) || binding.retired) await offer(identity, binding);
    }
    for (const [identity, retired] of recorded) {
      const current = loaded.get(identity);
      if (current?.retired === undefined)
        await offer(identity, { ...asRetired(current, retired), changedAt: retired.at });
    }
    for (const [identity] of former) this.#former.delete(identity);
    for (const [identity, binding] of loaded) this.#remember(identity, binding);
    for (const partition of partitions) this.#partitions.add(partition);
    if (lost.size === 0) for (const partition of partitions) this.#syncedLog.set(partition, logId);
    else {
      log.warn(
        { event: 'bindings_reinstated', count: lost.size },
        'the store has lost retirements or bindings that are still recorded elsewhere; writing them back',
      );
      await this.repair();
    }
    return [...loaded.keys()];
  }

  /** Gives up partitions. */
  forget(partitions: readonly number[]): void {
    const dropped = new Set(partitions.filter((partition) => this.#partitions.delete(partition)));
    if (dropped.size === 0) return;
    for (const [identity, binding] of this.#bindings) {
      if (!dropped.has(partitionOf(identity))) continue;
      this.#former.set(identity, binding);
      this.#bindings.delete(identity);
    }
  }

  /**
   * Reads a name's stored binding, and durably replaces it with the result of `decide`. Updates of one name run in turn.
   *
   * @throws the store's error, after which the change may have taken effect; errors from `decide`
   */
  update(identity: Identity, decide: Decide): Promise<Updated> {
    const result = (this.#updates.get(identity) ?? Promise.resolve()).then(() =>
      this.#update(identity, decide),
    );
    const done: Promise<unknown> = result
      .catch(() => {})
      .then(() => this.#updates.get(identity) === done && this.#updates.delete(identity));
    this.#updates.set(identity, done);
    return result;
  }

  /** Writes back the bindings that a restore or a failover has removed from the store. Retries until it succeeds. */
  async repair(): Promise<void> {
    const { store, hasLease, clock, log } = this.#options;

    this.#repairTimer?.cancel();
    const [logId, held] = [this.#options.logId(), [...this.#partitions]];
    try {
      const stored = new Map(
        (await store.load(space, [...this.#partitions])).map((each) => [each.key, each]),
      );
      for (const identity of new Set([...this.#bindings.keys(), ...(stored.keys() as Iterable<Identity>)])) {
        const entry = stored.get(identity);
        if (
          this.#options.signal.aborted ||
          this.get(identity)?.changedAt === (entry && toBinding(entry).changedAt)
        )
          continue;
        if (!hasLease()) throw new Error('this member has no lease');
        await this.update(identity, (current) => current);
      }
      for (const partition of held)
        if (this.#partitions.has(partition)) this.#syncedLog.set(partition, logId);
    } catch (error) {
      if (this.#options.signal.aborted) return;
      log.warn(
        { event: 'bindings_repair_failed', why: messageOf(error) },
        'cannot write the bindings back; retrying',
      );
      this.#repairTimer = clock.setTimer(repairRetryMs, () => void this.repair());
    }
  }

  async #update(identity: Identity, decide: Decide): Promise<Updated> {
    const { hasLease, clock } = this.#options;
    const entry = this.#stored.at(identity);
    // A conflict means that another writer has succeeded, and only a former owner can be one.
    for (let attempt = 0; attempt < 5; attempt++) {
      const { value: stored, version } = (await entry.read()) ?? {};
      const known = this.get(identity);
      // A store that has gone back in time lacks the latest change.
      const before = known !== undefined && known.changedAt > (stored?.changedAt ?? -1) ? known : stored;
      const next = await decide(before);
      const changedAt = Math.max(clock.now(), (before?.changedAt ?? 0) + 1);
      const after = next === before ? before : next && { ...next, changedAt };
      if (after !== stored) {
        if (!hasLease() || !this.holds(identity)) throw new Error(`this member no longer owns ${identity}`);
        if (after === undefined && before?.retired !== undefined)
          await this.#tombstones.at(identity).set({ changedAt });
        const isStored =
          after === undefined
            ? version === undefined || (await entry.deleteIf(version))
            : await entry.write(after, version);
        if (!isStored) continue;
      }
      if (this.holds(identity) && after?.changedAt !== known?.changedAt) {
        this.#remember(identity, after);
        this.#options.onChange(identity);
      }
      return { before, after };
    }
    throw new Error(`another member keeps changing the binding of ${identity}`);
  }

  #remember(identity: Identity, binding: Binding | undefined): void {
    if (binding === undefined) return void this.#bindings.delete(identity);
    const claims = binding.claims && (this.#claims.get(binding.claims) ?? binding.claims);
    if (claims) this.#claims.set(claims, claims);
    this.#bindings.set(identity, { ...binding, claims });
  }
}

/** Returns the binding that retires a name. */
export function asRetired(current: Binding | undefined, retired: Retirement): NewBinding {
  const { nodeKey, boundAt, token, claims, approvedBy } = current ?? {};
  // The claims show how long the node's token remains usable.
  return { nodeKey, boundAt, token, claims, approvedBy, retired };
}

/** Includes the bindings of other members. */
function storedBindings(store: KeyedStore): Space<Binding> {
  return new Space(store, space, bindingSchema as z.ZodType<Binding>, unreadable);
}

/** Returns up to `limit` stored bindings after a name. @throws the store's error */
export async function listBindings(
  store: KeyedStore,
  after: string,
  limit: number,
): Promise<[Identity, Binding][]> {
  return (await store.list(space, after, limit)).map((entry) => [entry.key as Identity, toBinding(entry)]);
}

/** Returns a name's stored binding. @throws the store's error */
export function readBinding(store: KeyedStore, identity: Identity): Promise<Binding | undefined> {
  return storedBindings(store).at(identity).get();
}

/** Returns a name that is bound and not retired, if the store has one. @throws the store's error */
export async function findBoundName(store: KeyedStore): Promise<string | undefined> {
  for await (const { key, value } of storedBindings(store).entries())
    if (value?.retired === undefined) return key;
  return undefined;
}

/** Returns true if any name has been bound to a key, also one that is now retired. @throws the store's error */
export async function hasNodeKeyBinding(store: KeyedStore): Promise<boolean> {
  for await (const { value } of storedBindings(store).entries())
    if (value?.retired === undefined || value.nodeKey !== undefined) return true;
  return false;
}

function toBinding({ value }: KeyedEntry): Binding {
  return bindingSchema.safeParse(value).success ? (value as Binding) : unreadable;
}
