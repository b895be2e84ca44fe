// Defines the provisioning events. Log lines, metrics and the event log are derived from them. Property names
// become log field names, so they must not change.

import type { ActivationCause } from '../../../shared/model/activation-failure.ts';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.ts';
import type { CredentialId, UnstoppedService } from '../../../shared/model/installation.ts';
import type { BindingChange } from './binding.ts';
import type { IncompleteState } from './incomplete-run.ts';
import type { IssuedCertificate } from './issued-certificate.ts';
import type { NodeSummary } from './node-summary.ts';
import type {
  FailureReason,
  HelperFailureReason,
  OutcomeKind,
  RefusalReason,
  UpgradeFailureReason,
} from './outcome.ts';
import type { SiteProblem } from './problem.ts';

/** The steps of a run. */
export type StepName =
  | 'IDENTIFY'
  | 'GET_JWT'
  | 'ENROL'
  | 'GENERATE_KEY'
  | 'GET_INVENTORY'
  | 'GENERATE_CSR'
  | 'HELPER'
  | 'SHUTDOWN'
  | 'CREDENTIALS'
  | 'UPDATE_RELEASE'
  | 'PREPARE_CERTIFICATES'
  | 'ISSUE_CERTIFICATES'
  | 'CONFIGURE'
  | 'RESTART';

/** Why a host was queued. */
export type QueueCause = 'ADMITTED' | 'NEW_BOOT' | 'RETRIED' | 'CANCELLED' | 'SUPERSEDED' | 'OPERATOR';

/** Why a host was released. */
export type ReleaseCause =
  'HOLD_OVER' | 'RUN_FINISHED' | 'GONE' | 'CONFIGURED' | 'NOT_SIGHTED' | 'QUEUE_FULL' | 'OPERATOR';

/** A host's state after its run. */
export type NextState = 'QUEUED' | 'HELD' | 'BACKING_OFF' | 'RELEASED';

/** A command that ends a node's current boot. */
export type StopAction = 'REPROVISION' | 'RESTART' | 'SHUTDOWN';

/** A failed attempt of a step. */
export interface FailedAttempt {
  readonly step: StepName;
  /** Starts at 1. */
  readonly attempt: number;
  /** gRPC status name; empty if no RPC failed. */
  readonly code: string;
  readonly reason: string;
  readonly message: string;
  readonly willRetry: boolean;
  readonly durationMs: number;
}

/** The options of an update. */
export interface UpdateRequest {
  /** Empty for a renewal. */
  readonly by: string;
  /** Sends the configuration even if it has not changed. */
  readonly force: boolean;
  /** The revision that the profiles must have; empty if any is accepted. */
  readonly revision: string;
  /** Until when the provisioner waits for the node to check in, in Unix milliseconds. */
  readonly deadline: number;
  /** Identifies the planned content. If it is set, the revision may differ. */
  readonly fingerprint?: string | undefined;
  /** Lets the node pass to the helper, or lose a certificate that no plan has listed. */
  readonly allowRemoval?: boolean | undefined;
  /** The ID of the rollout that requested the update. */
  readonly rollout?: string | undefined;
  /** For a renewal: the credentials to replace. Undefined means all. */
  readonly credentials?: readonly CredentialId[] | undefined;
  /** For a renewal: why it started. */
  readonly cause?: string | undefined;
}

/** The origin and the certificates of a configuration. `profile` and `revision` are undefined if the helper replied. */
export interface SentConfiguration {
  readonly profile: string | undefined;
  readonly revision: string | undefined;
  readonly certificates: readonly IssuedCertificate[] | undefined;
}

interface UpdateEvent<Type> {
  readonly type: Type;
  readonly identity: Identity;
  readonly runId: RunId;
  /** True if the run replaces only credentials. */
  readonly renewal: boolean;
}

/** The scheduler publishes host events, RUN_STARTED and RUN_FINISHED. The run publishes step events. */
export type ProvisioningEvent = EventDetails & {
  /** The node after the event. It is added on the way to the event log, so other sinks never see it. */
  readonly node?: NodeSummary | 'DELETED' | undefined;
};

