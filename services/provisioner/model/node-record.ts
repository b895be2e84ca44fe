// Defines the persistent record of a node, and the filter that selects records.

import type { ActivationCause } from '../../../shared/model/activation-failure.ts';
import type { DownloadProgress } from '../../../shared/model/agent-upgrade.ts';
import { findCause } from '../../../shared/model/causes.ts';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.ts';
import type {
  CredentialId,
  CredentialKind,
  Installation,
  UnstoppedService,
} from '../../../shared/model/installation.ts';
import type { ReleaseCause, StepName, StopAction, UpdateRequest } from './event.ts';
import type { IncompleteState } from './incomplete-run.ts';
import type { IssuedCertificate } from './issued-certificate.ts';
import type { NodeSource } from './node-event.ts';
import { type OutcomeKind, refusalReason } from './outcome.ts';

export const nodeStates = [
  'WAITING',
  'RUNNING',
  'AWAITING_CONFIRMATION',
  'CONFIRMED',
  'FAILED',
  'DEFERRED',
  'SHUT_DOWN',
  'REFUSED',
] as const;

export type NodeState = (typeof nodeStates)[number];

/** A run as a record keeps it. The properties from `outcome` to `configurationDigest` are set when it ends. */
export interface RecordedRun {
  readonly runId: RunId;
  /** Decimal. */
  readonly fence: string;
  readonly bootId: BootId;
  readonly startedAt: number;
  readonly outcome?: OutcomeKind | undefined;
  readonly endedAt?: number | undefined;
  readonly durationMs?: number | undefined;
  readonly reason?: string | undefined;
  readonly cause?: string | undefined;
  readonly message?: string | undefined;
  readonly lastStep?: StepName | undefined;
  readonly unsettled?: boolean | undefined;
  readonly incomplete?: IncompleteState | undefined;
  /** Hex SHA-256; empty if the run built no configuration. */
  readonly configurationDigest?: string | undefined;
  readonly confirmation?: 'CONFIRMED' | 'MISSED' | 'ACTIVATION_FAILED' | undefined;
  readonly confirmationAt?: number | undefined;
  readonly activationCause?: ActivationCause | undefined;
  readonly activationMessage?: string | undefined;
}

export type UpdateState = 'PENDING' | 'SENT' | 'CONFIRMED' | 'UNCHANGED' | 'FAILED';

/** An update or a renewal of a configured node. */
export interface RecordedUpdate extends UpdateRequest {
  readonly runId: RunId;
  readonly state: UpdateState;
  readonly since: number;
  /** Older releases did not store it. */
  readonly requestedAt?: number | undefined;
  /** The node's last report of the download that the update has waited for. It has no `progress` once that has ended. */
  readonly download?: { readonly at: number; readonly progress?: DownloadProgress | undefined } | undefined;
  /** When the node first reported the update with a new agent that had yet to stay up. */
  readonly unprovenSince?: number | undefined;
  /** Empty unless the state is FAILED. */
  readonly reason: string;
  readonly failureCause?: string | undefined;
  readonly message: string;
}

/** A node's return to its previous agent. `runId` is that of its configuration. */
export interface AgentFallback extends Pick<RecordedUpdate, 'runId' | 'since' | 'message'> {
  /** The version that the node then reported. */
  readonly version: string;
}

/** What a node had installed at its last check-in. */
export interface RecordedInstallation extends Installation {
  /** The last run that the node had activated. */
  readonly runId: RunId;
  /**
   * The origin of `credentials`: the node's files, the stored delivery of the run, or neither. An estimate can list
   * credentials that the node lacks, and gives them all the same dates or none.
   */
  readonly source: 'FILES' | 'DELIVERY' | 'ESTIMATE';
  /** The credentials that were due at the check-in although the site had just issued their successors. */
  readonly superseded?: readonly CredentialId[] | undefined;
  /** The agent's digest of the installation. */
  readonly digest?: string | undefined;
  /**
   * Starts with the event log's mark; see `logMarkOf`. The rest identifies the check-in's content, so that a repeat costs no
   * read, and is absent if the next one must be read.
   */
  readonly reportKey?: string | undefined;
  /** True while the provisioner has yet to fetch the node's changed facts or installation. */
  readonly awaitsInspection?: true | undefined;
  /** True if the store has lost this configuration. Read it through `hasUnknownContent`. */
  readonly isUnknown?: true | undefined;
}

