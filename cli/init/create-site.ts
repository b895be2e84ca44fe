// Creates the credentials and configuration files of a site.

import { randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, lstatSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readConfigFile } from '../../shared/config/config-file.js';
import { maxFileBytes, readTextFileAsync } from '../../shared/files/text-file.js';
import { pinOf } from '../../shared/trust/ca-pin.js';
import { mintProvisioningToken } from '../../shared/trust/mint-provisioning-token.js';
import { rawPublicKey } from '../../shared/trust/raw-keys.js';
import { emptyRevocationList } from '../../shared/trust/revoked-tokens.js';
import { Secret } from '../../shared/trust/secret.js';
import { parseSigningKey, type SigningKey } from '../../shared/trust/signing-key.js';
import { certificateFiles, makeDevelopmentCertificates } from '../certs/development.js';
import type { Host } from '../certs/hosts.js';
import { CommandError } from '../command-error.js';
import { writeAtomically } from '../files/write.js';
import { newKeyPair } from '../keys/key-pair.js';
import { siteNetwork, sitePaths } from './layout.js';
import { agentYaml, discoveryYaml, helperScript, provisionerYaml, userData } from './templates.js';

export interface SiteOptions {
  readonly directory: string;
  readonly host: Host;
  /** Replaces existing files, except the CA, the signing key, the provisioning secret and the revocation list. */
  readonly force: boolean;
  readonly now: Date;
}

/** Lifetime of the certificates and the provisioning token. */
export const validityDays = 365;

/** A node needs the token to renew an expired server token, so it must last much longer than one. */
export const tokenValidityDays = 3_650;

/**
 * Writes a site. An existing CA, signing key and secret are reused, because deployed nodes depend on them.
 *
 * @throws CommandError before anything is written, if a file is in the way or an existing key is unusable
 */
export async function createSite({ directory, host, force, now }: SiteOptions): Promise<void> {
  const path = (name: keyof typeof sitePaths) => join(directory, sitePaths[name]);
  refuseConflicts(directory, force);
  const seed = (await readIfExists(path('signingKey'))) ?? newKeyPair().seed.reveal();
  const signingKey = parseSiteKey(seed, path('signingKey'));
  const secrets = (await readIfExists(path('secret'))) ?? `${randomBytes(32).toString('base64url')}\n`;
  const secret = newestSecret(secrets, path('secret'));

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
    { path: path('revokedTokens'), text: emptyRevocationList, isPrivate: false },
  ].filter((file) => !existsSync(file.path));
  const files = [
    ...keptIfPresent,
    { path: path('publicKey'), text: rawPublicKey(signingKey.key).toString('hex'), isPrivate: false },
    { path: path('token'), text: token, isPrivate: true },
    { path: path('userData'), text: userData(network, token), isPrivate: true },
    { path: path('discovery'), text: discoveryYaml(network), isPrivate: false },
    {
      path: path('provisioner'),
      text: provisionerYaml(network, resolve(directory), nodeKeysOf(path('provisioner'))),
      isPrivate: false,
    },
    { path: path('agent'), text: agentYaml(network), isPrivate: false },
    { path: path('helper'), text: helperScript, isPrivate: false, isProgram: true },
  ];
  for (const file of files) await writeAtomically(file, force);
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
      'everything except the CA, the signing key and the provisioning secret. Revoked tokens stay revoked.',
  );
}

/** An existing site keeps its setting: a change could lock its nodes out, or give their names away. */
function nodeKeysOf(path: string): string {
  try {
    if (!existsSync(path)) return 'optional';
    const { node_keys: mode = 'off' } = readConfigFile({ path, namedBy: undefined }).settings;
    return mode === 'off' || mode === false ? 'off' : mode === 'required' ? mode : 'optional';
  } catch {
    return 'optional';
  }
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
