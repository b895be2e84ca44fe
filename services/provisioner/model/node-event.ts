// Defines the discovery events that the scheduler handles.

import type { ActivationFailure } from '../../../shared/model/activation-failure.ts';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.ts';
import type { WithServiceProblems } from '../../../shared/model/installation.ts';
import type { KeyFingerprint } from '../../../shared/trust/node-key.ts';

/** Whether the node reported to discovery or was found by a probe. */
export type NodeSource = 'REPORTED' | 'PROBED';

/** A node as a discovery service describes it. */
export interface SightedNode {
  readonly identity: Identity;
  readonly bootId: BootId;
  /** IP address and port, IPv6 in brackets. */
  readonly address: string;
  /** Set if the node calls home from another address than that of its boot's first report. */
  readonly latestAddress?: string | undefined;
  /** Hex SHA-256 of the boot certificate (DER); empty if the node has none. */
  readonly certificateSha256: string;
  readonly source: NodeSource;
  /** The configured address of the discovery service that sent the event, or `operator`. */
  readonly discovery: string;
  /** The IP address and port of the instance of that service. Undefined for `operator`. */
  readonly discoveryAddress?: string;
  /** Identifies the discovery process, which loses its leases when it restarts. Empty for `operator`. */
  readonly epoch: string;
  /** As verified by discovery. */
  readonly nodeKey?: KeyFingerprint | undefined;
  /** True if the node reports that it is enrolled. */
  readonly enrolled?: boolean | undefined;
  /** Set by an enrolled, configured node that accepts updates. */
  readonly checkIn?: CheckIn | undefined;
  /** With `checkIn`: the time until the next one. */
  readonly checkInIntervalMs?: number | undefined;
  /** Set if discovery accepts an acknowledgement of the check-in. */
  readonly unacknowledgedSequence?: bigint | undefined;
  /** True if the node checks in, and discovery has verified an ephemeral token of its boot. */
  readonly hasEphemeralToken?: boolean | undefined;
  /** The release and labels that the node reported. Absent if discovery is not the source. */
  readonly reported?: { readonly version: string; readonly labels: Readonly<Record<string, string>> };
}

/** The node is in provisioning mode. */
export interface Sighting {
  readonly type: 'STARTUP' | 'SIGHTED' | 'UPGRADED';
  readonly node: SightedNode;
  /** Repeated in every sighting until the node commits another configuration. */
  readonly activationFailure?: ActivationFailure;
}

/** The node shut down or its lease expired. */
export interface NodeGoneEvent {
  readonly type: 'SHUTDOWN' | 'EXPIRED';
  readonly node: SightedNode;
}

/** The node started with a configuration. */
export interface ProvisionedEvent extends WithServiceProblems {
  readonly type: 'PROVISIONED';
  readonly node: SightedNode;
  /** The run that sent the configuration; undefined if not reported. */
  readonly runId: RunId | undefined;
  /** Hex SHA-256 of the configuration; empty if not reported. */
  readonly configurationDigest: string;
  /** When discovery received the report, in Unix milliseconds by its own clock. */
  readonly at?: number | undefined;
  /** Set if the event comes from a snapshot or a cache, so that the boot may have ended since. */
  readonly isReplayed?: true;
  /** Set if the boot has sent this report before. */
  readonly isCheckIn?: true;
  /** Set if the node rolled back its last update or renewal. */
  readonly updateFailure?: ActivationFailure;
  /** With `updateFailure`: when the discovery process started, by its own clock. */
  readonly discoveryStartedAt?: number | undefined;
}

/** A second machine claimed the identity of a live node. */
export interface Conflict {
  readonly type: 'CONFLICT';
  readonly node: SightedNode;
  /** Address of the second machine, which discovery does not offer for provisioning. */
  readonly newcomerAddress: string;
  /** Undefined if not reported. */
  readonly newcomerBootId: BootId | undefined;
  readonly newcomerKey?: KeyFingerprint | undefined;
  readonly isNewcomerEnrolled?: true;
}

/** An event that can change a host. */
export type HostEvent = Sighting | NodeGoneEvent | ProvisionedEvent;

export type NodeEvent = HostEvent | Conflict;

/** Returns true for a repeated PROVISIONED report, which the counts of node events leave out. */
export function isCheckIn(event: NodeEvent): boolean {
  return event.type === 'PROVISIONED' && event.isCheckIn === true;
}