/** When a node last checked in, and which site CAs it then trusted. */
export interface RecordedCheckIn extends Pick<CheckIn, 'trustedCas' | 'caStatement'> {
  readonly at: number;
  /** The time until its next check-in. Undefined if discovery did not send it. */
  readonly intervalMs?: number | undefined;
}

/** Check-ins that come sooner than this after the recorded one cause no write. */
export const checkInResolutionMs = 30_000;

export const nodeConditions = ['CURRENT', 'OUTDATED', 'MODIFIED', 'UNKNOWN'] as const;

/** Identifies everything from which an assessment was computed. */
export interface AssessedInputs {
  readonly digest: string;
  /** The profile that matched. */
  readonly profile?: string;
  /** The lookups in `rows` that its templates made. */
  readonly lookups?: readonly string[];
}

/** How an installation compares with what the site would deliver. */
export interface Assessment {
  readonly condition: (typeof nodeConditions)[number];
  /** Set if that is why the condition is unknown. */
  readonly isProfileLost?: true;
  readonly message: string;
  /** For UNKNOWN: the reason in the node's plan. */
  readonly reason?: string | undefined;
  /** True if an update would fail, be refused or be deferred. */
  readonly isBlocked?: true | undefined;
  /** Set if the node's profile defers it. `message` is then the profile's reason. */
  readonly isFrozen?: true | undefined;
  /** Set if the node's agent is too old for any configuration but its own upgrade. */
  readonly hasOldAgent?: true | undefined;
  /** The node's failed update, if the site would now deliver other content. */
  readonly supersedes?: RunId | undefined;
  /** If undefined, every change of the site causes another evaluation. */
  readonly inputs?: AssessedInputs | undefined;
}

/** Returns true if an update without `force` would send nothing. */
export function isUpToDate(assessment: Assessment | undefined): boolean {
  return assessment?.condition === 'CURRENT' || assessment?.condition === 'MODIFIED';
}

/** An update that a rollout could not deliver, because the node was absent. */
export interface MissedUpdate {
  readonly rollout: string;
  /** When the rollout started. */
  readonly at: number;
  readonly force: boolean;
  /** The planned content, and the revision that was in use when the node returned. An undo of that revision delivers it. */
  readonly fingerprint?: string | undefined;
  readonly revisionInUse?: string | undefined;
}

/** The last failed renewal that included a credential. */
export interface RenewalFailure
  extends Pick<RecordedUpdate, 'runId' | 'since' | 'reason' | 'failureCause' | 'message'> {
  readonly kind: CredentialKind;
  readonly name?: string | undefined;
  /** How often the credential has failed alone. At 0, another credential may have been the cause. */
  readonly attempts: number;
  /** How often it has failed in a group since it last failed alone. Older releases did not store it. */
  readonly groupAttempts?: number | undefined;
  /** True if the node or a CA rotation asked for the renewal before the credential was due. */
  readonly wasRequested?: boolean | undefined;
}

/** A credential whose renewal could change its names, and so waits while enrolment is closed. */
export interface WaitingRenewal {
  readonly id: CredentialId;
  readonly since: number;
  /** When the credential is overdue. */
  readonly until: number;
}

/** An upgrade that a run's reply requested while `features.upgrades` was off. */
export interface IgnoredUpgrade {
  /** Empty if the requested version was invalid. */
  readonly version: string;
  readonly runId: RunId;
}

