// Defines the interface between the scheduler, which schedules runs, and a run, which executes the steps.

import type { BootId, RunId } from '../../../../shared/model/identity.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { StepName } from '../../model/event.ts';
import type { HelperInput, HelperReply } from '../../model/helper.ts';
import type { IncompleteState } from '../../model/incomplete-run.ts';
import type { Inventory } from '../../model/inventory.ts';
import type { IssuedCertificate } from '../../model/issued-certificate.ts';
import type { NodeKey } from '../../model/node-agent.ts';
import type { SightedNode } from '../../model/node-event.ts';
import type { Interruption, Outcome } from '../../model/outcome.ts';
import type { RunProgress } from './progress.ts';

/** The result of GetJwt. */
export interface FetchedToken {
  /** Kept so that it can be verified again. */
  readonly jwt: Secret | undefined;
  /** For the helper. Undefined until the token or the binding has been checked. */
  readonly claimsJson: string | undefined;
  /** X25519 public key of the node, 32 bytes. */
  readonly ecdhPublic: Uint8Array;
}

/** Data fetched from one boot of a node. It is cached on the host until the boot ends. */
export interface Fetched {
  readonly bootId: BootId;
  /**
   * Hash of the certificate that the node presented; empty without TLS. The boot ID is not secret, so it does
   * not identify the boot by itself.
   */
  readonly certificateSha256: string;
  readonly token?: FetchedToken;
  /** Verified. */
  readonly key?: NodeKey;
  readonly inventory?: {
    readonly value: Inventory;
    /** Monotonic milliseconds. */
    readonly fetchedAt: number;
  };
}

/** The input of a run. */
export interface RunTask {
  readonly node: SightedNode;
  /** Node data cached by earlier runs. */
  readonly fetched: Fetched | undefined;
  /** The starting versions of the node's latest consecutive upgrades, oldest first. Default none. */
  readonly upgradedFrom?: readonly string[];
  /** How long the host waited in the queue. Default 0. */
  readonly queuedMs?: number;
  /** An earlier run that configured this node but did not restart it. */
  readonly incompleteRun?: RunId;
  /** The node's last confirmation, for the helper. */
  readonly previous?: HelperInput['previous'];
  /** True if an operator allows overtaking a fence that is far ahead of the clock. */
  readonly force?: boolean;
}

export interface RunResult<End = Outcome> {
  readonly runId: RunId;
  readonly outcome: End;
  /** Node data to cache for the next run of the same boot; undefined clears the cache. */
  readonly fetched: Fetched | undefined;
  /** Set if the run configured the node but the restart was not acknowledged. */
  readonly incomplete?: IncompleteState | undefined;
  /** The last step started; undefined if none was. */
  readonly lastStep?: StepName | undefined;
  /** Hex SHA-256 of the configuration built for the node; undefined if none was built. */
  readonly configurationDigest?: string | undefined;
  /** When the first credential in that configuration expires, in Unix milliseconds. */
  readonly credentialExpiresAt?: number | undefined;
  /** The certificates in that configuration. */
  readonly certificates?: readonly IssuedCertificate[] | undefined;
  /** Set if a profile replied. */
  readonly profile?: HelperReply['profile'] | undefined;
  readonly durationMs: number;
}

/** A handle on a started run. */
export interface RunInProgress<End = Outcome> {
  readonly runId: RunId;
  /** The current fence. It changes if the run overtakes another fence. */
  readonly fence: bigint;
  /**
   * The boot ID that Identify returned; undefined until then. It lets the scheduler recognise that a later
   * sighting of this boot is not a new boot.
   */
  readonly bootId?: BootId | undefined;
  readonly progress: RunProgress;
  /** Resolves when the run has ended; never rejects. */
  readonly finished: Promise<RunResult<End>>;
  /** Stops the run, unless it is past the point of no return. Safe to call more than once. */
  interrupt(cause: Interruption): void;
  /**
   * Notifies the run that its node started with this run's configuration. Past the point of no return, this
   * ends the run. `Confirmations` checks the digest separately.
   */
  settle(): void;
  /**
   * Shortens the deadlines of a run past the point of no return, so that it attempts Restart within
   * `graceMs`.
   */
  shortenDeadlines(graceMs: number): void;
}

/** Starts a run. The run publishes step events; the scheduler publishes RUN_STARTED and RUN_FINISHED. */
export type StartRun = (task: RunTask) => RunInProgress;
