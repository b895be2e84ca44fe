// The domain type of a Configure request, and its conversion to files.

import type { NodeFile } from '../../model/node-files.ts';
import type { Payload } from '../../model/payload.ts';
import type { FileContent } from '../state/files.ts';
import { caName, certificateName, privateKeyName, serverTokenFile, settingsFile } from '../state/layout.ts';
import type { ManagedSettings } from '../state/managed-settings.ts';
import { formatSettings, type Settings } from '../state/settings.ts';

export interface Configuration extends Payload {
  /** Hex SHA-256 of the request's fields, as computed by `configurationDigest`. */
  readonly digest: string;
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
