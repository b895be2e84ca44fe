// Defines the state that an enrolled, configured node includes in each of its reports.

import type { DownloadProgress } from './agent-upgrade.ts';
import type { BootId, Identity, RunId } from './identity.ts';
import type { Installation } from './installation.ts';

export interface CheckIn {
  /** The last update or renewal that the node has activated since it was provisioned. */
  readonly updateRunId: RunId | undefined;
  readonly renewalDue: boolean;
  /** True if the node has repeated the same content for ten minutes. */
  readonly routine: boolean;
  /** The hex SHA-256 of the public key of each site CA that the node trusts. */
  readonly trustedCas: readonly string[];
  /** The number of the last CA statement that the node has accepted, or 0. */
  readonly caStatement: number;
  /** Undefined if the agent does not describe its installation. */
  readonly installationDigest?: string | undefined;
  /** Omitted from routine check-ins. */
  readonly installation?: Installation | undefined;
  readonly factsDigest?: string | undefined;
  /** True if a credential has expired or is not valid yet by the node's clock. */
  readonly outsideValidity?: boolean | undefined;
  /** Set while the node downloads an agent release. */
  readonly download?: DownloadProgress | undefined;
  /** True from an agent upgrade until the new agent has stayed up. */
  readonly agentUnproven?: boolean | undefined;
}

/** Names a check-in that a provisioner has stored. */
export interface AcknowledgedCheckIn {
  readonly identity: Identity;
  readonly bootId: BootId;
  /** The sequence of the boot's first report with this content. */
  readonly sequence: bigint;
}

/** The limit for one AcknowledgeCheckIns request. */
export const maxAcknowledgedCheckIns = 100;
