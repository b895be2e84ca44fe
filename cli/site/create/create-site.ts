// Creates the credentials and configuration files of a site.

import { randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, lstatSync, mkdirSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { readConfigFile } from '../../../shared/config/config-file.js';
import { maxFileBytes, readTextFileAsync } from '../../../shared/files/text-file.js';
import { formatHostPort } from '../../../shared/net/addresses.js';
import { pinOf } from '../../../shared/trust/ca-pin.js';
import { formatStatements } from '../../../shared/trust/ca-statement.js';
import { mintProvisioningToken } from '../../../shared/trust/mint-provisioning-token.js';
import { rawPublicKey } from '../../../shared/trust/raw-keys.js';
import { emptyRevocationList } from '../../../shared/trust/revoked-tokens.js';
import { Secret } from '../../../shared/trust/secret.js';
import { parseSigningKey, type SigningKey } from '../../../shared/trust/signing-key.js';
import { CommandError } from '../../command-error.js';
import type { NewFile } from '../../files/write.js';
import { copyOwner, writeAtomically } from '../../files/write.js';
import { createAuthorities } from '../certs/authorities.js';
import { makeDevelopmentCertificates } from '../certs/development.js';
import { lifetimeDays } from '../certs/lifetimes.js';
import type { RevocationLookup } from '../certs/revocation-lookup.js';
import { readPublishedPorts } from '../compose-file.js';
import { siteDirectories, siteFiles, sitePaths } from '../file-table.js';
import type { Host } from '../hosts.js';
import { newKeyPair } from '../key-pair.js';
import {
  isOnKubernetes,
  isSite,
  layoutOf,
  mounts,
  placeOf,
  type SiteLayout,
  siteFile,
  systemDirectory,
} from '../layout.js';
import { ports, siteNetwork } from '../network.js';
import { chooseSecretsDir } from '../publishing.js';
import { composeYaml } from '../runtime/compose.js';
import { createProject } from '../runtime/compose-project.js';
import { createKubernetesFiles } from '../runtime/kubernetes.js';
import type { Runtime } from '../runtime/runtime.js';
import { unitFiles } from '../runtime/systemd.js';
import { type Program, SettingsFile } from '../settings-file.js';
import { keepEdits } from './keep-edits.js';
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
  /** Switches the site to published profiles, and makes its operator an admin. A site that publishes does not need it. */
  readonly publish: boolean;
  readonly runtime: Runtime;
  /** Undefined if the site is new. */
  readonly revocations?: RevocationLookup | undefined;
  readonly now: Date;
}

/**
 * Writes a site. Existing CAs, the signing key and the secret are reused, because deployed nodes depend on them.
 *
 * @returns the paths of the copies of replaced files
 * @throws CommandError before anything is written, if a file is in the way or an existing key is unusable
 */
export async function createSite({
  directory,
  host,
  force,
  publish,
  runtime,
  now,
  revocations,
}: SiteOptions): Promise<string[]> {
  const layout = runtime === 'compose' ? 'compose' : 'flat';
  const path = (name: keyof typeof sitePaths) => siteFile(directory, sitePaths[name], layout);
  refuseKubernetesMove(directory, runtime);
  refuseConflicts(directory, layout, force);
  const secretsDir = await chooseSecretsDir(directory, layout, publish);
  const seed = (await readIfExists(path('signingKey'))) ?? newKeyPair().seed.reveal();
  const signingKey = parseSiteKey(seed, path('signingKey'));
  const secrets = (await readIfExists(path('secret'))) ?? `${randomBytes(32).toString('base64url')}\n`;
  const secret = newestSecret(secrets, path('secret'));

  if (layout === 'compose') {
    // An invalid compose file must fail before anything is written.
    readPublishedPorts(directory);
    for (const mount of mounts) mkdirSync(join(directory, mount), { recursive: true });
    await createProject(directory);
  }
  for (const file of await createAuthorities(dirname(path('provisioner')), now))
    copyOwner(path('signingKey'), file);
  const { authority } = await makeDevelopmentCertificates({
    directory: join(directory, siteDirectories.certificates),
    hosts: [host.name],
    grantsAdmin: publish,
    revocations,
    force,
    now,
  });
  if ((await revocations?.read())?.hasToken)
    revocations?.warn(
      `${sitePaths.token} was revoked, and is replaced with a valid token; revoke that too if the site must have none`,
    );
  const nowSeconds = Math.floor(now.getTime() / 1000);
  const token = await mintProvisioningToken(
    {
      secret,
      ...pinOf(new X509Certificate(authority.certificatePem)),
      expiresAt: nowSeconds + lifetimeDays.token * 86_400,
    },
    signingKey,
    nowSeconds,
  );

  const network = siteNetwork(host);
  const file = (name: keyof typeof sitePaths, text: string): NewFile => ({
    path: path(name),
    text,
    isPrivate: siteFiles.some((each) => each.path === sitePaths[name] && each.isSecret),
  });
  const keptIfPresent = [
    file('signingKey', seed),
    file('secret', secrets),
    file('digestKey', `${randomBytes(32).toString('hex')}\n`),
    file('revokedTokens', emptyRevocationList),
    file('profiles', profilesYaml(secretsDir !== undefined)),
    file('caStatements', formatStatements([])),
  ].filter((each) => !existsSync(each.path));
  const settings = (program: Program, text: string) =>
    file(program, layout === 'flat' ? text : forContainer(program, text, secretsDir));
  const helperDirectory = layout === 'flat' ? resolve(directory) : join(systemDirectory, 'provisioner');
  const kept = { ...keptSettings(path('provisioner'), runtime), secretsDir };
  const files = [
    ...keptIfPresent,
    file('publicKey', rawPublicKey(signingKey.key).toString('hex')),
    file('token', token),
    file('userData', userData(network, token)),
    settings('discovery', discoveryYaml(network)),
    settings('provisioner', provisionerYaml(network, helperDirectory, kept)),
    settings('agent', agentYaml(network)),
    { ...file('helper', helperScript), isProgram: true },
  ];
  if (layout === 'compose') {
    const at = (port: number) => formatHostPort(network.listenHost, port);
    const published = {
      reports: at(ports.reports),
      discovery: at(ports.discovery),
      provisioner: at(ports.provisioner),
    };
    files.push(file('compose', composeYaml(directory, published)));
  }
  const copies = keepEdits(directory, [...files, ...(runtime === 'systemd' ? unitFiles() : [])], now);
  for (const each of files) await writeAtomically(each, force);
  for (const name of ['digestKey', 'token'] as const) copyOwner(path('signingKey'), path(name));
  if (runtime === 'kubernetes') await createKubernetesFiles(directory);
  return copies;
}

