// Reads the provisioning token and the site's CA from the files that the settings name.

import { X509Certificate } from 'node:crypto';
import type { LocalTrust } from '../../shared/agent/site-ca/site-ca.ts';
import type { Enrolment } from '../../shared/agent/state/node-key.ts';
import { ConfigError } from '../../shared/config-error.ts';
import { errorCode, messageOf } from '../../shared/errors.ts';
import { maxFileBytes, readTextFile, TextFileError } from '../../shared/files/text-file.ts';
import { warnIfWorldReadable } from '../../shared/files/world-readable.ts';
import { pemCertificates } from '../../shared/tls/certificate-chain.ts';
import { hasPin } from '../../shared/trust/ca-pin.ts';
import { type ProvisioningClaims, readProvisioningToken } from '../../shared/trust/provisioning-token.ts';
import { Secret } from '../../shared/trust/secret.ts';
import type { AgentConfig } from './config.ts';

export interface Credentials extends LocalTrust {
  /** Undefined if the node is enrolled and its token was deleted. */
  readonly token: Secret | undefined;
  readonly claims: ProvisioningClaims | undefined;
}

/**
 * @param now Unix milliseconds
 * @throws ConfigError if there is no usable token and no enrolment, or no way to identify the site's CA
 */
export async function readCredentials(
  config: Pick<AgentConfig, 'jwt_file' | 'ca'>,
  now: number,
  warn: (warning: string) => void,
  enrolment?: Enrolment,
): Promise<Credentials> {
  const readCa = () =>
    config.ca === undefined ? undefined : readSetting('ca', config.ca, 'a PEM certificate', parseCa);
  if (enrolment !== undefined && isMissingOrEmpty(config.jwt_file)) {
    const caPem = readCa();
    if (caPem === undefined && !hasPin(enrolment))
      throw invalid('ca', "is required, because the node has no token that pins the site's CA");
    return { token: undefined, claims: undefined, pin: enrolment, caPem };
  }
  const { token, claims } = readSetting('jwt_file', config.jwt_file, 'a provisioning token', (text) => ({
    token: new Secret(text),
    claims: readProvisioningToken(text),
  }));
  const caPem = readCa();
  if (caPem === undefined && !hasPin(claims)) {
    throw invalid('ca', `is required, because the token in ${config.jwt_file} does not pin the site's CA`);
  }
  if (!enrolment?.isBound && claims.expiresAt !== undefined && claims.expiresAt * 1000 <= now) {
    const date = new Date(claims.expiresAt * 1000).toISOString();
    warn(`jwt_file: the token expired at ${date}; replace it and reload the agent`);
  }
  await warnIfWorldReadable('jwt_file', config.jwt_file, { warn: (_fields, message) => warn(message) });
  return { token, claims, pin: claims, caPem };
}

/** Sites often blank the file instead of deleting it. Any other problem is reported when the file is read. */
function isMissingOrEmpty(path: string): boolean {
  try {
    return readTextFile(path, maxFileBytes.credential, { regularOnly: true }).trim() === '';
  } catch (error) {
    return errorCode(error) === 'ENOENT';
  }
}

function readSetting<T>(setting: string, path: string, expected: string, parse: (text: string) => T): T {
  let text: string;
  try {
    text = readTextFile(path, maxFileBytes[setting === 'ca' ? 'tls' : 'credential'], {
      regularOnly: true,
    }).trim();
  } catch (error) {
    if (error instanceof TextFileError) throw invalid(setting, `${path} ${error.message}`);
    if (errorCode(error) === 'ENOENT')
      throw invalid(setting, `${path} does not exist; the agent needs ${expected}`);
    throw invalid(setting, `cannot read ${path}: ${messageOf(error)}`);
  }
  if (text === '') throw invalid(setting, `${path} is empty; the agent needs ${expected}`);
  try {
    return parse(text);
  } catch (error) {
    throw invalid(setting, `${path} does not contain ${expected}: ${messageOf(error)}`);
  }
}

function parseCa(text: string): string {
  const certificates = pemCertificates(text);
  if (certificates.length === 0) throw new Error('there is no BEGIN CERTIFICATE block');
  return certificates.map((pem) => new X509Certificate(pem).toString()).join('');
}

function invalid(path: string, message: string): ConfigError {
  return new ConfigError("the agent's credentials", [{ path, message }]);
}
