// Defines the settings, dependencies and state that a run's steps share, and helpers for reporting failures.

import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { Credential, CredentialId, CredentialList } from '../../../../shared/model/installation.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { TokenVerifier } from '../../../../shared/trust/token-verifier.ts';
import type { CertificateGuard } from '../../content/certificates/certificate-guard.ts';
import type { Issuer } from '../../content/certificates/issuer.ts';
import type { DenyList } from '../../content/csr/deny-list.ts';
import type { SigningSource } from '../../content/tokens/signing.ts';
import type { IssuedCertificates } from '../../model/certificate-request.ts';
import type { Deliveries, Delivery } from '../../model/delivery.ts';
import type { DeliveryMatch } from '../../model/delivery-match.ts';
import type { FailedAttempt, StepName } from '../../model/event.ts';
import { type Helper, type HelperInput, type HelperReply, supportOf } from '../../model/helper.ts';
import type { IncompleteState } from '../../model/incomplete-run.ts';
import type { Inventory } from '../../model/inventory.ts';
import type { VerifiedJoin } from '../../model/join.ts';
import type {
  CertificateKeys,
  NodeAgent,
  NodeCsr,
  NodeDescription,
  NodeKey,
} from '../../model/node-agent.ts';
import type { Outcome } from '../../model/outcome.ts';
import type { RunBindings } from '../../model/run-bindings.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { VerifiedTpm } from '../../model/tpm.ts';
import type { Span } from '../../model/trace.ts';
import type { Confirmations } from '../confirmations.ts';
import type { RunCancellation } from './cancellation.ts';
import type { IssuedCredentials } from './configuration.ts';
import type { HelperBreaker } from './helper-breaker.ts';
import type { Progress } from './progress.ts';
import type { Fetched, FetchedToken, RunTask } from './run.ts';
import type { Session } from './session.ts';

export interface RunSettings {
  readonly identifyTimeoutMs: number;
  /** Timeout for one attempt of a call, except Identify and UpdateRelease. */
  readonly rpcTimeoutMs: number;
  /** Timeout for the whole run, excluding waits for a helper slot or signing credentials. */
  readonly runTimeoutMs: number;
  readonly restartSplayMs: number;
  readonly keepOriginals?: boolean;
  /** Undefined or 0 if an update needs no new connection. */
  readonly reconnectTimeoutMs?: number;
  readonly upgrades: UpgradeSettings;
  readonly features: RunFeatures;
}

/** Settings that apply if features.upgrades is on. */
export interface UpgradeSettings {
  /** The release repository; undefined if not configured. */
  readonly repository: string | undefined;
  /** If true, a node is configured even if its upgrade is refused or fails. */
  readonly optional: boolean;
  /** Timeout for one attempt of UpdateRelease. */
  readonly timeoutMs: number;
}

/** The features that gate steps. ed25519 needs jwt. */
export interface RunFeatures {
  readonly jwt: boolean;
  readonly ed25519: boolean;
  readonly pki: boolean;
  readonly upgrades: boolean;
}

/** Validates nodes and signs their credentials. An optional member is set if its feature is on. */
export interface Enrolment {
  /** Verifies provisioning tokens. */
  readonly tokens?: Pick<TokenVerifier, 'verify'>;
  readonly denyList: DenyList;
  /** Patterns for the names that a CSR may request besides its identity. Undefined allows any name. */
  readonly allowedNames?: readonly string[] | undefined;
  /** Undefined without TLS, because roles then do not apply. */
  readonly certificateGuard?: CertificateGuard | undefined;
  readonly signing?: SigningSource;
  /** Signs the certificates that a reply requests with `issue_certificate`. */
  readonly issuer?: Issuer | undefined;
  /** Server token lifetime, unless the helper sets an expiry. */
  readonly serverJwtValidityMs: number;
}

/** Receives each reply of a profile or the helper, before the run acts on it. */
export interface ReplyObserver {
  observe(run: RunContext, reply: HelperReply): void;
}

/** The services that a run uses. */
export interface RunDependencies extends Pick<Runtime, 'clock' | 'log' | 'random' | 'events'> {
  readonly settings: RunSettings;
  readonly helper: Helper;
  readonly breaker: HelperBreaker;
  readonly enrolment: Enrolment;
  /** Returns the site's current provisioning secrets, newest first; empty if it has none. */
  readonly tokens: () => readonly Secret[];
  /** Returns 32 random bytes. */
  readonly newNonce: () => Uint8Array;
  /** Returns the current interval between sightings of a live node, which discovery can change. */
  readonly intervalMs: () => number;
  readonly confirmations: Pick<Confirmations, 'expect' | 'runEnded'>;
  readonly deliveries?: Deliveries;
  readonly ignoredUpgrades?: ReplyObserver | undefined;
  /** Returns a run of the configuration that the site last delivered to a node, from its record. */
  readonly lastDeliveredTo?: (identity: Identity) => RunId | undefined;
  readonly bindings?: RunBindings;
  /** In a cluster, returns false if this member's lease may have expired. */
  readonly hasLease?: () => boolean;
}

