// Defines the persistent record of a node, and the filter that selects records.

import type { Identity } from '../../../shared/model/identity.js';
import type { NodeSource } from './node-event.js';
import type { OutcomeKind } from './outcome.js';

export const nodeStates = [
  'WAITING',
  'RUNNING',
  'AWAITING_CONFIRMATION',
  'CONFIRMED',
  'FAILED',
  'DEFERRED',
  'SHUT_DOWN',
] as const;

export type NodeState = (typeof nodeStates)[number];

/**
 * The record of one identity. It is plain JSON data, and stores keep it whole, so property names are a stored format.
 * Times are Unix milliseconds. Text is empty if it is unknown, is well-formed Unicode and contains no NUL.
 */
export interface NodeRecord {
  readonly identity: Identity;
  readonly state: NodeState;
  readonly stateSince: number;
  readonly firstSeenAt: number;
  readonly updatedAt: number;
  /** Why the last attempt failed; empty if it did not. It stays set while the node is retried. */
  readonly reason: string;
  readonly message: string;
  /** The run in progress, or else the last run. */
  readonly runId: string;
  readonly lastOutcome?: OutcomeKind | undefined;
  /** When the last run ended. */
  readonly lastRunAt?: number | undefined;
  /** Hex SHA-256 of the configuration that `runId` sent. */
  readonly configurationDigest: string;
  /** The last confirmation. */
  readonly confirmed?: { readonly at: number; readonly runId: string } | undefined;
  /** Consecutive runs that failed or whose activation failed. */
  readonly failures: number;
  /** The activation failures since the last confirmation, and the run that was rolled back last. */
  readonly rollbacks?: { readonly count: number; readonly runId: string } | undefined;
  /** The end of the backoff or deferral. */
  readonly nextRetryAt?: number | undefined;
  readonly address: string;
  readonly bootId: string;
  /** Hex SHA-256 of the certificate of `bootId`. */
  readonly certificateSha256: string;
  readonly source?: NodeSource | undefined;
  readonly version: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly credentialExpiresAt?: number | undefined;
  /** True from a confirmation until an operator requests a return to provisioning mode, or the node returns. */
  readonly expectConfigured: boolean;
  readonly unexpectedReturnAt?: number | undefined;
}

/** A record must match every property that is present. An empty list matches nothing. */
export interface NodeFilter {
  readonly states?: readonly NodeState[] | undefined;
  readonly reasons?: readonly string[] | undefined;
  /** A glob for the whole identity: `*` matches any text and `?` one character. Other characters are literal. */
  readonly match?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly identities?: readonly string[] | undefined;
}
