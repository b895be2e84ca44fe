// Builds the Configure payload from the helper's reply. It is built once per pass, so retries send the same
// bytes.

import { randomBytes } from 'node:crypto';
import type { CredentialList } from '../../../../shared/model/installation.ts';
import type { IssuedCertificates } from '../../model/certificate-request.ts';
import type { HelperReply } from '../../model/helper.ts';
import type { Configuration } from '../../model/node-agent.ts';
import { secretUseOf } from '../../model/secret-use.ts';
import { valuesForAgent } from './secret-values.ts';

/** The server token and encrypted key issued to a node. */
export interface IssuedCredentials {
  /** Empty if no token is issued. */
  readonly serverJwt: string;
  /** When the token expires, in Unix seconds. */
  readonly tokenExpiresAt?: number | undefined;
  /** Undefined if the helper returned no key. */
  readonly key: EncryptedKey | undefined;
}

/** A private key that only the node can read. */
export interface EncryptedKey {
  /** PEM. */
  readonly pem: string;
  /** The X25519 public keys of the exchange, 32 bytes each. */
  readonly nodeEcdhPublic: Uint8Array;
  readonly provisionerEcdhPublic: Uint8Array;
}

export interface ConfigurationInput {
  readonly reply: HelperReply;
  readonly credentials: IssuedCredentials | undefined;
  readonly certificates?: Pick<IssuedCertificates, 'files' | 'tlsKey' | 'namedKeys'> | undefined;
  /** The key directory from the node's CSR reply. Takes precedence over the helper's `ssldir`. */
  readonly csrSslDir: string;
  /**
   * The directory of the node's ed25519 seed. Used if neither the CSR reply nor the helper sets a directory.
   */
  readonly keyDirectory: string;
  /** The time until the first credential expires. */
  readonly validForMs?: number | undefined;
  readonly credentialList?: CredentialList | undefined;
  /** True if the agent masks the values that it is sent. */
  readonly masksSecrets?: boolean | undefined;
  readonly keepOriginals?: boolean | undefined;
  readonly resetAttributes?: boolean | undefined;
  readonly reconnectTimeoutMs?: number | undefined;
}

const nothing = Buffer.alloc(0);

/** Builds the Configure payload without validating it. */
export function configurationFrom(input: ConfigurationInput): Configuration {
  const { reply, credentials, certificates, csrSslDir, keyDirectory } = input;
  const secrets = secretUseOf(reply);
  const values = input.masksSecrets ? valuesForAgent(reply) : undefined;
  return {
    configurationJson: encodeStrings(reply.configuration),
    keyPem: credentials?.key?.pem ?? '',
    certificatePem: reply.certificate,
    caPem: reply.ca,
    sslDir: csrSslDir || reply.ssldir || keyDirectory,
    nodeEcdhPublic: credentials?.key?.nodeEcdhPublic ?? nothing,
    provisionerEcdhPublic: credentials?.key?.provisionerEcdhPublic ?? nothing,
    serverJwt: credentials?.serverJwt ?? '',
    actionPolicies: reply.actionPolicies,
    opaPolicies: reply.opaPolicies,
    files: reply.files.concat(certificates?.files ?? []),
    directories: reply.directories,
    ...(certificates?.tlsKey && { tlsKey: certificates.tlsKey }),
    ...(certificates?.namedKeys && { namedKeys: certificates.namedKeys }),
    ...(secrets && { secrets: { ...secrets, ...(values && { values }), salt: randomBytes(32) } }),
    ...(reply.managed && { managedJson: JSON.stringify(reply.managed) }),
    ...(input.keepOriginals && { keepOriginals: true }),
    ...(input.resetAttributes && { resetAttributes: true }),
    ...(input.reconnectTimeoutMs && { reconnectTimeoutMs: input.reconnectTimeoutMs }),
    ...(input.credentialList && { credentials: input.credentialList }),
    ...(input.validForMs !== undefined && { credentialsValidForMs: input.validForMs }),
  };
}

/** Encodes entries one by one, because an intermediate object would move numeric keys to the front. */
function encodeStrings(strings: ReadonlyMap<string, string>): string {
  const members = [...strings].map(([key, value]) => `${JSON.stringify(key)}:${JSON.stringify(value)}`);
  return `{${members.join(',')}}`;
}
