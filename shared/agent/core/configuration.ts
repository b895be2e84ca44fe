// The domain type of a Configure request, and its conversion to files.

import type { CredentialList } from '../../model/installation.js';
import type { NodeDirectory, NodeFile, SecretUse } from '../../model/node-files.js';
import type { FileContent } from '../state/files.js';
import { caName, certificateName, privateKeyName, serverTokenFile, settingsFile } from '../state/layout.js';
import type { ManagedSettings } from '../state/managed-settings.js';
import { formatSettings, type Settings } from '../state/settings.js';

export interface Configuration {
  /** Hex SHA-256 of the request's fields, as computed by `configurationDigest`. */
  readonly digest: string;
  /** JSON text, as received. */
  readonly configurationJson: string;
  /** Encrypted PEM. Empty if no key was sent. */
  readonly keyPem: string;
  readonly certificatePem: string;
  readonly caPem: string;
  /** Empty selects the agent's default. */
  readonly sslDir: string;
  /** X25519 public keys. Empty if no key was sent. */
  readonly nodeEcdhPublic: Uint8Array;
  readonly provisionerEcdhPublic: Uint8Array;
  readonly serverJwt: string;
  readonly actionPolicies: ReadonlyMap<string, string>;
  readonly opaPolicies: ReadonlyMap<string, string>;
  /** The `files` of the helper's reply. */
  readonly files: readonly NodeFile[];
  /** The `directories` of the helper's reply. */
  readonly directories: readonly NodeDirectory[];
  /** Where to install the node's TLS key. The content is its public key. */
  readonly tlsKey?: NodeFile | undefined;
  /** The same for each named certificate. The content ends with the public key. */
  readonly namedKeys?: readonly NodeFile[] | undefined;
  readonly secrets?: SecretUse | undefined;
  /** The time until the first credential expires. Undefined if none does, or if the provisioner is older. */
  readonly credentialsValidForMs?: number | undefined;
  /** Undefined if the provisioner is older. */
  readonly credentials?: CredentialList | undefined;
  readonly keepOriginals?: true | undefined;
  readonly resetAttributes?: true | undefined;
  /** JSON text, as received. */
  readonly managedJson?: string | undefined;
  /** How long the node has to connect to its site after an update's hooks. */
  readonly reconnectTimeoutMs?: number | undefined;
}

/** The values that validation derives from a configuration. */
export interface ValidatedConfiguration {
  readonly settings: Settings;
  /** The folder for the key and certificates, as returned by `Platform.resolveSslDir`. */
  readonly sslFolder: string;
  /** Decrypted. Empty if no key was sent. */
  readonly privateKeyPem: string;
  readonly managed?: ManagedSettings | undefined;
}

/** Returns the files into which the node writes a TLS key. They are installed after `files`. */
export function tlsKeysOf({ namedKeys = [], tlsKey }: Configuration): NodeFile[] {
  return namedKeys.concat(tlsKey ?? []);
}

/** Returns the standard files of a configuration. A private key precedes its certificate. */
export function filesOf(configuration: Configuration, validated: ValidatedConfiguration): FileContent[] {
  const files: FileContent[] = [];
  const add = (path: string, content: string, mode: number) => {
    if (content !== '') files.push({ path, content, mode });
  };
  const inSsl = (name: string) => (validated.sslFolder === '' ? name : `${validated.sslFolder}/${name}`);
  add(settingsFile, formatSettings(validated.settings), 0o600);
  add(serverTokenFile, configuration.serverJwt.trim(), 0o600);
  add(inSsl(privateKeyName), validated.privateKeyPem, 0o600);
  add(inSsl(certificateName), configuration.certificatePem, 0o644);
  add(inSsl(caName), configuration.caPem, 0o644);
  for (const [name, content] of configuration.actionPolicies) {
    files.push({ path: `policies/${name}`, content, mode: 0o644 });
  }
  for (const [name, content] of configuration.opaPolicies) {
    files.push({ path: `opa/${name}`, content, mode: 0o644 });
  }
  return files;
}
