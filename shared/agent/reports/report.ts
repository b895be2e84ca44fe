// Domain types for the reports that a node sends to discovery.

import type { ActivationFailure } from '../../model/activation-failure.ts';
import type { CheckIn } from '../../model/check-in.ts';
import type { BootId, Identity, RunId } from '../../model/identity.ts';
import type { WithServiceProblems } from '../../model/installation.ts';
import type { NodeKeyProof } from '../../trust/node-key.ts';

/** The configuration that a node started with. */
export interface Provisioned extends WithServiceProblems {
  /** Undefined if no run installed the configuration. */
  readonly runId: RunId | undefined;
  /** Hex. Empty if no run installed the configuration. */
  readonly configurationDigest: string;
}

export interface Report {
  /** A UUID. Repeats of an event keep the same ID. */
  readonly eventId: string;
  readonly type: 'STARTUP' | 'ALIVE' | 'PROVISIONED' | 'UPGRADED' | 'SHUTDOWN';
  readonly identity: Identity;
  readonly bootId: BootId;
  readonly version: string;
  /** Unix milliseconds. */
  readonly time: number;
  /** Starts at 1 and increases with each report of a boot. */
  readonly sequence: number;
  /** The node's address. If it is empty, discovery uses the source address of the report. */
  readonly host: string;
  readonly port: number;
  /** Set only for PROVISIONED. */
  readonly provisioned: Provisioned | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** Set if the last configuration was rolled back. */
  readonly activationFailure?: ActivationFailure | undefined;
  readonly nodeKey?: NodeKeyProof | undefined;
  /** True if a provisioner has confirmed that the name is bound to the node key. */
  readonly enrolled?: boolean | undefined;
  /** Set for a SHUTDOWN that only tests whether the node reaches its site. */
  readonly probe?: true;
  /** Set only for PROVISIONED, by an enrolled node. */
  readonly checkIn?: CheckIn | undefined;
}

/** The destination of reports. */
export interface Registry {
  /**
   * Sends a report once, without retries.
   *
   * @returns the milliseconds to wait before the next report
   * @throws RpcError; the signal's reason if it is aborted
   */
  report(report: Report, signal: AbortSignal): Promise<number>;
  /** Ends the boot's call-home stream, and waits at most `graceMs` for that. */
  close?(graceMs: number): Promise<void>;
}
