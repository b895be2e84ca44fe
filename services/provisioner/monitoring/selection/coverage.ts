// Checks that the members' surveys cover each node exactly once.

import { partitionCount } from '../../model/partition.ts';
import type { Query, Survey } from './own-nodes.ts';

/** Why another member gave no survey. */
export interface PeerFailure {
  readonly message: string;
  readonly isTooOld: boolean;
}

/** Asks every other live member. Never rejects. */
export type SurveyPeers = (query: Query, timeoutMs: number) => Promise<readonly (Survey | PeerFailure)[]>;

export interface Coverage {
  readonly surveys: readonly Survey[];
  /** Empty if the surveys cover each node exactly once. */
  readonly gaps: readonly PeerFailure[];
}

/** A summary can be incomplete, and must not hold up the status that reports a member's fault. */
export const peerTimeoutMs = { complete: 8_000, partial: 2_000 };
/** Covers a handover of partitions, but not the expiry of a lost member's lease. */
export const retries = { withinMs: 3_000, intervalMs: 250 };
/** A gap that no failed call explains, as during a handover. */
export const movingNodes: PeerFailure = {
  message: 'some nodes are changing owner or have none',
  isTooOld: false,
};

export function coverageOf(own: Survey, peers: readonly (Survey | PeerFailure)[] = []): Coverage {
  const surveys = [own, ...peers.filter((each) => 'partitions' in each)];
  const partitions = surveys.flatMap((each) => each.partitions);
  // A member without partitions is not needed.
  if (partitions.length === partitionCount && new Set(partitions).size === partitionCount)
    return { surveys, gaps: [] };
  const failures = peers.filter((each) => 'isTooOld' in each);
  return { surveys, gaps: failures.length > 0 ? failures : [movingNodes] };
}
