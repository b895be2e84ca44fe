// Defines the dependencies of the rollout engine.

import type { Obstacle } from '../../../../shared/grpc/obstacle.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { PresenceProbe } from '../../cycle/node-client/presence.ts';
import type { MissedUpdate, NodeRecord } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Evaluator } from '../plan/evaluator.ts';
import type { Rollout } from './rollout.ts';
import type { RolloutStore } from './rollout-store.ts';

/** The parts of this process that rollouts use directly. */
export interface RolloutSite extends Pick<Runtime, 'clock' | 'events'> {
  readonly store: RolloutStore;
  records(identities: readonly string[]): Promise<readonly NodeRecord[]>;
  /** Reads the store after every owner has written its changes, so that no later read returns older records. */
  storedRecords(identities: readonly string[]): Promise<readonly NodeRecord[] | Refusal>;
  /** Reads no store. Returns undefined if another member owns the node. */
  ownRecord(identity: string): NodeRecord | undefined;
  /** Returns true if this member owns the name, and it is retired or has no record. */
  isGone(identity: string): boolean;
  /** Records for an own node that no rollout will deliver its missed update. */
  noteMissed(identity: string, missed: MissedUpdate): void;
  readonly presence: Pick<PresenceProbe, 'probe' | 'room' | 'haveAllAnswered'>;
  readonly evaluator: Pick<Evaluator, 'fingerprint'>;
  /** Returns the revision of the profiles, which is empty if there are none. */
  revision(): string;
  /** Returns the ID of the change that has published the revision, if that is the current one. */
  publishedBy?(revision: string): string | undefined;
  /** Returns the profiles that still have content which has failed. */
  failedProfiles?(): Promise<ReadonlyMap<string, unknown>>;
  /** Indexes an update that has failed or is overdue, whichever member owns the node. Never rejects. */
  noteFailure?(identity: string, runId: string): Promise<void>;
  /** Returns the event log's ID, which changes if the store is restored. */
  storeId(): string;
  /** Returns true from a restore or a failover until a person opens the site. @throws the store's error */
  isStoreRestored(): Promise<boolean>;
  /** The setting `update_catch_up`. */
  readonly catchUpMs: number;
}

export interface Refusal {
  /** Empty if the node's owner gave none. */
  readonly reason: string;
  readonly message: string;
}

export interface NodeRequest {
  readonly identity: string;
  /** Makes a restart, shutdown or reprovision apply only to this boot. */
  readonly ifBootId: string | undefined;
  /** For an update: the planned content, and the last revision that is known to give it. */
  readonly fingerprint: string;
  readonly revision: string;
}

/** The provisioner's API, which routes each call to the node's owner. */
export interface RolloutFleet {
  /** Returns the claim's receipt if the request is accepted. */
  send(rollout: Rollout, request: NodeRequest): Promise<string | Refusal>;
  /** Returns true if the update now never reaches its node. Rejects if the node's owner does not answer. */
  cancelUpdate(rollout: Rollout, identity: string, runId: string): Promise<boolean>;
  /** Returns why the provisioner cannot run the operation, if it cannot. */
  obstacle(operation: Rollout['operation']): Promise<Obstacle | undefined>;
}

export interface RolloutContext extends RolloutSite {
  readonly fleet: RolloutFleet;
  readonly membership: Pick<Membership, 'self' | 'view' | 'hasLease'>;
  /** Returns the IDs of the ended rollouts that a problem or a finding depends on, which must not be pruned. */
  unresolved?(): Promise<ReadonlySet<string>>;
  /** Aborted when the process stops. */
  readonly signal: AbortSignal;
  readonly log: Pick<Logger, 'info' | 'warn'>;
}
