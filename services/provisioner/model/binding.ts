// Defines the binding between a name and a node key, and decides whether a machine may use the name.

import type { Identity } from '../../../shared/model/identity.js';
import type { KeyFingerprint } from '../../../shared/trust/node-key.js';
import type { Secret } from '../../../shared/trust/secret.js';
import type { Outcome } from './outcome.js';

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
  /** Set from a first enrolment until the node is sent a configuration. */
  readonly provisional?: boolean | undefined;
  /** Set if a rebindable token enrolled the node. */
  readonly rebindable?: boolean | undefined;
  readonly rebindUntil?: number | undefined;
  readonly retired?: { readonly at: number; readonly by: string } | undefined;
}

export type BindingChange =
  | 'ENROLLED'
  | 'ADOPTED'
  | 'REBOUND'
  | 'APPROVED'
  | 'REBIND_ALLOWED'
  | 'RETIRED'
  | 'FORGOTTEN'
  | 'WITHDRAWN';

/** A machine that uses a name. */
export interface Machine {
  readonly identity: Identity;
  /** Verified. */
  readonly nodeKey?: KeyFingerprint | undefined;
}

/** Why a machine may not use its name, whatever its token. */
export interface KeyRefusal {
  readonly reason: 'KEY_MISMATCH' | 'KEY_REQUIRED' | 'NODE_RETIRED';
  readonly message: string;
}

/** REBIND: the name is bound to another key, which this one may replace. */
export type KeyAccess = 'BOUND' | 'UNBOUND' | 'REBIND';

/** Decides whether a machine may use its name. A binding applies in every mode. */
export function accessOf(
  binding: Binding | undefined,
  { identity, nodeKey }: Machine,
  mode: NodeKeysMode,
  now: number,
): KeyAccess | KeyRefusal {
  if (binding?.retired !== undefined)
    return { reason: 'NODE_RETIRED', message: retiredMessage(identity, binding.retired) };
  if (binding === undefined) {
    if (nodeKey !== undefined || mode !== 'required') return 'UNBOUND';
    return { reason: 'KEY_REQUIRED', message: 'the node has no node key, and node_keys is required' };
  }
  if (nodeKey !== undefined && nodeKey === binding.nodeKey) return 'BOUND';
  return nodeKey !== undefined && rebindableForMs(binding, now) > 0
    ? 'REBIND'
    : keyMismatch({ identity, nodeKey });
}

export function keyMismatch({ identity, nodeKey }: Machine): KeyRefusal {
  const found = nodeKey === undefined ? 'no node key' : `another key, ${nodeKey}`;
  return {
    reason: 'KEY_MISMATCH',
    message: `the name ${identity} is bound to a node key, but this machine has ${found}`,
  };
}

export function retiredMessage(identity: string, { at, by }: NonNullable<Binding['retired']>): string {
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
}

/** The outcome of a run whose node may not, or not yet, use its name. */
export type Rejection = Extract<Outcome, { kind: 'FAILED' | 'DEFERRED' }>;

/** The bindings as a run uses them. No method rejects. */
export interface RunBindings {
  readonly mode: NodeKeysMode;
  /** Binds the name if necessary, and returns the claims for the helper. */
  enrol(
    node: Applicant,
    token: Secret | undefined,
  ): Promise<{ kind: 'BOUND'; claimsJson: string } | Rejection>;
  /** Checks the binding just before a delivery, and makes a provisional one permanent. */
  settle(node: Machine): Promise<Rejection | undefined>;
  /** Deletes the binding if it is provisional. */
  withdraw(node: Machine): Promise<void>;
}