type EventDetails =
  | {
      readonly type: 'HOST_QUEUED';
      readonly identity: Identity;
      readonly cause: QueueCause;
      readonly address: string;
      readonly bootId: BootId;
      /** Set if the node was confirmed and has returned to provisioning mode without an operator's request. */
      readonly unexpectedReturn?: true | undefined;
      /** The operator who reprovisioned the node. Set until the first run after the request. */
      readonly requestedBy?: string | undefined;
    }
  | { readonly type: 'HOST_DROPPED'; readonly count: number; readonly examples: readonly Identity[] }
  | {
      readonly type: 'HOST_RELEASED';
      readonly identity: Identity;
      readonly cause: ReleaseCause;
      /** Human-readable explanation. */
      readonly message: string;
    }
  | {
      readonly type: 'RUN_STARTED';
      readonly identity: Identity;
      readonly runId: RunId;
      /** 0 if the run makes no call. */
      readonly fence: bigint;
      readonly bootId: BootId;
      readonly address: string;
      /** Consecutive failed runs of this node before this run. */
      readonly failuresInRow: number;
    }
  | {
      readonly type: 'STEP_COMPLETED';
      readonly identity: Identity;
      readonly runId: RunId;
      readonly step: StepName;
      readonly tries: number;
      readonly durationMs: number;
    }
  | ({
      readonly type: 'STEP_FAILED';
      readonly identity: Identity;
      readonly runId: RunId;
    } & FailedAttempt)
  | {
      readonly type: 'RUN_FINISHED';
      readonly identity: Identity;
      readonly runId: RunId;
      readonly outcome: OutcomeKind;
      /** Empty for outcomes other than FAILED and UPGRADE_FAILED. */
      readonly reason: FailureReason | UpgradeFailureReason | RefusalReason | '';
      /** Set for a deferral and a refusal. */
      readonly cause?: string | undefined;
      readonly message: string;
      readonly durationMs: number;
      readonly nextState: NextState;
      /** Time until the next state expires; undefined for QUEUED and RELEASED. */
      readonly nextStateMs: number | undefined;
      /** The last step started; undefined if none was. */
      readonly lastStep: StepName | undefined;
      /** True if the outcome is PROVISIONED but the node did not acknowledge Restart. */
      readonly unsettled: boolean;
      /** Hex SHA-256 of the configuration built for the node; empty if none was built. */
      readonly configurationDigest: string;
      /** Consecutive failed runs of this node, including this run. */
      readonly failuresInRow: number;
      /** When the first credential in the configuration expires, in Unix milliseconds; undefined if it has none. */
      readonly credentialExpiresAt?: number | undefined;
      /** The boot that answered the run, if it differs from the one in RUN_STARTED. */
      readonly bootId?: BootId | undefined;
      /** For UPGRADED: the version before the upgrade. */
      readonly upgradedFrom?: string | undefined;
      /** Set if the run configured the node but the restart was not acknowledged. */
      readonly incomplete?: IncompleteState | undefined;
      /** Set if a profile produced the configuration. */
      readonly profile?: string | undefined;
      readonly revision?: string | undefined;
      /** Those in the configuration. */
      readonly certificates?: readonly IssuedCertificate[] | undefined;
    }
  | {
      readonly type: 'NODE_CONFIRMED';
      readonly identity: Identity;
      readonly runId: RunId;
      /** Hex SHA-256. */
      readonly configurationDigest: string;
      /** True if the run is unknown to this provisioner, so the node's report could not be verified. */
      readonly onItsOwnWord: boolean;
      /** Time since the run ended; 0 if it is still in progress, undefined if unknown. */
      readonly afterMs: number | undefined;
      /** Set if it is known. The confirmation can precede RUN_FINISHED, which otherwise brings it to the record. */
      readonly sent?: SentConfiguration | undefined;
      /** Set only for a node that does not check in. */
      readonly serviceProblems?: readonly UnstoppedService[] | undefined;
    }
  | {
      readonly type: 'ADDRESS_CHANGED';
      readonly identity: Identity;
      readonly address: string;
      readonly previousAddress: string;
    }
  | { readonly type: 'NODE_CHANGED'; readonly identity: Identity }
  | {
      readonly type: 'NODE_RECONFIRMED';
      readonly identity: Identity;
      readonly runId: RunId;
      readonly address: string;
      readonly bootId: BootId;
      /** Set if the run replaces the record's confirmed one. */
      readonly configurationDigest?: string | undefined;
    }
  | {
      readonly type: 'CONFIRMATION_MISSED';
      readonly identity: Identity;
      readonly runId: RunId;
      /** The timeout that expired, measured from the end of the run. */
      readonly timeoutMs: number;
    }
  | {
      readonly type: 'ACTIVATION_FAILED';
      readonly identity: Identity;
      readonly runId: RunId;
      readonly cause?: ActivationCause | undefined;
      /** The node's summary line and hook output; untrusted. */
      readonly message: string;
      /** Consecutive activation failures, including this one. */
      readonly failuresInRow: number;
      /** Undefined if a newer run has already been started or requested. */
      readonly backoffMs: number | undefined;
    }
  | {
      readonly type: 'PROVISION_LOOP';
      readonly identity: Identity;
      readonly times: number;
      /** The time window in which `times` was counted. */
      readonly withinMs: number;
      /** How long the host backs off. */
      readonly backoffMs: number;
    }
  | {
      readonly type: 'NODE_CONFLICT';
      readonly identity: Identity;
      readonly address: string;
      readonly bootId: BootId;
      readonly newcomerAddress: string;
      /** Undefined if unknown. */
      readonly newcomerBootId: BootId | undefined;
    }
  | {
      readonly type: 'OPERATOR_COMMAND';
      readonly identity: Identity;
      readonly action: StopAction | 'PROVISION' | 'RELEASE' | 'CANCEL_UPDATE';
      /** Identifies the caller. */
      readonly by: string;
      /** The ID of the call to the node; undefined unless the action is a StopAction. */
      readonly runId?: RunId | undefined;
      readonly address: string;
      readonly bootId: BootId;
      /** True if the call was sent and its result is unknown. */
      readonly unsettled?: boolean;
      readonly force?: boolean;
    }
  | {
      readonly type: 'WEBHOOK_SKIPPED';
      readonly by: string;
      readonly webhook: string;
      readonly eventId: string;
    }
  | {
      readonly type: 'BINDING_CHANGED';
      readonly identity: Identity;
      readonly change: BindingChange;
      /** Fingerprints. Each is empty if there is none. */
      readonly nodeKey: string;
      readonly previousNodeKey: string;
      readonly enrolmentToken: string;
      /** Empty unless an operator made the change. */
      readonly by: string;
    }
  | (UpdateEvent<'UPDATE_STARTED'> & UpdateRequest)
  | (UpdateEvent<'UPDATE_FINISHED'> & {
      readonly state: 'SENT' | 'UNCHANGED' | 'FAILED';
      /** Empty unless the state is FAILED. */
      readonly reason: string;
      readonly cause?: string | undefined;
      readonly message: string;
      /** Empty unless the state is UNCHANGED and a profile replied. */
      readonly profile: string;
      readonly revision: string;
    })
  | (UpdateEvent<'UPDATE_CONFIRMED'> & {
      /** When the first of the new credentials expires, in Unix milliseconds. */
      readonly credentialExpiresAt: number | undefined;
      /** Empty if the helper replied. */
      readonly profile: string;
      readonly revision: string;
      /** All that the node now has. */
      readonly certificates?: readonly IssuedCertificate[] | undefined;
    })
  | (UpdateEvent<'UPDATE_FAILED'> & {
      readonly reason: string;
      readonly cause?: ActivationCause | undefined;
      readonly message: string;
    })
  | {
      readonly type: 'ROLLOUT_COMMAND';
      readonly action: 'START' | 'STOP' | 'RESUME' | 'CANCEL_MISSED';
      readonly by: string;
      readonly rollout: string;
      readonly operation: string;
      readonly nodes: number;
    }
  | { readonly type: 'STORE_EXPORTED'; readonly by: string }
  | { readonly type: 'ENROLMENT_OPENED'; readonly by: string }
  | {
      readonly type: 'OPERATOR_ADDED';
      readonly by: string;
      readonly holder: string;
      readonly role: string;
      readonly keyHash: string;
      readonly expiresAt: number;
    }
  | {
      readonly type: 'OPERATOR_REVOKED';
      readonly by: string;
      readonly holder: string;
      readonly keyHash: string;
    }
  | {
      readonly type: 'PROFILES_PUBLISHED';
      readonly by: string;
      readonly revision: string;
      readonly previousRevision: string;
      readonly commit: string;
      /** The ID of the change; undefined for PublishRevision. */
      readonly change?: string | undefined;
    }
  | {
      readonly type: 'CHANGE_UNDONE';
      /** For an automatic undo, the admin who had applied the change. */
      readonly by: string;
      /** The IDs of the change that was undone, and of its undo. */
      readonly change: string;
      readonly undo: string;
      /** The revision that is current again. */
      readonly revision: string;
      readonly automatic: boolean;
    }
  | { readonly type: 'HOOK_OUTPUT_REQUEST'; readonly identity: Identity; readonly by: string }
  | ({ readonly type: 'SECRET_SET' } & SecretChange)
  | ({ readonly type: 'SECRET_DELETED' } & SecretChange)
  | { readonly type: 'TOKEN_ISSUED'; readonly by: string; readonly fingerprint: string }
  | { readonly type: 'TOKEN_REVOKED'; readonly by: string; readonly fingerprint: string }
  | ({ readonly type: 'PROBLEM_STARTED'; readonly members: readonly string[] } & SiteProblem)
  | ({ readonly type: 'PROBLEM_ENDED'; readonly members: readonly string[] } & SiteProblem)
  | { readonly type: 'PAUSED'; readonly by: string; readonly message: string }
  | { readonly type: 'RESUMED'; readonly by: string; readonly message: string }
  | {
      readonly type: 'BREAKER_OPENED';
      /** Consecutive helper failures. `reason` and `message` describe the last one. */
      readonly failures: number;
      readonly reason: HelperFailureReason;
      readonly message: string;
    }
  /** `afterMs` is how long the breaker was open. */
  | { readonly type: 'BREAKER_CLOSED'; readonly afterMs: number };

export type EventOf<T extends ProvisioningEvent['type']> = Extract<ProvisioningEvent, { readonly type: T }>;

/** Receives events. `publish` never throws or blocks. */
export interface EventSink {
  publish(event: ProvisioningEvent): void;
}

interface SecretChange {
  readonly by: string;
  readonly name: string;
  /** The node whose own value has changed. It is not the event's identity, because the node may not exist yet. */
  readonly forNode: Identity | undefined;
}