export interface RunContext extends RunDependencies {
  readonly task: RunTask;
  readonly agent: NodeAgent;
  readonly session: Session;
  readonly cancellation: RunCancellation;
  /** Updated for status queries. */
  readonly progress: Progress;
  /** Set if the run changes a configured node in place. */
  readonly update?: UpdateState;
  /** Node data cached for the next run of the same boot. */
  fetched: Fetched | undefined;
  /** The current step's span, if tracing is on. */
  span?: Span | undefined;
  /** From Identify. */
  node?: NodeDescription;
  /** From GetJwt. Like `key` and `inventory`, it may be cached from an earlier run of the same boot. */
  token?: FetchedToken;
  /** From GenerateEd25519Key. */
  key?: NodeKey;
  /** From GetInventory. */
  inventory?: Inventory;
  /** From GenerateCsr. */
  csr?: NodeCsr;
  /** From the helper. For a renewal, it is reduced to the credentials. */
  reply?: HelperReply;
  /** Set when the delivery is stored. */
  credentialList?: CredentialList;
  /** Issued once per pass through the steps. */
  credentials?: IssuedCredentials | undefined;
  /** From the node's binding. */
  tpm?: VerifiedTpm | undefined;
  join?: VerifiedJoin | undefined;
  /** From PrepareCertificates. */
  certificateKeys?: CertificateKeys;
  /** Issued once per pass through the steps. */
  certificates?: IssuedCertificates | undefined;
  /** Hex digest of the Configure payload. */
  configurationDigest?: string;
  /** Set if Configure took effect or may have. */
  configured?: IncompleteState;
}

/** The state of an update or a renewal that the shared steps read. */
export interface UpdateState {
  readonly kind: 'update' | 'renewal';
  /** Every attempt of an update has the same ID. */
  readonly runId: RunId;
  /** How the node's installation relates to its stored deliveries. */
  match?: DeliveryMatch;
  /** The credentials that the run replaces, and those that it leaves on the node. */
  selection?: { readonly ids: readonly CredentialId[]; readonly staying: readonly Credential[] };
  /** The configuration that the run sends. */
  delivery?: Delivery;
}

/** Ends a run without a change to the node. Only updates and renewals have verdicts. */
export interface VerdictResult<Verdict> {
  readonly kind: 'VERDICT';
  readonly outcome: Verdict;
}

/** How a step ended. */
export type StepResult =
  /** Nothing to do. */
  | { readonly kind: 'SKIPPED' }
  /** The step succeeded. If `outcome` is set, the run ends. */
  | { readonly kind: 'COMPLETED'; readonly tries: number; readonly outcome?: Outcome }
  /** The step did not succeed, and the run ends. */
  | { readonly kind: 'ENDED'; readonly outcome: Outcome }
  /** The cached node data is invalid. `outcome` applies if the run has already started over. */
  | { readonly kind: 'START_OVER'; readonly outcome: Outcome };

/** Returns undefined if the run goes on after the step. */
export function outcomeOf(result: StepResult): Outcome | undefined {
  return result.kind === 'SKIPPED' ? undefined : result.outcome;
}

/**
 * Returns a value that an earlier step must have set.
 *
 * @throws Error if it is unset, which means that the steps are in the wrong order
 */
export function required<T>(value: T | undefined, name: string): T {
  if (value === undefined) throw new Error(`${name} is not known yet`);
  return value;
}

/** Returns the helper's input for the run's node. */
export function inputOf({
  task,
  node,
  csr,
  key,
  inventory,
  token,
  tpm,
  join,
  bindings,
}: RunContext): HelperInput {
  return {
    identity: task.node.identity,
    csr,
    key,
    inventory: required(inventory, 'the inventory'),
    claimsJson: token?.claimsJson,
    ...(bindings !== undefined && bindings.mode !== 'off' && { nodeKey: node?.nodeKey ?? null }),
    ...(bindings?.tpms && { tpm: tpm ?? null }),
    ...(join && { join }),
    previous: task.previous,
    ...supportOf(required(node, 'the node')),
  };
}

/** Caches node data for later runs of the same boot. */
export function cacheFetched(run: RunContext, fetched: Omit<Fetched, 'bootId' | 'certificateSha256'>): void {
  const { bootId } = required(run.node, 'the node');
  const { certificateSha256 } = run.task.node;
  run.fetched = { ...run.fetched, ...fetched, bootId, certificateSha256 };
}

/** Reports one failed attempt of a step. */
export function reportFailedAttempt(
  run: Pick<RunContext, 'events' | 'task' | 'session' | 'progress'>,
  attempt: FailedAttempt,
): void {
  const { runId } = run.session;
  run.progress.failed(attempt);
  run.events.publish({ type: 'STEP_FAILED', identity: run.task.node.identity, runId, ...attempt });
}

/** Reports a step failure that is not an RPC failure, and ends the run. */
export function failStep(
  run: RunContext,
  step: StepName,
  outcome: Extract<Outcome, { kind: 'FAILED' | 'UPGRADE_FAILED' }>,
  durationMs: number,
): StepResult {
  const { reason, message } = outcome;
  reportFailedAttempt(run, { step, attempt: 1, code: '', reason, message, willRetry: false, durationMs });
  return { kind: 'ENDED', outcome };
}