export interface OperatorCall {
  readonly action: StopAction;
  readonly by: string;
  readonly runId: RunId;
  readonly address: string;
  readonly bootId: BootId;
  readonly force?: true;
}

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
  /** A more exact code. It applies only if it refines `reason`; see `findCause`. */
  readonly cause?: string | undefined;
  readonly message: string;
  /** The latest run. */
  readonly run?: RecordedRun | undefined;
  /** The last finished run. Kept only while `run` has no outcome. */
  readonly previousRun?: RecordedRun | undefined;
  /** The last run before `run` that may have configured the node. Kept until a confirmation. */
  readonly unconfirmedRun?: RecordedRun | undefined;
  /** The last confirmation. `bootId` is the boot that its run configured, if that is known. */
  readonly confirmed?:
    | {
        readonly at: number;
        readonly runId: RunId;
        readonly bootId?: BootId | undefined;
        readonly configurationDigest?: string | undefined;
        /** Set only for a node that does not check in. Read it through `serviceProblemsOf`. */
        readonly serviceProblems?: readonly UnstoppedService[] | undefined;
        /** Set while a static target has yet to answer after a restore. Read it through `isUncheckedTarget`. */
        readonly isUnchecked?: true | undefined;
        /** Why the last call to such a target failed. */
        readonly checkFailure?: string | undefined;
        /** The event log's ID when the target last answered. */
        readonly checkedUnder?: string | undefined;
      }
    | undefined;
  /** The last boot that was seen to run the confirmed configuration. */
  readonly configuredBoot?: BootId | undefined;
  /** True from a confirmation until the node returns to provisioning mode. */
  readonly expectConfigured: boolean;
  /** True if an operator has asked the node to return to provisioning mode since its last confirmation. */
  readonly returnRequested?: boolean | undefined;
  /** The operator who reprovisioned the node. Cleared when the next run starts. */
  readonly reprovisionedBy?: string | undefined;
  /** An operator's call that has no event yet. The node can be sighted, or the process can crash, before the reply. */
  readonly callInFlight?: OperatorCall | undefined;
  /** The boot that an operator has restarted, while the provisioner polls for the next one. */
  readonly restarted?: Pick<OperatorCall, 'address' | 'bootId'> | undefined;
  readonly unexpectedReturnAt?: number | undefined;
  /** Consecutive runs that failed or whose activation failed. */
  readonly failures: number;
  /** The activation failures since the last confirmation, and the run that was rolled back last. */
  readonly rollbacks?: { readonly count: number; readonly runId: RunId } | undefined;
  /** The run that last provisioned the node. Cleared when the node returns to provisioning mode. */
  readonly provisioned?: { readonly runId: RunId; readonly bootId: BootId } | undefined;
  /** The recent returns to provisioning mode, actual or prevented, each with the run that it followed. */
  readonly returns?: readonly { readonly runId: RunId; readonly at: number }[] | undefined;
  /** The recent upgrades, oldest first. `from` is removed when the upgrade no longer counts towards a loop. */
  readonly upgrades?:
    | readonly { readonly bootId: BootId; readonly at: number; readonly from?: string | undefined }[]
    | undefined;
  /** From the latest reply of a profile or the helper. */
  readonly ignoredUpgrade?: IgnoredUpgrade | undefined;
  /** The end of the backoff or deferral. */
  readonly nextRetryAt?: number | undefined;
  /** The address that identifies the boot. People and other tools need `latestAddressOf`. */
  readonly address: string;
  /** Set if the boot has since called home from another address. */
  readonly latestAddress?: string | undefined;
  readonly bootId: BootId | '';
  /** Hex SHA-256 of the certificate of `bootId`. */
  readonly certificateSha256: string;
  readonly source?: NodeSource | undefined;
  readonly discovery?: string | undefined;
  readonly version: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly credentialExpiresAt?: number | undefined;
  /** The profile that produced the node's configuration, and the revision of the profiles at that time. */
  readonly profile?: string | undefined;
  readonly revision?: string | undefined;
  /** The node's revision before `revision`. It is the one that has worked if the node's new agent falls back. */
  readonly previousRevision?: string | undefined;
  /** The certificates of that configuration. */
  readonly certificates?: readonly IssuedCertificate[] | undefined;
  /** Set while subscribers lack a change of the node's summary. `previousAddress` is set if its address has changed. */
  readonly unannounced?: { readonly previousAddress?: string | undefined } | undefined;
  /** The last update that an operator requested, and the last renewal, since the node was provisioned. */
  readonly update?: RecordedUpdate | undefined;
  readonly renewal?: RecordedUpdate | undefined;
  /** The failed update that was unresolved when `update` started. Read it through `lastFailedUpdate`. */
  readonly earlierFailure?: RecordedUpdate | undefined;
  /** The last missed update that its rollout has given up, although the node returned. */
  readonly missedUpdate?: MissedUpdate | undefined;
  /** When the node last became current or only modified. That ends the updates which it had missed. */
  readonly becameCurrentAt?: number | undefined;
  /** The last forced update or reprovisioning. It acknowledges the earlier problems of the node's services. */
  readonly forcedBy?: RunId | undefined;
  /** The last update or renewal that the node has activated since it was provisioned. */
  readonly updatedBy?: RunId | undefined;
  /** The ID of the configuration that the site delivered last. Unlike the node's, it never goes back in time. */
  readonly lastDelivered?: RunId | undefined;
  readonly installation?: RecordedInstallation | undefined;
  /** Ignores the credentials' faults, which change with time. Read it through `conditionOf`. */
  readonly assessment?: Assessment | undefined;
  readonly renewalFailures?: readonly RenewalFailure[] | undefined;
  /** Each is kept until its credential changes. Read them through `currentWait`. */
  readonly waitingRenewals?: readonly WaitingRenewal[] | undefined;
  /** When the rollback of an update or renewal failed. It outlasts later attempts, until the node activates one. */
  readonly rollbackFailedAt?: number | undefined;
  /** The last fallback since the node was provisioned. Read it through `currentFallback`. */
  readonly agentFallback?: AgentFallback | undefined;
  readonly checkIn?: RecordedCheckIn | undefined;
  readonly admittedAt?: number | undefined;
  /** Updated when the host is queued or released, not at every sighting. */
  readonly lastSightedAt?: number | undefined;
  /** Set while the scheduler has released the host. */
  readonly released?: { readonly cause: ReleaseCause; readonly at: number } | undefined;
  /** Set if a provisioning loop was detected since the last run started. */
  readonly loop?: { readonly times: number; readonly withinMs: number } | undefined;
  /** Set while the name is retired. The state is then SHUT_DOWN, which every release knows. */
  readonly retiredAt?: number | undefined;
  readonly retiredBy?: string | undefined;
  /** From the last ephemeral token that claimed the name. It applies only while the name has no binding. */
  readonly ephemeralMs?: number | undefined;
  /** The silence of an ephemeral node so far. It is void once the event log has another ID. */
  readonly silence?: { readonly ms: number; readonly logId: string } | undefined;
  /** The last identity conflict. */
  readonly conflict?:
    | { readonly at: number; readonly address: string; readonly newcomerAddress: string }
    | undefined;
}

