// Defines the members of a cluster, and the query for which keys this instance owns.

/** STANDBY members take partitions only if no member is ACTIVE. A member is DOWN once its lease has been revoked. */
export type MemberState = 'ACTIVE' | 'STANDBY' | 'LEAVING' | 'DOWN';

/** Identifies one provisioner process to the other members. */
export interface MemberInfo {
  /** Stable across restarts. */
  readonly name: string;
  /** Different for each process. */
  readonly instance: string;
  /** host:port of its API. */
  readonly address: string;
  readonly version: string;
  /** A secret that forwarded calls to this member must carry. */
  readonly peerToken: string;
}

export interface Member extends MemberInfo {
  readonly state: MemberState;
  /** The sequence number of its last heartbeat. */
  readonly sequence: number;
  /** Unix milliseconds, by the store's clock. */
  readonly lastHeartbeatAt: number;
}

export interface ClusterView {
  /** Ordered by name. */
  readonly members: readonly Member[];
  /** The name of each owned partition's owner. */
  readonly owners: ReadonlyMap<number, string>;
}

export interface Ownership {
  /**
   * Returns true if this instance owns the key's partition and its lease is certainly valid now. At any moment, that
   * is true on at most one instance. Check it again after each wait.
   */
  owns(key: string): boolean;
}
