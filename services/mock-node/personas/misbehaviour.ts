// Defines the misbehaviours of the lying persona, and how the provisioner detects each.

import type { Effect, Fault, RpcWord } from '../faults/fault.ts';

export type MisbehaviourKind =
  /** Signs a different challenge. With `features.ed25519`, the run fails with KEY_PROOF_INVALID. */
  | 'wrong-signature'
  /** Returns an ed25519 public key that is one byte too short. With `features.ed25519`, the run fails with REPLY_INVALID. */
  | 'short-key'
  /** Returns undecodable bytes for the inventory. The run fails with REPLY_INVALID. */
  | 'garbage'
  /** Commits and reports a digest that differs from the request's. The run fails with REPLY_INVALID. */
  | 'wrong-digest'
  /** Returns a different identity from Identify. The run fails with IDENTITY_MISMATCH, or with REPLY_INVALID if the node has a node key. */
  | 'wrong-identity'
  /** Returns a provisioning token that is signed with an unknown key. With `features.jwt`, the run fails with TOKEN_INVALID. */
  | 'foreign-token'
  /** Returns a certificate signing request for a different name. With `features.pki`, the run fails with CSR_INVALID. */
  | 'foreign-request'
  /** Accepts Restart but does not restart. The run ends as `PROVISIONED`, and its confirmation is missed. */
  | 'no-restart';

export interface Misbehaviour {
  readonly kind: MisbehaviourKind;
  /** If true, the node commits a wrong digest and reports it consistently. */
  readonly commitsWrongDigest: boolean;
  readonly faults: readonly Fault[];
}

const wrongDigest = always('configure', { kind: 'wrong-digest' });

/**
 * Assigned to lying nodes in this order. A misbehaviour in an optional step also uses a wrong digest, so that
 * the node is still detected at a site that skips that step.
 */
export const misbehaviours: readonly [Misbehaviour, ...Misbehaviour[]] = [
  { kind: 'wrong-signature', commitsWrongDigest: true, faults: [wrongDigest] },
  { kind: 'short-key', commitsWrongDigest: true, faults: [wrongDigest] },
  { kind: 'garbage', commitsWrongDigest: false, faults: [always('inventory', { kind: 'garbage' })] },
  { kind: 'wrong-digest', commitsWrongDigest: true, faults: [wrongDigest] },
  {
    kind: 'wrong-identity',
    commitsWrongDigest: false,
    faults: [always('identify', { kind: 'wrong-identity' })],
  },
  { kind: 'foreign-token', commitsWrongDigest: true, faults: [wrongDigest] },
  { kind: 'foreign-request', commitsWrongDigest: true, faults: [wrongDigest] },
  { kind: 'no-restart', commitsWrongDigest: false, faults: [] },
];

function always(rpc: RpcWord, effect: Effect): Fault {
  return { identity: '*', rpc, effect, probability: 1, times: Number.POSITIVE_INFINITY };
}
