// Defines the durable keyed store: versioned JSON values with compare-and-swap writes, and bounded counters.

/** The space of the entries that a site has once. */
export const siteSpace = 'site';

/** Each space, and each key of {@link siteSpace}, needs a schema and a rule in restore/spaces.ts. */
export type SpaceName =
  | typeof siteSpace
  | 'bindings'
  | 'change-scopes'
  | 'changes'
  | 'deliveries'
  | 'failed-content'
  | 'forgotten'
  | 'issued-tokens'
  | 'operator-certificates'
  | 'revision-chunks'
  | 'revoked-operators'
  | 'revoked-tokens'
  | 'rollout-claims'
  | 'rollout-pages'
  | 'rollouts'
  | 'secrets'
  | 'uses';

/** A provisioner fills this space on its own, so its entries do not show that a store has been used. */
export const callersSpace = 'operator-certificates' satisfies SpaceName;

export type SiteKey =
  | 'approved-cas'
  | 'attention'
  | 'digest-key'
  | 'enrolment'
  | 'last-backup'
  | 'lineage'
  | 'problems'
  | 'pruned-tokens'
  | 'restore'
  | 'revisions'
  | 'unknown-nodes'
  | 'write-probe';

type KeyIn<Space> = Space extends typeof siteSpace ? SiteKey : string;

export interface KeyedEntry {
  readonly key: string;
  /** Any JSON value. The caller validates it, because another release may have written it. */
  readonly value: unknown;
  /** Opaque. Every write gives the entry a version that it has never had, even after a delete or a restore. */
  readonly version: string;
}

export interface PutOptions {
  /** The version that the entry must have, or null if it must be absent. */
  readonly ifVersion: string | null;
  /** Adds one to the counter in the same transaction, unless it has reached `limit`. */
  readonly spend?: { readonly counter: string; readonly limit: number } | undefined;
}

/** `CONFLICT` takes precedence over `EXHAUSTED`. Neither changes anything. */
export type PutResult =
  { readonly status: 'OK'; readonly version: string } | { readonly status: 'CONFLICT' | 'EXHAUSTED' };

/**
 * A space is a separate set of keys. Writes resolve only when they are durable, and reads see only durable writes.
 * Methods reject if the storage fails; a rejected write may or may not have taken effect, but never in part.
 *
 * @typeParam Writable the spaces that accept writes. A back end stores any space.
 */
export interface KeyedStore<Writable extends string = SpaceName> {
  get(space: string, key: string): Promise<KeyedEntry | undefined>;
  /** Returns the entries whose keys are in the partitions (see `partitionOf`), in any order. */
  load(space: string, partitions: readonly number[]): Promise<KeyedEntry[]>;
  /** Returns up to `limit` entries whose key is greater than `after`, in byte order of the key. */
  list(space: string, after: string, limit: number): Promise<KeyedEntry[]>;
  count(space: string): Promise<number>;
  put<Space extends Writable>(
    space: Space,
    key: KeyIn<Space>,
    value: unknown,
    options: PutOptions,
  ): Promise<PutResult>;
  /** @param counter is deleted in the same transaction, unless there is a conflict */
  delete(space: string, key: string, ifVersion: string, counter?: string): Promise<'OK' | 'CONFLICT'>;
  /** Returns how often the counter has been spent since it was last deleted. */
  used(counter: string): Promise<number>;
  close(): Promise<void>;
}
