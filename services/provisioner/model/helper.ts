// Defines the helper's input, reply and interface.

import type { Architecture, ManagedSettings } from '../../../shared/agent/state/managed-settings.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { NamedSecret, NodeDirectory, NodeFile, SecretUse } from '../../../shared/model/node-files.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import type { ServerPermissions } from '../../../shared/trust/server-token.ts';
import { isOldAgent } from './agent-support.ts';
import type { CertificateRequest } from './certificate-request.ts';
import type { Inventory } from './inventory.ts';
import type { VerifiedJoin } from './join.ts';
import type { NodeCsr, NodeDescription, NodeKey } from './node-agent.ts';
import type { HelperFailureReason } from './outcome.ts';
import type { VerifiedTpm } from './tpm.ts';
import type { Span } from './trace.ts';

/** The node data passed to the helper. A field is absent if its feature is off. */
export interface HelperInput extends NodeSupport {
  readonly identity: Identity;
  /** Already validated. */
  readonly csr?: NodeCsr | undefined;
  /** Already verified. */
  readonly key?: NodeKey | undefined;
  readonly inventory: Inventory;
  /** The provisioning token's verified claims as a JSON object, without secrets. */
  readonly claimsJson?: string | undefined;
  /** The fingerprint of the node key, or null if the node has none. Absent if node_keys is off. */
  readonly nodeKey?: string | null | undefined;
  /** The TPM in the node's binding, or null if it has none. Absent if attestation.tpm is not set. */
  readonly tpm?: VerifiedTpm | null | undefined;
  /** The verified JWT in the node's binding, if it enrolled with one. */
  readonly join?: VerifiedJoin | undefined;
  /** The node's last confirmation, at `at` in Unix milliseconds, and whether an operator asked for its return. */
  readonly previous?:
    | { readonly at: number; readonly runId: string; readonly requested: boolean }
    | undefined;
}

/** The features that a node announces. They are kept for plans and dry runs; the helper does not receive them. */
export interface NodeSupport {
  readonly nodeHasOldAgent?: boolean | undefined;
  readonly nodeIsManaged?: boolean | undefined;
  /** Null if the agent cannot replace itself. */
  readonly nodeArchitecture?: Architecture | null | undefined;
  /** Plans ignore it, because only an enrolled node can be updated. */
  readonly nodeIsEnrolled?: boolean | undefined;
}

/** `enrolment` is set before the ENROL step runs. That is enough, because a failed ENROL ends the run. */
export function supportOf({ features, enrolment }: NodeDescription): NodeSupport {
  return {
    nodeHasOldAgent: isOldAgent(features),
    nodeIsManaged: features.managed === true,
    nodeArchitecture: features.architecture ?? null,
    nodeIsEnrolled: enrolment !== undefined,
  };
}

/** The helper's validated reply. Absent strings and maps are empty. */
export interface HelperReply {
  readonly defer: boolean;
  /** Set if the node must not be provisioned. `msg` is the reason. */
  readonly refuse?: true;
  readonly shutdown: boolean;
  readonly msg: string;
  /** An unencrypted private key for the node, if the helper returned one. */
  readonly key: Secret | undefined;
  readonly certificate: string;
  readonly ca: string;
  readonly ssldir: string;
  readonly upgrade: string;
  readonly configuration: ReadonlyMap<string, string>;
  readonly actionPolicies: ReadonlyMap<string, string>;
  readonly opaPolicies: ReadonlyMap<string, string>;
  /** Always empty if features.files is off. */
  readonly files: readonly NodeFile[];
  /** Always empty if features.files is off. */
  readonly directories: readonly NodeDirectory[];
  /** Set if the helper was not called. See ProfileReply. */
  readonly profile?: { readonly name: string; readonly revision: string };
  /** Set if the reply defers the node because nothing can configure it. */
  readonly deferralCause?: 'NO_PROFILE' | 'NO_REVISION' | 'FACTS_MISSING';
  /** Set with FACTS_MISSING if the missing facts could lead a profile or the helper to refuse the node. */
  readonly mayRefuse?: boolean;
  /** Set if a profile has inserted secrets. The helper's are implicit; see `secretUseOf`. */
  readonly secrets?: SecretUse;
  /** Set with `secrets`: those that the templates have evaluated for this node. */
  readonly secretNames?: readonly string[];
  /** Set with `secrets`: the values of those, sorted by name. */
  readonly secretValues?: readonly NamedSecret[];
  /** At most 24 h; undefined if the helper did not set it. */
  readonly retryAfterMs: number | undefined;
  /** Claims for the node's server token, if the helper returned any. */
  readonly serverClaims?: ServerClaims;
  /** The certificates that the provisioner is to issue, if any. */
  readonly issueCertificate?: CertificateRequest;
  /** The settings for the agent itself, if there are any. */
  readonly managed?: ManagedSettings;
}

/** Claims that the helper requests for the server token. Absent claims take their defaults. */
export interface ServerClaims {
  readonly ou?: string;
  /** Unix seconds or, if below 10⁹, seconds from now. */
  readonly exp?: number;
  readonly collectives?: readonly string[];
  readonly pubSubjects?: readonly string[];
  readonly permissions?: ServerPermissions;
}

/** The helper did not return a usable reply. */
export class HelperError extends Error {
  override readonly name = 'HelperError';
  readonly reason: HelperFailureReason;

  constructor(reason: HelperFailureReason, message: string, options?: ErrorOptions) {
    super(message, options);
    this.reason = reason;
  }
}

export interface AskOptions {
  /** Defers a node that matches no profile, instead of calling the helper. */
  readonly profilesOnly?: boolean;
  /** Called once, after a helper slot is acquired and just before the helper starts. */
  readonly onStart?: () => void;
  /** The parent of the helper's span, if tracing is on. */
  readonly span?: Span | undefined;
}

/** Runs the site's helper. */
export interface Helper {
  /**
   * Requests one node's configuration from the helper. Waits for a free slot first; the timeout starts when
   * the helper does.
   *
   * @throws HelperError with a stable reason; the signal's reason if aborted
   */
  ask(input: HelperInput, signal: AbortSignal, options?: AskOptions): Promise<HelperReply>;
}
