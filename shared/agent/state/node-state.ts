// Defines a node's persistent state and its transitions, as pure functions. The store writes each state as a
// whole, so every transition is atomic.

import type { ActivationFailure } from '../../model/activation-failure.ts';
import type { Identity, RunId } from '../../model/identity.ts';
import type { Credential, NamedCertificate } from '../../model/installation.ts';
import type { NamedSecret } from '../../model/node-files.ts';
import type { DirectoryPlan } from './files.ts';
import type { ManagedSettings } from './managed-settings.ts';

/** The stage that a run has reached on the node. A run without a record is at stage NONE. */
export type RecordedStage =
  'KEYED' | 'CONFIGURED' | 'RESTARTING' | 'UPGRADING' | 'UPGRADED' | 'STOPPING' | 'CONFIRMED' | 'FAILED';

export interface RunRecord {
  readonly runId: RunId;
  readonly stage: RecordedStage;
  /** Hex digest of the configuration that the run committed. Empty if it committed none. */
  readonly configurationDigest: string;
  /** Unix milliseconds. */
  readonly updatedAt: number;
}

/** The persisted form of the site lock's holder. */
export interface StoredLockHolder {
  readonly site: string;
  readonly fence: bigint;
  readonly runId: RunId;
  /** The time of its last call when the state was written, in Unix milliseconds. */
  readonly lastCallAt: number;
}

/** A file of a configuration. The path is absolute, or relative to the node's directory. */
export interface ManifestFile {
  readonly path: string;
  /** Hex SHA-256 of the content. */
  readonly sha256: string;
  /** Permission bits. An undefined mode, owner or group is decided at installation. */
  readonly mode: number | undefined;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
}

export interface CommittedConfiguration {
  /** Hex digest of the Configure call. */
  readonly digest: string;
  readonly runId: RunId;
  /**
   * - COMMITTED: the files are staged, and the next start installs them.
   * - INSTALLED: the files are in place.
   * - WITHDRAWN: the next start removes the files.
   */
  readonly status: 'COMMITTED' | 'INSTALLED' | 'WITHDRAWN';
  /** The name of the staging folder. Empty once the configuration is installed or withdrawn. */
  readonly staging: string;
  readonly files: readonly ManifestFile[];
  /** Undefined if the configuration declares none. */
  readonly directories?: readonly DirectoryPlan[] | undefined;
  /** The paths of earlier configurations, which may remain on disk until the next start. */
  readonly replaces: readonly string[];
  /** Set if the settings would keep the node in provisioning mode. */
  readonly enablesProvisioning?: true | undefined;
  /** Set if the activation keeps the originals of the files that it replaces. */
  readonly keepOriginals?: true | undefined;
  /** Set if an attribute that Slipway has set, and that this configuration omits, returns to its earlier value. */
  readonly resetAttributes?: true | undefined;
  /** The symbolic links in the requested paths. Undefined if the stored manifest lacks the key. */
  readonly links?: readonly string[] | undefined;
  /** The agent's settings that await activation. From then on, the platform keeps them. */
  readonly managed?: ManagedSettings | undefined;
  /** The files that hold a secret. */
  readonly secretPaths?: readonly string[] | undefined;
  /** A helper's files that others cannot read, and that may therefore hold a secret. */
  readonly privatePaths?: readonly string[] | undefined;
  /** Null if no credential expires. Undefined if the stored manifest lacks the key. */
  readonly credentials?: CredentialTimes | null | undefined;
  /** The last update or renewal that was activated. `runId` and `digest` stay those of the provisioning run. */
  readonly updateRunId?: RunId | undefined;
  /** Set from the first update or renewal on. See {@link configurationIdOf}. */
  readonly configurationId?: RunId | undefined;
  /** Undefined if the stored manifest or the Configure call did not list them. */
  readonly credentialFiles?: readonly CredentialFile[] | undefined;
}

/** A token or a certificate among a configuration's files. */
export interface CredentialFile extends Pick<Credential, 'kind' | 'terms' | 'issuedAt'> {
  readonly path: string;
  readonly named?: NamedCertificate | undefined;
}

/** The times of the credential that expires first, in Unix milliseconds. */
export interface CredentialTimes {
  readonly issuedAt: number;
  readonly renewAt: number;
  readonly expiresAt: number;
}

/** A staged change to the installed configuration. The files of a renewal are only those that it replaces. */
export interface PendingUpdate extends CommittedConfiguration {
  readonly kind: 'update' | 'renewal';
  /** The paths of the node's own new keys, which are staged after the files. */
  readonly keys: readonly string[];
  /** How long the node has to connect to its site after the hooks. Undefined if it need not. */
  readonly reconnectTimeoutMs?: number | undefined;
}

export interface NodeState {
  readonly identity: Identity;
  /** The number of configurations ever committed. A repeat of the committed one does not count. */
  readonly configurations: number;
  readonly configuration: CommittedConfiguration | undefined;
  /** Set only beside an installed configuration. */
  readonly pending?: PendingUpdate | undefined;
  /** The version that the last upgrade installed. Undefined if the node has never been upgraded. */
  readonly release: string | undefined;
  /** True between a completed upgrade and the next start. */
  readonly upgraded: boolean;
  /** Kept until the node is configured. */
  readonly lockHolder: StoredLockHolder | undefined;
  /** The last holders from other sites, most recent first. Kept until the node is configured. */
  readonly formerLockHolders: readonly StoredLockHolder[];
  /** The most recent runs, in order of their last update. */
  readonly runs: readonly RunRecord[];
  /** Kept until the next configuration is committed. */
  readonly activationFailure?: ActivationFailure | undefined;
  /** Undefined if the node has no secrets. */
  readonly knownSecrets?: KnownSecrets | undefined;
}

