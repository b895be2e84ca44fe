// The events that discovery sends to watchers. An event's revision is its position in the log and is not stored
// here.

import type { Configured, Node } from './node.ts';

/** The node is in provisioning mode. */
export interface Sighting {
  readonly type: 'STARTUP' | 'SIGHTED' | 'UPGRADED';
  /** Unix milliseconds by discovery's clock, as in all events. */
  readonly time: number;
  readonly node: Node;
}

/** The boot reported that it is shutting down, or its lease expired. */
export interface NodeGoneEvent {
  readonly type: 'SHUTDOWN' | 'EXPIRED';
  readonly time: number;
  readonly node: Node;
}

/** The node started with a configuration. */
export interface ProvisionedEvent extends Configured {
  readonly type: 'PROVISIONED';
  readonly time: number;
  readonly node: Node;
}

/** An enrolled node repeated its PROVISIONED report. */
export interface CheckedInEvent extends Omit<ProvisionedEvent, 'type'> {
  readonly type: 'CHECKED_IN';
}

/** A second machine claimed the identity of a known node. */
export interface Conflict {
  readonly type: 'CONFLICT';
  readonly time: number;
  /** The incumbent, which holds the lease. */
  readonly node: Node;
  readonly newcomer: Node;
}

export type NodeEvent = Sighting | NodeGoneEvent | ProvisionedEvent | CheckedInEvent | Conflict;