/** Returns undefined if the node has no record, or another member of the cluster owns it. */
export type RecordOf = (identity: Identity) => NodeRecord | undefined;

/** Returns the run whose configuration the node has: its last update or renewal, or the run that provisioned it. */
export function installedRun({ updatedBy, confirmed }: NodeRecord): RunId | undefined {
  return updatedBy ?? confirmed?.runId;
}

/** Returns a run of the configuration that the site delivered last. The records of older releases only moved forwards. */
export function lastDeliveredRun(record: NodeRecord): RunId | undefined {
  // A record without a run was built from a report, which may be that of an old snapshot.
  return record.lastDelivered ?? (record.run && installedRun(record));
}

/** Returns the address from which the node last reported. */
export function latestAddressOf({ address, latestAddress }: NodeRecord): string {
  return latestAddress ?? address;
}

/** Returns true if the update or renewal has no result yet. */
export function isOpen(update: RecordedUpdate | undefined): update is RecordedUpdate {
  return update?.state === 'PENDING' || update?.state === 'SENT';
}

/** Returns true if a renewal that failed for this reason would have failed for any of the node's credentials. */
export function concernsWholeNode(reason: string | undefined): boolean {
  return findCause(reason)?.renewal === 'WHOLE_NODE';
}

/** Returns true if the node could not activate a renewal. Its agent then requests none for a while. */
export function failedOnNode(failure: RenewalFailure | undefined): boolean {
  return findCause(failure?.reason)?.renewal === 'ON_NODE';
}

/** A refusal is the site's own decision, unless it leaves a node that once worked without a configuration. */
export function isRefusedNewcomer({ reason, confirmed }: NodeRecord): boolean {
  return reason === refusalReason && confirmed === undefined;
}

/** Returns the record's last run that has an outcome. */
export function lastFinishedRun({ run, previousRun }: NodeRecord): RecordedRun | undefined {
  return run?.outcome === undefined ? previousRun : run;
}

/** Returns the run if the record still has it. */
export function findRun(record: NodeRecord | undefined, runId: RunId): RecordedRun | undefined {
  return [record?.run, record?.previousRun, record?.unconfirmedRun].find((run) => run?.runId === runId);
}

/** Returns true if the run may have delivered a configuration, and was neither confirmed nor rolled back. */
export function awaitsResult({ outcome, configurationDigest, confirmation }: RecordedRun): boolean {
  return (outcome === undefined || Boolean(configurationDigest)) && (confirmation ?? 'MISSED') === 'MISSED';
}

/** A record must match every property that is present. An empty list matches nothing. */
export interface NodeFilter {
  readonly states?: readonly NodeState[] | undefined;
  readonly reasons?: readonly string[] | undefined;
  /** A glob for the whole identity: `*` matches any text, `?` one character, and `[0-9a]` one of a set. */
  readonly match?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly identities?: readonly string[] | undefined;
  /** The credentials expire at or before this time, and the node is not retired. */
  readonly expiresBy?: number | undefined;
}
