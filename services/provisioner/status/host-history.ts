// Types for a node's recent runs and its last host record. Times are Unix milliseconds.

import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';
import type { ReleaseCause, StepName } from '../model/event.js';
import type { OutcomeKind } from '../model/outcome.js';

/** The number of runs kept and returned for each node. */
export const maxRunsPerHost = 8;

/** How the wait for a run's confirmation ended. */
export type ConfirmationResult = 'CONFIRMED' | 'MISSED' | 'ACTIVATION_FAILED';

export interface RunRecord {
  readonly runId: RunId;
  readonly fence: bigint;
  readonly bootId: BootId;
  readonly startedAt: number;
  /** Undefined until the run ends, like `outcome`. */
  readonly durationMs: number | undefined;
  readonly outcome: OutcomeKind | undefined;
  /** Set only for FAILED and UPGRADE_FAILED. */
  readonly reason: string;
  readonly message: string;
  /** The last step that the run reached, if any. */
  readonly lastStep: StepName | undefined;
  readonly unsettled: boolean;
  /** Undefined while the confirmation is pending, or if none is expected. */
  readonly confirmation: ConfirmationResult | undefined;
  readonly confirmationAt: number | undefined;
  /** The node's summary line and hook output, if the confirmation is ACTIVATION_FAILED. */
  readonly activationMessage?: string;
  /** Set if a previous provisioner process started the run. If `outcome` is unset, that process exited mid-run. */
  readonly earlier?: true;
}

/** The field values of a run that has not ended. */
export const unfinishedRunDefaults = {
  durationMs: undefined,
  outcome: undefined,
  reason: '',
  message: '',
  lastStep: undefined,
  unsettled: false,
  confirmation: undefined,
  confirmationAt: undefined,
} as const satisfies Partial<RunRecord>;

/**
 * The last known record of a released host. If it was rebuilt from the event log, fields that events lack are
 * empty.
 */
export interface ReleasedHost {
  /** Undefined, like `at`, if the provisioner exited before releasing the host. */
  readonly cause: ReleaseCause | undefined;
  readonly at: number | undefined;
  /** Empty if unknown. */
  readonly address: string;
  readonly bootId: BootId | undefined;
  /** The agent's version. Empty if it was not fetched. */
  readonly version: string;
  /** Hex. Empty if the node has no certificate. */
  readonly certificateSha256: string;
  readonly discovery: string;
  readonly admittedAt: number | undefined;
  readonly lastSightedAt: number | undefined;
}

/** The node keeps returning to provisioning mode after being provisioned. */
export interface Loop {
  readonly times: number;
  readonly withinMs: number;
}

/** Two machines reported the same identity. */
export interface Conflict {
  readonly at: number;
  readonly address: string;
  readonly newcomerAddress: string;
}

export interface HostHistory {
  readonly identity: Identity;
  /** Newest first. */
  readonly runs: readonly RunRecord[];
  /** Undefined while the host is in the fleet. */
  readonly released: ReleasedHost | undefined;
  /** Set if a loop was detected since the last run started. */
  readonly loop: Loop | undefined;
  readonly conflict: Conflict | undefined;
}
