// Defines the storage interface for cluster members and their partition leases.

import type { ClusterView, Member, MemberInfo, MemberState } from '../../model/member.ts';

/** A longer gap between a member's heartbeats, as a fraction of its lease, suggests that the store was unavailable. */
export const interruptionFraction = 2 / 3;

export interface Heartbeat {
  readonly member: MemberInfo;
  readonly state: Exclude<MemberState, 'DOWN'>;
  /** Increases with each heartbeat of a process. */
  readonly sequence: number;
  /** How long the member's leases last from now. */
  readonly leaseMs: number;
  /** Partitions to take if they have no owner. */
  readonly claim: readonly number[];
  /** Partitions to give up. */
  readonly release: readonly number[];
}

/** A process whose lease expired before it had left, as of its last heartbeat. */
export type SilentMember = Pick<Member, 'name' | 'instance' | 'sequence'>;

export interface OwnershipStore {
  /** False if no other process can use this store. A lease then never has to expire. */
  readonly isShared: boolean;
  /**
   * Atomically adds or renews the member, revokes expired leases, and applies `release` and `claim`.
   *
   * - It changes nothing if another instance has an unexpired lease under the same name, or if a later heartbeat of
   *   this instance has been applied. A new instance does not inherit the partitions of its name.
   * - A member revokes leases only after its own heartbeats have been uninterrupted for one lease. After an outage of
   *   the store, every member therefore has time to renew, and no partition moves.
   *
   * @returns the state after the change
   * @throws StoreError; the heartbeat may still have been applied
   */
  heartbeat(heartbeat: Heartbeat): Promise<ClusterView>;
  /**
   * Removes the member and frees its partitions, unless its name now belongs to another instance.
   *
   * @throws StoreError
   */
  leave(member: MemberInfo): Promise<void>;
  /** Removes a member that is DOWN. Returns false if there is none with this name. @throws StoreError */
  forget(name: string): Promise<boolean>;
  close(): Promise<void>;
}
