// Creates the credentials and configuration files of a site.

import { randomBytes, X509Certificate } from 'node:crypto';
import { chownSync, existsSync, lstatSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readConfigFile } from '../../shared/config/config-file.js';
import { maxFileBytes, readTextFileAsync } from '../../shared/files/text-file.js';
import { pinOf } from '../../shared/trust/ca-pin.js';
import { formatStatements } from '../../shared/trust/ca-statement.js';
import { mintProvisioningToken } from '../../shared/trust/mint-provisioning-token.js';
import { rawPublicKey } from '../../shared/trust/raw-keys.js';
import { emptyRevocationList } from '../../shared/trust/revoked-tokens.js';
import { Secret } from '../../shared/trust/secret.js';
import { parseSigningKey, type SigningKey } from '../../shared/trust/signing-key.js';
import { certificateFiles, makeDevelopmentCertificates } from '../certs/development.js';
import { CommandError } from '../command-error.js';
import { writeAtomically } from '../files/write.js';
import { newKeyPair } from '../keys/key-pair.js';
import type { Host } from '../site/hosts.js';
import { caStatementsFile, profilesFile, siteNetwork, sitePaths } from '../site/layout.js';
import { createAuthorities } from './authorities.js';
import {
  agentYaml,
  discoveryYaml,
  helperScript,
  type KeptSettings,
  profilesYaml,
  provisionerYaml,
  userData,
} from './templates.js';

export interface SiteOptions {
  readonly directory: string;
  readonly host: Host;
  /** Replaces existing files, except the CAs, the signing key, the secret, the profiles and the revocation list. */
  readonly force: boolean;
  /** Prepares the site for the systemd units, which keep the provisioner's data in its default directory. */
  readonly systemd: boolean;
  readonly now: Date;
}

/** Lifetime of the certificates. */
export const validityDays = 365;

/** A node needs the token to renew an expired server token, so it must last much longer than one. */
export const tokenValidityDays = 3_650;

/**
 * Writes a site. Existing CAs, the signing key and the secret are reused, because deployed nodes depend on them.
 *
 * @throws CommandError before anything is written, if a file is in the way or an existing key is unusable
 */
export async function createSite({ directory, host, force, systemd, now }: SiteOptions): Promise<void> {
  const path = (name: keyof typeof sitePaths) => join(directory, sitePaths[name]);
  refuseConflicts(directory, force);
  const seed = (await readIfExists(path('signingKey'))) ?? newKeyPair().seed.reveal();
  const signingKey = parseSiteKey(seed, path('signingKey'));
  const secrets = (await readIfExists(path('secret'))) ?? `${randomBytes(32).toString('base64url')}\n`;
  const secret = newestSecret(secrets, path('secret'));

  for (const file of await createAuthorities(directory, now)) copyOwner(path('signingKey'), file);
  const { authority } = await makeDevelopmentCertificates({
    directory: path('certificates'),
    days: validityDays,
    hosts: [host.name],
    force,
    now,
  });
  const nowSeconds = Math.floor(now.getTime() / 1000);
  const token = await mintProvisioningToken(
    {
      secret,
      ...pinOf(new X509Certificate(authority.certificatePem)),
      expiresAt: nowSeconds + tokenValidityDays * 86_400,
    },
    signingKey,
    nowSeconds,
  );

  const network = siteNetwork(host);
  const keptIfPresent = [
    { path: path('signingKey'), text: seed, isPrivate: true },
    { path: path('secret'), text: secrets, isPrivate: true },
    { path: path('digestKey'), text: `${randomBytes(32).toString('hex')}\n`, isPrivate: true },
    { path: path('revokedTokens'), text: emptyRevocationList, isPrivate: false },
    { path: join(directory, profilesFile), text: profilesYaml, isPrivate: false },
    { path: join(directory, caStatementsFile), text: formatStatements([]), isPrivate: false },
  ].filter((file) => !existsSync(file.path));
  const files = [
    ...keptIfPresent,
    { path: path('publicKey'), text: rawPublicKey(signingKey.key).toString('hex'), isPrivate: false },
    { path: path('token'), text: token, isPrivate: true },
    { path: path('userData'), text: userData(network, token), isPrivate: true },
    { path: path('discovery'), text: discoveryYaml(network), isPrivate: false },
    {
      path: path('provisioner'),
      text: provisionerYaml(network, resolve(directory), keptSettings(path('provisioner'), systemd)),
      isPrivate: false,
    },
    { path: path('agent'), text: agentYaml(network), isPrivate: false },
    { path: path('helper'), text: helperScript, isPrivate: false, isProgram: true },
  ];
  for (const file of files) await writeAtomically(file, force);
  copyOwner(path('signingKey'), path('digestKey'));
}

function refuseConflicts(directory: string, force: boolean): void {
  const { certificates, ...others } = sitePaths;
  const existing = [
    ...Object.values(others).map((name) => join(directory, name)),
    ...certificateFiles(join(directory, certificates)),
  ].filter((path) => lstatSync(path, { throwIfNoEntry: false }) !== undefined);
  const folder = existing.find((path) => lstatSync(path).isDirectory());
  if (folder !== undefined) {
    throw new CommandError(`cannot write ${folder}: it is a directory. Move it away. Nothing was changed.`);
  }
  if (force || existing.length === 0) return;
  const subject =
    existing.length === 1
      ? 'already exists'
      : `and ${existing.length - 1} more of the site's files already exist`;
  throw new CommandError(
    `${existing[0]} ${subject}. Nothing was changed. Choose another directory, or pass --force to replace ` +
      'everything except the CAs, the profiles, the signing key and the provisioning secret. Revoked tokens stay revoked.',
  );
}

/** An existing site keeps these settings: a change could lock its nodes out, or give their names away. */
function keptSettings(path: string, systemd: boolean): KeptSettings {
  const fresh = { nodeKeys: 'optional', dataDir: systemd ? undefined : 'data' };
  try {
    if (!existsSync(path)) return fresh;
    const { node_keys: mode = 'off', data_dir: dataDir } = readConfigFile({
      path,
      namedBy: undefined,
    }).settings;
    return {
      nodeKeys: mode === 'off' || mode === false ? 'off' : mode === 'required' ? mode : 'optional',
      dataDir: dataDir === 'data' ? fresh.dataDir : typeof dataDir === 'string' ? dataDir : undefined,
    };
  } catch {
    return fresh;
  }
}

/** If root adds a key to an existing site, the provisioner's user must be able to read it, as it can the signing key. */
function copyOwner(from: string, to: string): void {
  const stats = statSync(from, { throwIfNoEntry: false });
  if (stats !== undefined && process.geteuid?.() === 0) chownSync(to, stats.uid, stats.gid);
}

async function readIfExists(path: string): Promise<string | undefined> {
  return existsSync(path) ? readTextFileAsync(path, maxFileBytes.credential, { secret: true }) : undefined;
}

function parseSiteKey(text: string, path: string): SigningKey {
  let cause: unknown;
  try {
    const signingKey = parseSigningKey(text);
    if (signingKey.key.asymmetricKeyType === 'ed25519') return signingKey;
  } catch (error) {
    cause = error;
  }
  throw new CommandError(`${path} is not an ed25519 key. Restore it, or delete it to create a new one.`, {
    cause,
  });
}

/** During a rotation the file has one secret per line, newest first. */
function newestSecret(text: string, path: string): Secret {
  const [first = ''] = text.trim().split('\n');
  if (first === '')
    throw new CommandError(`${path} is empty. Restore it, or delete it to create a new secret.`);
  return new Secret(first.trim());
}
