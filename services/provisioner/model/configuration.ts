// Defines the configuration that the Configure call sends to a node.

import type { NodeFile } from '../../../shared/model/node-files.js';

/** Everything that a node needs to leave provisioning mode. An absent text is empty. */
export interface Configuration {
  /** JSON object of strings, in the helper's order. */
  readonly configurationJson: string;
  /** The key that the helper gave, encrypted for the node. */
  readonly keyPem: string;
  readonly certificatePem: string;
  readonly caPem: string;
  readonly sslDir: string;
  /** The node's X25519 public key that the key was encrypted to, 32 bytes; empty without a key. */
  readonly nodeEcdhPublic: Uint8Array;
  /** The provisioner's own of that exchange; empty without a key. */
  readonly provisionerEcdhPublic: Uint8Array;
  readonly serverJwt: string;
  readonly actionPolicies: ReadonlyMap<string, string>;
  readonly opaPolicies: ReadonlyMap<string, string>;
  readonly files: readonly NodeFile[];
}
