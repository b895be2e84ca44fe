// Defines the binding between a name and a node key, and decides whether a machine may use the name.

import type { Identity } from '../../../shared/model/identity.ts';
import type { KeyFingerprint } from '../../../shared/trust/node-key.ts';
import type { TokenNames } from '../../../shared/trust/revoked-tokens.ts';
import type { JoinFailure, JoinPolicy, VerifiedJoin } from './join.ts';
import type { Outcome } from './outcome.ts';
import type { TpmFailure, TpmPolicy, VerifiedTpm } from './tpm.ts';

export const nodeKeysModes = ['off', 'optional', 'required'] as const;

export type NodeKeysMode = (typeof nodeKeysModes)[number];

/** The keyed store keeps it whole, so property names are a stored format. Times are Unix milliseconds. */
export interface Binding {
  /** Increases with each change, so that the newer copy can be identified after a restore. */
  readonly changedAt: number;
  /** Undefined only if the name was retired without one. */
  readonly nodeKey?: KeyFingerprint | undefined;
  readonly boundAt?: number | undefined;
  /** The fingerprint of the token that enrolled the node. */
  readonly token?: string | undefined;
  /** That token's claims, as the helper receives them. */
  readonly claims?: string | undefined;
  readonly approvedBy?: string | undefined;
  /** Set from an approval until the machine uses it. `replaced` is restored if the machine fails a proof. */
  readonly unusedApproval?: { readonly replaced?: Binding | undefined } | undefined;
  /** The TPM that the machine proved to have when it enrolled. */
  readonly tpm?: VerifiedTpm | undefined;
  /** The rule and the claims of the JWT that the machine presented when it enrolled. */
  readonly join?: VerifiedJoin | undefined;
  /** Set from a first enrolment until the node is sent a configuration. */
  readonly provisional?: boolean | undefined;
  /** Set while revoking the machine's token stops it: from any enrolment or approval until it is known to be configured. */
  readonly unconfigured?: Unconfigured | undefined;
  /** Set if a rebindable token enrolled the node. */
  readonly rebindable?: boolean | undefined;
  /** Set if an ephemeral token enrolled the name: the silence after which it is forgotten. */
  readonly ephemeralMs?: number | undefined;
  readonly rebindUntil?: number | undefined;
  readonly retired?: Retirement | undefined;
}

export interface Unconfigured {
  /** The first token that the machine has presented apart from the enrolling one. */
  readonly token?: TokenNames | undefined;
  /** When an operator last approved the key by its fingerprint, which overrides earlier revocations. */
  readonly verifiedAt?: number | undefined;
  /** The fingerprints of the tokens whose revocation that approval is known to override. */
  readonly overridden?: readonly string[] | undefined;
}

export interface Retirement {
  readonly at: number;
  readonly by: string;
}

export type BindingChange =
  'ENROLLED' | 'ADOPTED' | 'REBOUND' | 'APPROVED' | 'REBIND_ALLOWED' | 'RETIRED' | 'FORGOTTEN' | 'WITHDRAWN';

/** A machine that uses a name. */
export interface Machine {
  readonly identity: Identity;
  /** Verified. */
  readonly nodeKey?: KeyFingerprint | undefined;
}

/** Why a machine may not use its name, whatever its token. */
export interface KeyRefusal {
  readonly reason: 'KEY_MISMATCH' | 'KEY_REQUIRED' | 'NODE_RETIRED' | 'TPM_UNAVAILABLE' | 'JOIN_JWT_MISSING';
  readonly message: string;
}

/** REBIND: the name is bound to another key, which this one may replace. */
export type KeyAccess = 'BOUND' | 'UNBOUND' | 'REBIND';

/** The settings that restrict which machine can take an unbound name. */
export interface NamePolicy {
  readonly mode: NodeKeysMode;
  /** Undefined if attestation.tpm is not set. */
  readonly tpms?: TpmPolicy | undefined;
  /** Undefined if the site has no join rule. */
  readonly joinRules?: JoinPolicy | undefined;
}

