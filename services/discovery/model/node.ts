// An immutable snapshot of a node, as discovery publishes it.

import type { ActivationFailure } from '../../../shared/model/activation-failure.ts';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import type { Identity, RunId } from '../../../shared/model/identity.ts';
import type { WithServiceProblems } from '../../../shared/model/installation.ts';
import type { KeyFingerprint } from '../../../shared/trust/node-key.ts';
import type { Boot } from './boot.ts';

/** Whether the node sent a report or was found by probing a static target. */
export type NodeSource = 'REPORTED' | 'PROBED';

/** Used if a node reports no component. */
export const defaultComponent = 'provision_mode_server';

export type Labels = Readonly<Record<string, string>>;

export interface Node extends Boot {
  readonly identity: Identity;
  /** IP address and port, IPv6 in brackets. */
  readonly address: string;
  /** Set if the node calls home from another address than that of its boot's first report. */
  readonly latestAddress?: string | undefined;
  readonly version: string;
  readonly component: string;
  readonly labels: Labels;
  /** When this boot was first seen, in Unix milliseconds by discovery's clock. */
  readonly firstSeen: number;
  /** When this boot was last seen, in Unix milliseconds by discovery's clock. */
  readonly lastSeen: number;
  readonly source: NodeSource;
  /** Set while the node reports that it rolled back its last configuration. */
  readonly activationFailure?: ActivationFailure | undefined;
  readonly nodeKey?: KeyFingerprint | undefined;
  readonly enrolled?: boolean | undefined;
  /** From the last report. */
  readonly checkIn?: CheckIn | undefined;
  /** These three are set only with `checkIn`. */
  readonly checkInIntervalMs?: number | undefined;
  readonly unacknowledgedSequence?: bigint | undefined;
  readonly hasEphemeralToken?: boolean | undefined;
}

/** The configuration that a node reports having started with. */
export interface Configured extends WithServiceProblems {
  /** Undefined if the node reported none. */
  readonly runId: RunId | undefined;
  /** Hex SHA-256. Empty if the node reported none. */
  readonly configurationDigest: string;
}
