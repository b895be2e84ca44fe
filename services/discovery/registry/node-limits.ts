// Enforces max_nodes and max_nodes_per_source.

import type { Announcement, Refused } from '../model/announcement.ts';
import type { Lease } from './lease.ts';
import type { LeaseTable } from './lease-table.ts';

export interface NodeLimitsOptions {
  /** Applies separately to nodes in provisioning mode and to configured nodes. */
  readonly maxNodes: number;
  /** 0 means no limit. */
  readonly maxNodesPerSource: number;
}

/** The fields of an announcement that the limits depend on. */
export type LimitedFields = Pick<Announcement, 'type' | 'source' | 'origin' | 'reply'>;

export class NodeLimits {
  readonly #options: NodeLimitsOptions;
  readonly #leases: LeaseTable;

  constructor(options: NodeLimitsOptions, leases: LeaseTable) {
    this.#options = options;
    this.#leases = leases;
  }

  /**
   * Returns a refusal if the announcement would exceed a limit.
   *
   * @param lease the identity's current lease, if any
   */
  refusal(lease: Lease | undefined, announcement: LimitedFields): Refused | undefined {
    if (announcement.type === 'SHUTDOWN') return undefined;
    const { maxNodes, maxNodesPerSource } = this.#options;
    const retryAfterMs = announcement.reply.nextReportMs;
    const counted = lease !== undefined && lease.phase !== 'GONE';
    const phase = announcement.type === 'PROVISIONED' ? 'CONFIGURED' : 'PROVISIONING';
    if (!counted && this.#leases.count(phase) >= maxNodes) {
      const message = `discovery has reached its limit of ${maxNodes} nodes (max_nodes)`;
      return { kind: 'REFUSED', reason: 'NODES_LIMIT', message, retryAfterMs };
    }
    const { origin, source } = announcement;
    if (source === 'PROBED' || maxNodesPerSource === 0 || (counted && lease.origin === origin)) {
      return undefined;
    }
    if (this.#leases.countFrom(origin) < maxNodesPerSource) return undefined;
    const message = `${origin} has reached the limit of ${maxNodesPerSource} nodes per source (max_nodes_per_source)`;
    return { kind: 'REFUSED', reason: 'SOURCE_NODES_LIMIT', message, retryAfterMs };
  }

  /** True if another GONE tombstone can be stored. */
  get canAddTombstone(): boolean {
    return this.#leases.count('GONE') < this.#options.maxNodes;
  }
}
