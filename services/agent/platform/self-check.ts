// Checks at start whether the installed configuration is still valid for this node.

import { createHash, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { decodeJwt } from 'jose';
import { certificateName, serverTokenFile, settingsFile } from '../../../shared/agent/state/layout.ts';
import type { ManifestFile } from '../../../shared/agent/state/node-state.ts';
import { enablesProvisioning, parseSettings } from '../../../shared/agent/state/settings.ts';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { decodeText } from '../../../shared/files/text-file.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { canonicalPath } from './paths.ts';

export interface SelfCheckOptions {
  readonly identity: Identity;
  readonly configDir: string;
  /** Unix milliseconds. If undefined, expiry is not checked. */
  readonly now: number | undefined;
}

/** A clock that shows a time before this program was written has not been set. */
const earliestPlausibleTime = Date.UTC(2026, 0, 1);

export function isClockSet(now: number): boolean {
  return now >= earliestPlausibleTime;
}

/**
 * Checks the installed settings, server token and certificates.
 *
 * @param files the files of the installed configuration
 * @returns why the node must be provisioned again, or undefined
 */
export function findReasonToReprovision(
  files: readonly ManifestFile[],
  options: SelfCheckOptions,
): string | undefined {
  const configDir = canonicalPath(options.configDir);
  for (const { path, sha256 } of files) {
    const check = checkFor(path, configDir);
    if (check === undefined) continue;
    let isReplaced = true;
    try {
      const content = readFileSync(path);
      // The helper may deliver a credential with any name, such as a wildcard certificate, and a file outside
      // config_dir may be renewed by other tools. Only a replaced credential of the node must match its identity.
      isReplaced = createHash('sha256').update(content).digest('hex') !== sha256;
      const identity = isReplaced && isWithin(path, configDir) ? options.identity : undefined;
      const problem = check(decodeText(content), identity, options.now);
      if (problem !== undefined) return `${path} ${problem}`;
    } catch (error) {
      if (!isReplaced || !isWithin(path, configDir)) continue;
      return errorCode(error) === 'ENOENT'
        ? `${path} is missing`
        : `${path} cannot be read: ${messageOf(error)}`;
    }
  }
  return undefined;
}

type Check = (text: string, identity: Identity | undefined, now: number | undefined) => string | undefined;

function checkFor(path: string, configDir: string): Check | undefined {
  if (basename(path) === certificateName) return checkCertificate;
  if (path === join(configDir, serverTokenFile)) return checkToken;
  return path === join(configDir, settingsFile) ? checkSettings : undefined;
}

const checkSettings: Check = (text) =>
  enablesProvisioning(parseSettings(text), { provisioningByDefault: false, hasHelperFiles: false })
    ? 'enables provisioning'
    : undefined;

const checkToken: Check = (text, identity, now) => {
  const claims = decodeJwt(text.trim());
  if (identity !== undefined && String(claims.identity).toLowerCase() !== identity) {
    return `was issued for ${String(claims.identity)}, not for ${identity}`;
  }
  return claims.exp === undefined ? undefined : checkExpiry(claims.exp * 1000, now);
};

const checkCertificate: Check = (text, identity, now) => {
  const certificate = new X509Certificate(text);
  if (identity !== undefined && certificate.checkHost(identity, { subject: 'always' }) === undefined) {
    return `was issued for ${certificate.subject}, not for ${identity}`;
  }
  return checkExpiry(Date.parse(certificate.validTo), now);
};

function checkExpiry(expiresAt: number, now: number | undefined): string | undefined {
  return now !== undefined && expiresAt <= now
    ? `expired at ${new Date(expiresAt).toISOString()}`
    : undefined;
}