function forContainer(program: Program, text: string, secretsDir: string | undefined): string {
  const file = new SettingsFile(program, text, systemDirectory, 'flat');
  file.moveReferences('compose', (name) => placeOf(name, 'compose'));
  file.useContainer();
  // Unlike the other paths, this one is already relative to the container's directory.
  if (program === 'provisioner' && secretsDir !== undefined) file.document.set('secrets_dir', secretsDir);
  return String(file);
}

/** The site would start without its store. */
function refuseKubernetesMove(directory: string, runtime: Runtime): void {
  const wasOnKubernetes = isOnKubernetes(directory);
  if (!isSite(directory) || wasOnKubernetes === (runtime === 'kubernetes')) return;
  throw new CommandError(
    `${directory} has a site that ${wasOnKubernetes ? 'runs' : 'does not run'} on Kubernetes. Nothing was changed. To move it with its data, use "slipway backup" and "slipway restore --${runtime}".`,
  );
}

function refuseConflicts(directory: string, layout: SiteLayout, force: boolean): void {
  if (layoutOf(directory) !== layout && isSite(directory))
    throw new CommandError(
      `${directory} has a site that ${layout === 'flat' ? 'runs' : 'does not run'} in containers. Nothing was changed. To move it with its data, use "slipway backup", and "slipway restore" with --compose or --systemd.`,
    );
  if (
    layout === 'compose' &&
    isSite(directory) &&
    !statSync(join(directory, sitePaths.compose), { throwIfNoEntry: false })?.size
  )
    throw new CommandError(
      `${join(directory, sitePaths.compose)} is missing or empty, and only that file names the site's data volume. Restore it from a backup. Nothing was changed.`,
    );
  if (layout === 'compose' && !isSite(directory)) refuseUnmounted(directory);
  const existing = siteFiles
    .filter(({ path, isAdopted }) => !isAdopted && (layout === 'compose' || path !== sitePaths.compose))
    .map(({ path }) => siteFile(directory, path, layout))
    .filter((path) => lstatSync(path, { throwIfNoEntry: false }) !== undefined);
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
    `${existing[0]} ${subject}. Nothing was changed. To renew certificates or add a host name, use "slipway certs renew". ` +
      'Otherwise choose another directory, or pass --force to replace the settings and the helper, keeping a copy of each.',
  );
}

/** A flat site would adopt these files, so a compose site must not silently create others beside them. */
function refuseUnmounted(directory: string): void {
  const moves = Object.values(sitePaths)
    .filter((name) => placeOf(name, 'compose') !== name && existsSync(join(directory, name)))
    .map((name) => `${name} to ${placeOf(name, 'compose')}`);
  if (moves.length > 0)
    throw new CommandError(
      `${directory} has files that the containers would not see. Nothing was changed. To use them, move ${moves.join(', ')}.`,
    );
}

/** An existing site keeps these settings: a change could lock its nodes out, or give their names away. */
function keptSettings(path: string, runtime: Runtime): KeptSettings {
  const fresh = { nodeKeys: 'optional', dataDir: runtime === 'manual' ? 'data' : undefined };
  try {
    if (!existsSync(path)) return fresh;
    const {
      node_keys: mode = 'off',
      data_dir: dataDir,
      cluster,
    } = readConfigFile({
      path,
      namedBy: undefined,
    }).settings;
    return {
      cluster,
      nodeKeys: mode === 'off' || mode === false ? 'off' : mode === 'required' ? mode : 'optional',
      dataDir: dataDir === 'data' ? fresh.dataDir : typeof dataDir === 'string' ? dataDir : undefined,
    };
  } catch {
    return fresh;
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
  throw new CommandError(`${path} is not an ed25519 key. Restore it from a backup.`, {
    cause,
  });
}

/** During a rotation the file has one secret per line, newest first. */
function newestSecret(text: string, path: string): Secret {
  const [first = ''] = text.trim().split('\n');
  if (first === '') throw new CommandError(`${path} is empty. Restore it from a backup.`);
  return new Secret(first.trim());
}
