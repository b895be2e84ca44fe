// A bounded list of the nodes that a service refused in the last hour.

import type { Clock } from '../async/clock.ts';
import { TtlCache } from '../async/ttl-cache.ts';
import { clip } from '../text.ts';
import type { TokenNames } from '../trust/revoked-tokens.ts';
import type { TokenRevocations } from '../trust/token-revocations.ts';

export interface RefusedNode {
  readonly reason: string;
  /** As claimed by the node. Empty if it is unknown. */
  readonly identity: string;
  /** An IP address, or the address of a static target. */
  readonly source: string;
  readonly message: string;
  /** The fingerprint of the machine's node key, if it has proved one. */
  readonly nodeKey?: string | undefined;
  /** True if this process has verified the machine's token and secret. It is not sent to other processes. */
  readonly hasValidToken?: boolean | undefined;
  /** The token that the machine presented to this process. It is not sent to other processes. */
  readonly token?: TokenNames | undefined;
}

/** The reasons that an operator's approval overcomes. */
const pendingReasons: ReadonlySet<string> = new Set([
  'APPROVAL_REQUIRED',
  'ENROLMENT_CLOSED',
  'KEY_MISMATCH',
  'KEY_UNKNOWN',
  'NAME_CONTESTED',
]);

/** The repeated refusals of one node for one reason. Times are Unix milliseconds. */
export interface Refusal extends RefusedNode {
  readonly count: number;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly refusedBy: string;
}

export interface RefusalCount {
  readonly reason: string;
  readonly nodes: number;
  readonly count: number;
  readonly lastAt: number;
}

export interface RefusalQuery {
  /** Empty matches all. */
  readonly identity: string;
  readonly limit: number;
  /** If true, only the {@link pendingReasons} match. */
  readonly pending?: boolean | undefined;
}

export interface RefusalList {
  /** Newest first. */
  readonly refusals: readonly Refusal[];
  /** Most recent first. Covers all identities. */
  readonly reasons: readonly RefusalCount[];
  /** One message for each service that could not be queried. */
  readonly unavailable: readonly string[];
}

// The limit is per reason, so that a flood of one kind does not evict the others.
/** The nodes for each reason that `slipway nodes --refused` lists. @limit all The oldest is evicted. */
const maxNodesPerReason = 1000;
/** The age of a refusal that `slipway nodes --refused` lists. @limit all It is no longer listed. */
const retentionMs = 3_600_000;
const maxMessageBytes = 512;

export class RecentRefusals {
  readonly #clock: Clock;
  readonly #service: string;
  readonly #byReason = new Map<string, TtlCache<string, Refusal>>();
  readonly #revocations: Pick<TokenRevocations, 'find'> | undefined;

  constructor(
    clock: Clock,
    service: 'discovery' | 'provisioner',
    revocations?: Pick<TokenRevocations, 'find'>,
  ) {
    this.#revocations = revocations;
    this.#clock = clock;
    this.#service = service;
  }

  /** The reason must come from a fixed set. */
  record({ reason, identity, source, message, nodeKey, hasValidToken, token }: RefusedNode): void {
    const nodes = this.#byReason.getOrInsertComputed(
      reason,
      () => new TtlCache(this.#clock, { maxEntries: maxNodesPerReason, ttlMs: retentionMs }),
    );
    const key = `${identity} ${nodeKey ?? source}`;
    // The advice for the machine's earlier refusals is to approve it.
    if (reason === 'TOKEN_REVOKED') for (const each of pendingReasons) this.#byReason.get(each)?.delete(key);
    const lastAt = this.#clock.now();
    const { count = 0, firstAt = lastAt } = nodes.get(key) ?? {};
    nodes.set(key, {
      reason,
      identity,
      source,
      message: clip(message, maxMessageBytes),
      ...(nodeKey !== undefined && { nodeKey }),
      ...(hasValidToken && { hasValidToken }),
      ...(token !== undefined && { token }),
      count: count + 1,
      firstAt,
      lastAt,
      refusedBy: this.#service,
    });
    // Reads drop expired entries and the size is bounded, so no timer is needed.
    nodes.stopPurging();
  }

  /** Removes the refusals of a machine that is now accepted. */
  remove(identity: string, nodeKey: string): void {
    for (const nodes of this.#byReason.values()) nodes.delete(`${identity} ${nodeKey}`);
  }

  list({ identity, limit, pending }: RefusalQuery): RefusalList {
    const all = [...this.#byReason.values()]
      .flatMap((nodes) => [...nodes.values()].reverse())
      .map((each) => this.#withRevocation(each));
    const refusals = all.filter(
      (each) =>
        (identity === '' || each.identity === identity) && (!pending || pendingReasons.has(each.reason)),
    );
    const reasons = all.map(({ reason, count, lastAt }) => ({ reason, nodes: 1, count, lastAt }));
    return mergeRefusals([{ refusals, reasons, unavailable: [] }], limit);
  }

  /** A revocation replaces the recorded reason, so that no view offers the machine for approval. */
  #withRevocation(refusal: Refusal): Refusal {
    if (refusal.token === undefined) return refusal;
    const revocation = this.#revocations?.find(refusal.token);
    if (revocation === undefined) return refusal;
    return { ...refusal, reason: 'TOKEN_REVOKED', message: revocation.message, hasValidToken: false };
  }
}

/** Combines lists, adding up their counts and keeping the newest `limit` refusals. */
export function mergeRefusals(lists: readonly RefusalList[], limit: number): RefusalList {
  const totals = new Map<string, RefusalCount>();
  for (const { reason, nodes, count, lastAt } of lists.flatMap((list) => list.reasons)) {
    const total = totals.get(reason) ?? { nodes: 0, count: 0, lastAt };
    totals.set(reason, {
      reason,
      nodes: total.nodes + nodes,
      count: total.count + count,
      lastAt: Math.max(total.lastAt, lastAt),
    });
  }
  return {
    refusals: lists
      .flatMap((list) => list.refusals)
      .sort(newestFirst)
      .slice(0, limit),
    reasons: [...totals.values()].sort(newestFirst),
    unavailable: lists.flatMap((list) => list.unavailable),
  };
}

function newestFirst(one: { readonly lastAt: number }, other: { readonly lastAt: number }): number {
  return other.lastAt - one.lastAt;
}
