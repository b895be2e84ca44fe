// Defines the heartbeats by which the provisioners at one discovery instance learn of each other.

export interface Heartbeat {
  /** The provisioner's instance ID. */
  readonly provisioner: string;
  /** Unix milliseconds, by the provisioner's clock. */
  readonly startedAt: number;
  /** The ID of its store, followed by that of each restore that led to the store. */
  readonly lineage: readonly string[];
}

export interface LiveProvisioner extends Heartbeat {
  /** The IP address from which its last heartbeat came. */
  readonly address: string;
  /** Increases with each heartbeat. */
  readonly sequence: number;
}

export interface HeartbeatReply {
  readonly others: readonly LiveProvisioner[];
  /** How long the discovery instance has been running. */
  readonly uptimeMs: number;
}

export const heartbeatLimits = {
  /**
   * The IDs in the lineage of a provisioner's store: its own, and one for each restore.
   * @limit runs The lineage drops its oldest restores.
   */
  lineageIds: 64,
  idLength: 64,
} as const;

/** Discovery forgets a provisioner after this long without a heartbeat. */
export const heartbeatTtlMs = 10_000;
