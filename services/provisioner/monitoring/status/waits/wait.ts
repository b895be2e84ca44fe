// Types for a host's waits and the inputs from which they are computed. Times are Unix milliseconds.

import type { BreakerStatus } from '../../../cycle/queue/breaker.ts';
import type { RunProgress } from '../../../cycle/run/progress.ts';
import type { NodeRecord, RecordedRun } from '../../../model/node-record.ts';

export type WaitCause =
  /** A free worker; the host is queued. */
  | 'TURN'
  | 'PAUSED'
  /** This member's cluster lease. */
  | 'NOT_LEADER'
  /** The helper's circuit breaker to close. */
  | 'BREAKER'
  | 'HOLD'
  | 'BACKOFF'
  /** The end of a delay that the helper or the node requested. */
  | 'DEFERRED'
  | 'SIGHTING'
  /** The node's reply to an RPC, or the next attempt. */
  | 'NODE'
  | 'HELPER_SLOT'
  | 'HELPER'
  /** Usable credentials for signing server tokens. */
  | 'CREDENTIALS'
  /** The node's report that it started with its configuration. */
  | 'CONFIRMATION';

export interface Wait {
  readonly cause: WaitCause;
  /** The latest time at which the wait ends, if known. */
  readonly until?: number | undefined;
  /** Human-readable. It has no advice, and nothing about earlier runs. */
  readonly details: string;
}

/** The host's state, with the data specific to that state. */
export type HostSituation =
  | { readonly state: 'QUEUED'; readonly position: number }
  /** Times in `progress` are Unix milliseconds here. */
  | { readonly state: 'RUNNING'; readonly progress: RunProgress }
  | { readonly state: 'HELD' | 'BACKING_OFF'; readonly until: number }
  | { readonly state: 'RELEASED' };

export interface ShownRun extends RecordedRun {
  /** True if another provisioner process started the run. If `outcome` is unset, that process exited mid-run. */
  readonly earlier: boolean;
}

/** The inputs that concern one host. */
export interface HostFacts {
  readonly situation: HostSituation;
  /** Undefined if the node has no recorded sighting. */
  readonly lastSightedAt: number | undefined;
  /** True if the last sighting is too old for a run to start. */
  readonly isStale: boolean;
  readonly record: NodeRecord;
  /** Newest first. */
  readonly runs: readonly ShownRun[];
  /** The newest run whose confirmation is pending. */
  readonly pending: { readonly run: RecordedRun; readonly until: number | undefined } | undefined;
}

/** The inputs that concern the whole provisioner. */
export interface WaitContext {
  readonly now: number;
  readonly pause: { readonly since: number; readonly by: string; readonly message: string } | undefined;
  /** Why this cluster member has no valid lease; undefined if it has one. */
  readonly suspendedReason?: string | undefined;
  readonly breaker: BreakerStatus;
  readonly workers: { readonly busy: number; readonly total: number };
  /** The interval at which live nodes are sighted. */
  readonly intervalMs: number;
  /** Why no discovery service is connected, or undefined if one is. */
  readonly discoveryMissing: string | undefined;
  readonly queueLimit: number;
  /** If true, sightings of new hosts are dropped. */
  readonly queueIsFull: boolean;
  readonly helper: { readonly slots: number; readonly waiting: number; readonly timeoutMs: number };
}