/** Decides whether a machine may use its name. A binding applies in every mode. */
export function accessOf(
  binding: Binding | undefined,
  { identity, nodeKey }: Machine,
  { mode, tpms, joinRules }: NamePolicy,
  now: number,
): KeyAccess | KeyRefusal {
  if (binding?.retired !== undefined)
    return { reason: 'NODE_RETIRED', message: retiredMessage(identity, binding.retired) };
  if (binding === undefined) {
    if (nodeKey === undefined && tpms?.covers(identity))
      return { reason: 'TPM_UNAVAILABLE', message: 'the name needs a TPM, but the agent has no node key' };
    if (nodeKey === undefined && joinRules?.covers(identity))
      return { reason: 'JOIN_JWT_MISSING', message: 'the name needs a JWT, but the agent has no node key' };
    if (nodeKey !== undefined || mode !== 'required') return 'UNBOUND';
    return { reason: 'KEY_REQUIRED', message: 'the node has no node key, and node_keys is required' };
  }
  if (nodeKey !== undefined && nodeKey === binding.nodeKey) return 'BOUND';
  return nodeKey !== undefined && rebindableForMs(binding, now) > 0
    ? 'REBIND'
    : keyMismatch({ identity, nodeKey });
}

/**
 * Returns true if a machine must still prove its TPM or present a JWT. A node that holds its name for good never has to.
 *
 * @param binding undefined unless it has the machine's key
 */
export function needsProof(binding: Binding | undefined, identity: Identity, policy: NamePolicy): boolean {
  return needsTpm(binding, identity, policy) || needsJwt(binding, identity, policy);
}

/** Like {@link needsProof}, for the listed TPM alone. */
export function needsTpm(binding: Binding | undefined, identity: Identity, { tpms }: NamePolicy): boolean {
  if (isSettled(binding) || !tpms?.covers(identity)) return false;
  return binding?.tpm === undefined || binding.tpm.ekSha256 !== tpms.hashOf(identity);
}

/** Like {@link needsProof}, for the JWT alone. */
export function needsJwt(
  binding: Binding | undefined,
  identity: Identity,
  { joinRules }: Pick<NamePolicy, 'joinRules'>,
): boolean {
  if (isSettled(binding)) return false;
  // Stored claims must not outlast their rule, because a profile may still select secrets by it.
  if (binding?.join !== undefined) return !joinRules?.accepts(identity, binding.join);
  return joinRules?.covers(identity) ?? false;
}

/** Returns true if the machine holds its name for good. */
export function isSettled(binding: Binding | undefined): boolean {
  return binding !== undefined && !binding.provisional && !binding.unusedApproval;
}

/** Returns true if the site has configured the name's machine, or a person has approved it or retired the name. */
export function isDecided(binding: Binding | undefined): boolean {
  if (binding === undefined) return false;
  if (binding.retired !== undefined || binding.approvedBy !== undefined) return true;
  return !binding.provisional && binding.unconfigured === undefined;
}

export function keyMismatch({ identity, nodeKey }: Machine): KeyRefusal {
  const found = nodeKey === undefined ? 'no node key' : `another key, ${nodeKey}`;
  return {
    reason: 'KEY_MISMATCH',
    message: `the name ${identity} is bound to a node key, but this machine has ${found}`,
  };
}

export function retiredMessage(identity: string, { at, by }: Retirement): string {
  return `the name ${identity} was retired at ${new Date(at).toISOString()} by ${by}`;
}

/** Returns how long another key may still replace the bound one: 0, a duration or infinity. */
export function rebindableForMs({ rebindable, rebindUntil = 0 }: Binding, now: number): number {
  return rebindable ? Number.POSITIVE_INFINITY : Math.max(0, rebindUntil - now);
}

/** A machine with a node key that a provisioner has reached. */
export interface Applicant extends Machine {
  readonly nodeKey: KeyFingerprint;
  readonly address: string;
  /** The result of its attestation, if it was asked for one. */
  readonly attestation?: VerifiedTpm | TpmFailure;
  /** The result of its JWT, if it was asked for one. */
  readonly join?: VerifiedJoin | JoinFailure;
}

/** The outcome of a run whose node may not, or not yet, use its name. */
export type Rejection = Extract<Outcome, { kind: 'FAILED' | 'DEFERRED' }>;

export const proofOutdated: Rejection = {
  kind: 'DEFERRED',
  cause: 'PROOF_OUTDATED',
  message: "the name's join rule or its row in attestation.tpm changed during the run",
  retryAfterMs: 1_000,
};

/** Describes each reason for closed enrolment. */
export const enrolmentClosures = {
  NEW: 'enrolment is closed until the new store is opened',
  LOST: 'enrolment is closed, because the store is lost: it is empty, but nodes report that they are enrolled',
  RESTORED: 'enrolment is closed after a restore or a failover',
} as const;

export type EnrolmentClosure = keyof typeof enrolmentClosures;

/** Returns true if enrolment is closed because the store has never been opened. */
export function isEmptyStore(closure: EnrolmentClosure | undefined): closure is 'NEW' | 'LOST' {
  return closure === 'NEW' || closure === 'LOST';
}
