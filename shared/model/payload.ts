// Defines the payload of the Configure call, for both the provisioner and the agent.

import type { CredentialList } from './installation.ts';
import type { NodeDirectory, NodeFile, SecretUse } from './node-files.ts';

/** Everything that a node needs to leave provisioning mode. Absent strings are empty. */
export interface Payload {
  /** JSON object of strings, in the helper's order. */
  readonly configurationJson: string;
  /** The helper's private key, encrypted for the node. */
  readonly keyPem: string;
  readonly certificatePem: string;
  readonly caPem: string;
  /** Empty selects the agent's default. */
  readonly sslDir: string;
  /** The node's X25519 public key that the key was encrypted to, 32 bytes; empty without a key. */
  readonly nodeEcdhPublic: Uint8Array;
  /** The provisioner's X25519 public key for the same exchange; empty without a key. */
  readonly provisionerEcdhPublic: Uint8Array;
  readonly serverJwt: string;
  readonly actionPolicies: ReadonlyMap<string, string>;
  readonly opaPolicies: ReadonlyMap<string, string>;
  readonly files: readonly NodeFile[];
  readonly directories: readonly NodeDirectory[];
  /** Where the node installs its own TLS key. The content is the public key. */
  readonly tlsKey?: NodeFile | undefined;
  /** The same for each named certificate. The content ends with the public key. */
  readonly namedKeys?: readonly NodeFile[] | undefined;
  readonly secrets?: SecretUse | undefined;
  /** JSON text. */
  readonly managedJson?: string | undefined;
  /** The time until the first credential expires. The digest does not cover it. */
  readonly credentialsValidForMs?: number | undefined;
  /** The digest does not cover it. */
  readonly credentials?: CredentialList | undefined;
  /** The digest does not cover it. */
  readonly keepOriginals?: true | undefined;
  readonly resetAttributes?: true | undefined;
  /** How long the node has to connect to its site after an update's hooks. */
  readonly reconnectTimeoutMs?: number | undefined;
}
