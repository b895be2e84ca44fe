// Domain types for the agent's replies.

import type { BootId, Identity, RunId } from '../../model/identity.ts';
import type { NodeKeyProof } from '../../trust/node-key.ts';
import type { Secret } from '../../trust/secret.ts';
import type { CsrWithKey } from './own-keys.ts';
import type { Platform } from './platform.ts';

/** The result of Identify. */
export interface AgentInfo {
  readonly identity: Identity;
  readonly bootId: BootId;
  readonly challenge: Uint8Array;
  readonly provisioning: boolean;
  readonly version: string;
  /** True if the node supports GetJwt. */
  readonly hasToken: boolean;
  readonly nodeKey?: NodeKeyProof | undefined;
  readonly upgradable: boolean;
  readonly management?: Platform['management'];
  /** The last update or renewal that the node has activated since it was provisioned. */
  readonly updateRunId?: RunId | undefined;
}

/** The result of GetJwt. */
export interface TokenAndKey {
  /** Undefined if an enrolled node no longer has one. */
  readonly token: Secret | undefined;
  /** X25519, 32 bytes. */
  readonly ecdhPublic: Buffer;
}

/** The result of GenerateEd25519Key. */
export interface SignedPublicKey {
  /** 32 bytes. */
  readonly publicKey: Buffer;
  /** The 64-byte signature of the challenge. */
  readonly signature: Buffer;
  /** Absolute path of the folder that contains the seed. */
  readonly directory: string;
}

/** The result of GenerateCsr. */
export interface Csr extends Omit<CsrWithKey, 'privateKeyPem'> {
  /** Absolute path of the folder that contains the key. */
  readonly sslDirectory: string;
}
