// Creates the credentials and configuration files of a site.

import { randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, lstatSync, mkdirSync, rmSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { maxFileBytes, readTextFileAsync } from '../../../shared/files/text-file.ts';
import { formatHostPort } from '../../../shared/net/addresses.ts';
import { pinOf } from '../../../shared/trust/ca-pin.ts';
import { formatStatements } from '../../../shared/trust/ca-statement.ts';
import { mintProvisioningToken } from '../../../shared/trust/mint-provisioning-token.ts';
import { rawPublicKey } from '../../../shared/trust/raw-keys.ts';
import { emptyRevocationList } from '../../../shared/trust/revoked-tokens.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { parseSigningKey, type SigningKey } from '../../../shared/trust/signing-key.ts';
import { CommandError } from '../../command-error.ts';
import type { NewFile } from '../../files/write.ts';
import { copyOwner, writeAtomically } from '../../files/write.ts';
import { createAuthorities } from '../certs/authorities.ts';
import { makeDevelopmentCertificates } from '../certs/development.ts';
import { lifetimeDays } from '../certs/lifetimes.ts';
import { tokenToKeep } from '../certs/renew-token.ts';
import type { RevocationLookup } from '../certs/revocation-lookup.ts';
import { type PublishedPorts, readPublishedPorts } from '../compose-file.ts';
import { siteDirectories, siteFiles, sitePaths } from '../file-table.ts';
import { newKeyPair } from '../key-pair.ts';
import { recordKey } from '../kubernetes/key-record.ts';
import { isOnKubernetes, isSite, layoutOf, mounts, placeOf, type SiteLayout, siteFile } from '../layout.ts';
import { ports, type SiteNetwork, siteNetwork } from '../network.ts';
import { chooseSecretsDir } from '../publishing.ts';
import { composeYaml } from '../runtime/compose.ts';
import { createProject } from '../runtime/compose-project.ts';
import { createKubernetesFiles } from '../runtime/kubernetes.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { unitFiles } from '../runtime/systemd.ts';
import { needsNewDigestKey } from './digest-key.ts';
import { programs, readExistingSettings } from './existing-settings.ts';
import { keepEdits } from './keep-edits.ts';
import { choosePreset, type Preset, type PresetOptions } from './preset.ts';
import { type BuiltSettings, buildSettings } from './site-settings.ts';
import { helperScript, profilesYaml, userData } from './templates.ts';

export interface SiteOptions extends PresetOptions {
  readonly directory: string;
  /** Writes an existing site again. It keeps its keys, its profiles and the settings that `init` does not write. */
  readonly force: boolean;
  /** Switches the site to published profiles, and gives certs/operator.pem the admin role. A site that publishes does not need it. */
  readonly publish: boolean;
  readonly runtime: Runtime;
  /** True if a rootless engine runs the site's containers. */
  readonly isRootless?: boolean | undefined;
  /** Undefined if the site is new. */
  readonly revocations?: RevocationLookup | undefined;
  /** Runs after the last check and before the first write, and cancels by throwing. */
  readonly beforeWriting?: (preset: Preset) => Promise<void>;
  readonly now: Date;
}

export interface CreatedSite {
  /** True if the directory had neither settings nor a signing key, so that no node can have enrolled with this site. */
  readonly isNew: boolean;
  readonly preset: Preset;
  readonly settings: readonly BuiltSettings[];
  /** The paths of the copies of replaced and removed files. */
  readonly copies: readonly string[];
  /** The path of the key for the stored secrets, if the site had none. */
  readonly newDigestKey: string | undefined;
}

/**
 * Writes a site. Existing CAs, the signing key and the secret are reused, because deployed nodes depend on them.
 *
 * @throws CommandError before anything is written, if a file is in the way, or existing keys or settings are unusable
 */
export async function createSite(options: SiteOptions): Promise<CreatedSite> {
  const { directory, host, force, runtime, now, revocations } = options;
  const site = resolve(directory);
  const layout: SiteLayout = runtime === 'compose' ? 'compose' : 'flat';
  const path = (name: keyof typeof sitePaths) => siteFile(directory, sitePaths[name], layout);
  refuseKubernetesMove(directory, runtime);
  refuseConflicts(directory, layout, force);
  const existing = readExistingSettings(site, layout);
  const preset = choosePreset(site, existing, options);
  const publish = options.publish || preset.startsProduction;
  const secretsDir = await chooseSecretsDir(directory, layout, publish);
  const network = siteNetwork(host);
  const isNew = ![path('signingKey'), ...programs.map(path)].some((each) => existsSync(each));
  const plan = { site, layout, runtime, network, preset, isNew, secretsDir };
  const settings = programs.map((program) => buildSettings(program, existing[program], plan));
  const createsDigestKey = needsNewDigestKey(site, resolve(path('digestKey')));
  const seed = (await readIfExists(path('signingKey'))) ?? newKeyPair().seed.reveal();
  const signingKey = parseSiteKey(seed, path('signingKey'));
  const secrets = (await readIfExists(path('secret'))) ?? `${randomBytes(32).toString('base64url')}\n`;
  const secret = newestSecret(secrets, path('secret'));
  const keptToken = preset.hasToken ? await tokenToKeep(site, now, revocations) : undefined;
  // An invalid compose file must fail before anything is written.
  if (layout === 'compose') readPublishedPorts(directory);
  await options.beforeWriting?.(preset);

  if (layout === 'compose') {
    for (const mount of mounts) mkdirSync(join(directory, mount), { recursive: true });
    await createProject(directory);
  }
  for (const file of await createAuthorities(dirname(path('provisioner')), now))
    copyOwner(path('signingKey'), file);
  const { authority } = await makeDevelopmentCertificates({
    directory: join(directory, siteDirectories.certificates),
    hosts: [host.name],
    // Only a flag gives the role to a certificate that may have lost it.
    grantsAdmin: options.publish || (publish && !existsSync(path('operatorCert'))),
    revocations,
    keepsUnchecked: true,
    force,
    now,
  });

  const file = (name: keyof typeof sitePaths, text: string): NewFile => ({
    path: path(name),
    text,
    isPrivate: siteFiles.some((each) => each.path === sitePaths[name] && each.isSecret),
  });
  const keptIfPresent = [
    file('signingKey', seed),
    file('secret', secrets),
    file('revokedTokens', emptyRevocationList),
    file('profiles', profilesYaml(secretsDir !== undefined, preset.helper === 'starter')),
    file('caStatements', formatStatements([])),
  ].filter((each) => !existsSync(each.path));
  const files = [...keptIfPresent, file('publicKey', rawPublicKey(signingKey.key).toString('hex'))];
  if (createsDigestKey) files.push(file('digestKey', `${randomBytes(32).toString('hex')}\n`));
  if (preset.hasToken) {
    const token = keptToken ?? (await issueUnlimitedToken(authority.certificatePem, secret, signingKey, now));
    files.push(file('token', token), file('userData', userData(network, token)));
  }
  for (const { path, text } of settings) files.push({ path, text, isPrivate: false });
  if (preset.helper === 'starter') files.push({ ...file('helper', helperScript), isProgram: true });
  if (layout === 'compose')
    files.push(file('compose', composeYaml(directory, publishedPorts(network), options.isRootless)));

  const units = runtime === 'systemd' ? unitFiles() : [];
  const copies = keepEdits(directory, [...files, ...units], preset.removedFiles, now);
  for (const each of files) await writeAtomically(each, force);
  for (const each of preset.removedFiles) rmSync(each);
  if (existsSync(path('digestKey'))) copyOwner(path('signingKey'), path('digestKey'));
  if (preset.hasToken) copyOwner(path('signingKey'), path('token'));
  if (runtime === 'kubernetes') await createKubernetesFiles(directory);
  if (runtime === 'kubernetes' && isNew) await recordKey(site);
  return { isNew, preset, settings, copies, newDigestKey: createsDigestKey ? path('digestKey') : undefined };
}

async function issueUnlimitedToken(
  authorityPem: string,
  secret: Secret,
  signingKey: SigningKey,
  now: Date,
): Promise<string> {
  const nowSeconds = Math.floor(now.getTime() / 1000);
  const expiresAt = nowSeconds + lifetimeDays.token * 86_400;
  const pin = pinOf(new X509Certificate(authorityPem));
  return await mintProvisioningToken({ secret, ...pin, expiresAt }, signingKey, nowSeconds);
}

function publishedPorts({ listenHost }: SiteNetwork): PublishedPorts {
  const at = (port: number) => formatHostPort(listenHost, port);
  return { reports: at(ports.reports), discovery: at(ports.discovery), provisioner: at(ports.provisioner) };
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
      'Otherwise choose another directory, or pass --force to reset the settings that init writes, keeping a copy of each file.',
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