/** The values that the agent masks in its hooks' output. known-secrets.ts has the rules. */
export interface KnownSecrets {
  /** Newest first. */
  readonly values: readonly NamedSecret[];
  /** False if a file may hold a secret whose value is not among them. */
  readonly isComplete: boolean;
  /** The run of the last configuration, with the names of its secrets if it listed their values. */
  readonly latest?: { readonly runId: RunId; readonly names?: readonly string[] | undefined } | undefined;
}

const maxRunRecords = 16;

/** Returns the state of a node that has no manifest yet. */
export function initialState(identity: Identity): NodeState {
  return {
    identity,
    configurations: 0,
    configuration: undefined,
    release: undefined,
    upgraded: false,
    lockHolder: undefined,
    formerLockHolders: [],
    runs: [],
  };
}

/** Returns the run's record, or undefined if there is none. */
export function findRun(state: NodeState, runId: string): RunRecord | undefined {
  return state.runs.find((run) => run.runId === runId);
}

/** Sets a run's stage and keeps its digest. */
export function withStage(state: NodeState, runId: RunId, stage: RecordedStage, now: number): NodeState {
  return withRun(state, {
    runId,
    stage,
    configurationDigest: findRun(state, runId)?.configurationDigest ?? '',
    updatedAt: now,
  });
}

/** Returns true if a configuration with this digest is committed and not yet installed. */
export function isAlreadyCommitted(state: NodeState, digest: string): boolean {
  return state.configuration?.status === 'COMMITTED' && state.configuration.digest === digest;
}

/** Records that a run committed a staged configuration. */
export function commitConfiguration(
  state: NodeState,
  runId: RunId,
  staged: Pick<
    CommittedConfiguration,
    | 'digest'
    | 'staging'
    | 'files'
    | 'directories'
    | 'enablesProvisioning'
    | 'credentials'
    | 'credentialFiles'
    | 'keepOriginals'
    | 'resetAttributes'
    | 'links'
  >,
  now: number,
): NodeState {
  return withRun(
    {
      ...state,
      configurations: state.configurations + 1,
      activationFailure: undefined,
      configuration: { ...staged, runId, status: 'COMMITTED', replaces: pathsOf(state.configuration) },
    },
    { runId, stage: 'CONFIGURED', configurationDigest: staged.digest, updatedAt: now },
  );
}

/** Reassigns the committed configuration to a run that sent the same content. */
export function adoptConfiguration(state: NodeState, runId: RunId, now: number): NodeState {
  const { configuration } = state;
  if (configuration === undefined) return state;
  return withRun(
    { ...state, configuration: { ...configuration, runId } },
    { runId, stage: 'CONFIGURED', configurationDigest: configuration.digest, updatedAt: now },
  );
}

/** Marks the configuration for removal at the next start, and drops its pending update. */
export function withdrawConfiguration(state: NodeState): NodeState {
  const { configuration, pending } = state;
  if (configuration === undefined) return state;
  const run = pending?.status === 'COMMITTED' ? findRun(state, pending.runId) : undefined;
  const next = run === undefined ? state : withRun(state, { ...run, stage: 'FAILED' });
  return {
    ...next,
    pending: undefined,
    configuration: { ...configuration, status: 'WITHDRAWN', staging: '' },
  };
}

/** Fails the run, and drops the update that it sent, or else its configuration. */
export function failActivation(state: NodeState, failure: ActivationFailure, now: number): NodeState {
  return {
    ...withStage(state, failure.runId, 'FAILED', now),
    ...(state.pending === undefined ? { configuration: undefined } : { pending: undefined }),
    activationFailure: failure,
  };
}

/**
 * Prepares for a key change that makes `paths` obsolete. Withdraws a committed configuration, or drops those
 * paths from an installed one.
 *
 * @returns the same object if nothing changes
 */
export function invalidateConfiguration(state: NodeState, paths: readonly string[]): NodeState {
  const { configuration } = state;
  if (configuration?.status === 'COMMITTED') return withdrawConfiguration(state);
  if (configuration?.status !== 'INSTALLED') return state;
  const files = configuration.files.filter(({ path }) => !paths.includes(path));
  if (files.length === configuration.files.length) return state;
  return { ...state, configuration: { ...configuration, files } };
}

/** @param formerLockHolders the last holders from other sites */
export function withLockHolder(
  state: NodeState,
  lockHolder: StoredLockHolder,
  formerLockHolders: readonly StoredLockHolder[],
): NodeState {
  return { ...state, lockHolder, formerLockHolders };
}

/** Returns the run that delivered the files. A stored manifest without that ID does not show whether its last run was a renewal. */
export function configurationIdOf({ configurationId, updateRunId, runId }: CommittedConfiguration): RunId {
  return configurationId ?? updateRunId ?? runId;
}

/** Returns the paths that a configuration may have left on disk. */
export function pathsOf(configuration: CommittedConfiguration | undefined): string[] {
  if (configuration === undefined) return [];
  return [...new Set([...configuration.replaces, ...configuration.files.map(({ path }) => path)])];
}

/** Adds or replaces a run's record, and evicts the oldest record if there are too many. */
export function withRun(state: NodeState, record: RunRecord): NodeState {
  const others = state.runs.filter((run) => run.runId !== record.runId);
  return { ...state, runs: [...others, record].slice(-maxRunRecords) };
}
