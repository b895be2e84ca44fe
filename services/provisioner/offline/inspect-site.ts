// Opens the credentials, secrets and profiles of a backup as a provisioner does at its start. It contacts no database,
// Vault or other service, and runs no helper.

import type { Clock } from '../../../shared/async/clock.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { ignoreErrors, messageOf } from '../../../shared/errors.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { warningsTo } from '../../../shared/process/config-check.ts';
import type { loadSettingsOnly } from '../config.ts';
import { loadBundle } from '../content/profiles/bundle.ts';
import { ProfileFiles, readBounded } from '../content/profiles/files.ts';
import { type LoadedProfiles, loadProfiles } from '../content/profiles/load.ts';
import { isPerNode } from '../content/profiles/secret-values.ts';
import { keyIdOf } from '../content/profiles/secrets/cipher.ts';
import { KeyFit } from '../content/profiles/secrets/key-fit.ts';
import { hasSecretFile } from '../content/profiles/secrets/read.ts';
import { SiteSecrets } from '../content/profiles/secrets/site-secrets.ts';
import { mixedScopeProblem } from '../content/profiles/secrets/stored-secrets.ts';
import { readTokenFile } from '../content/tokens/token-file.ts';
import { openTrust } from '../startup/trust.ts';
import type { Progress } from '../state/store/transfer.ts';
import { readDigestKey, readDigestKeyFile } from '../updates/deliveries/digest-key.ts';
import type { Publication } from '../updates/revisions/revision-store.ts';
import { openStoredValues, type ReadSpace, readCurrentRevision } from './inspected-entries.ts';

export type Settings = ReturnType<typeof loadSettingsOnly>;

export interface Findings {
  /**
   * Receives each reason why the site would not work.
   *
   * @param settingsOf the service whose settings file is the cause, if one is
   */
  readonly fail: (problem: string, settingsOf?: 'discovery' | 'provisioner') => void;
  readonly warn: (warning: string) => void;
}

export interface InspectionContext extends Findings {
  /** The directory with the backup's files. */
  readonly directory: string;
  /** Converts a path that the profiles name to the path of the backup's file. */
  readonly hostPathOf: (path: string) => string;
  readonly clock: Clock;
  readonly progress: Progress;
}

export interface ProfileFacts {
  readonly count: number;
  /** Undefined if the profiles come from a file. */
  readonly publication: Pick<Publication, 'id' | 'by' | 'at'> | undefined;
  /** The number of secrets that the profiles list. */
  readonly secrets: number;
  /** The files of those that are per node. Undefined if the secrets are outside the site. */
  readonly nodeSecretFiles: number | undefined;
}

export interface Inspection {
  /** The values of stored secrets. */
  readonly secretValues: number;
  /** Undefined if the site has none, or if they failed to load. */
  readonly profiles: ProfileFacts | undefined;
}

/** The number of stored values of each secret. */
type StoredCounts = ReadonlyMap<string, number>;

/**
 * Continues after a failure, so that one run reports all problems.
 *
 * @param read undefined if the store failed to load
 */
export async function inspectSite(
  settings: Settings,
  read: ReadSpace | undefined,
  context: InspectionContext,
): Promise<Inspection> {
  await checkCredentials(settings, context);
  const checked =
    read && (await attempt(context, 'the store', () => checkStoredSecrets(settings, read, context)));
  const stored: StoredCounts = checked ?? new Map();
  const profiles = await attempt(context, 'the profiles', () =>
    settings.publish
      ? read && inspectRevision(settings, read, stored, context)
      : inspectFile(settings, context),
  );
  return { secretValues: [...stored.values()].reduce((sum, each) => sum + each, 0), profiles };
}

/** Reports a failure, unless a stop signal has caused it. */
export async function attempt<T>(
  { fail, progress }: InspectionContext,
  subject: string,
  work: () => T | Promise<T>,
): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    progress.signal?.throwIfAborted();
    const problems =
      error instanceof ConfigError ? error.problems : [{ path: '', message: messageOf(error) }];
    for (const { path, message } of problems) fail(`${path || subject}: ${message}`);
    return undefined;
  }
}

async function checkCredentials(settings: Settings, context: InspectionContext): Promise<void> {
  const { token_file: tokenFile, digest_key_file: digestKeyFile, certificates, features } = settings;
  if (tokenFile !== undefined) await attempt(context, 'token_file', () => readTokenFile(tokenFile));
  if (digestKeyFile !== undefined)
    await attempt(context, 'digest_key_file', () => readDigestKeyFile(digestKeyFile));
  const config = {
    ...settings,
    tokens: [],
    certificates: { ...certificates, vault: { ...certificates.vault, url: undefined } },
    features: {
      ...features,
      jwt: features.jwt || features.ed25519,
      // This loads jwt_signing_key, which also signs the limited tokens of a site with node keys.
      ed25519: features.ed25519 || settings.node_keys !== 'off',
    },
  };
  const { clock } = context;
  const log = warningsTo('provisioner', context.warn);
  const trust = await attempt(context, 'the keys', () => openTrust(config, { clock, log, strict: true }));
  trust?.close();
}

/** Reports the values that the backup's key does not decrypt, and keeps none in memory. */
async function checkStoredSecrets(
  { digest_key_file: keyFile }: Settings,
  read: ReadSpace,
  { fail }: InspectionContext,
): Promise<StoredCounts> {
  const key = keyFile === undefined ? undefined : ignoreErrors(() => readDigestKey(keyFile));
  const fit = new KeyFit();
  const counts = new Map<string, number>();
  const shared = new Set<string>();
  const damage = new Map<string, string>();
  for await (const stored of openStoredValues(read('secrets'), key)) {
    const { name, node, value, otherKey } = stored;
    fit.add(stored);
    counts.set(name, (counts.get(name) ?? 0) + 1);
    if (node === undefined) shared.add(name);
    if ('problem' in value && otherKey === undefined) damage.set(name, value.problem);
  }
  for (const problem of damage.values()) fail(problem);
  for (const name of shared) if (counts.get(name) !== 1) fail(mixedScopeProblem(name));
  const mismatch = fit.describeMismatch(key && keyIdOf(key));
  // The check of the credentials reports an unusable file.
  if (mismatch !== undefined && key !== undefined) fail(mismatch);
  if (mismatch !== undefined && keyFile === undefined) fail(mismatch, 'provisioner');
  return counts;
}

async function inspectRevision(
  settings: Settings,
  read: ReadSpace,
  stored: StoredCounts,
  context: InspectionContext,
): Promise<ProfileFacts | undefined> {
  const revision = await readCurrentRevision(read);
  if (revision === undefined) {
    context.warn('the site publishes its profiles, but the backup has no revision');
    return undefined;
  }
  const { set } = await loadBundle(revision.bundle);
  const secrets = await readSecrets({ set, secretsDirectory: settings.secrets_dir }, stored, context);
  return { count: set.profiles.length, publication: revision.publication, ...secrets };
}

async function inspectFile(
  settings: Settings,
  context: InspectionContext,
): Promise<ProfileFacts | undefined> {
  if (settings.profiles === undefined) return undefined;
  const files = new ProfileFiles(settings.profiles, readBounded, context.hostPathOf);
  const loaded = await loadProfiles(files, undefined, { secrets: 'MASK', needsSecretsDir: 'ALWAYS' });
  return {
    count: loaded.set.profiles.length,
    publication: undefined,
    ...(await readSecrets(loaded, new Map(), context)),
  };
}

async function readSecrets(
  { set, secretsDirectory }: Pick<LoadedProfiles, 'set' | 'secretsDirectory'>,
  stored: StoredCounts,
  { directory, progress, warn, fail }: InspectionContext,
): Promise<Pick<ProfileFacts, 'secrets' | 'nodeSecretFiles'>> {
  const secrets = set.secrets.size;
  const isStored = (name: string) => stored.has(name);
  const inFiles = [...set.secrets.keys()].filter((name) => !isStored(name));
  // Such a directory is usually filled by a secret manager, and the provisioner starts without it.
  if (inFiles.length > 0 && secretsDirectory !== undefined && !isWithin(secretsDirectory, directory)) {
    warn(`secrets_dir: ${secretsDirectory} is outside the site, so the backup lacks the profiles' secrets`);
    return { secrets, nodeSecretFiles: undefined };
  }
  let nodeSecretFiles = 0;
  // Reading one at a time limits the memory, and the delay of a stop signal.
  for (const name of inFiles) {
    progress.signal?.throwIfAborted();
    const files = await SiteSecrets.read(secretsDirectory, [name]);
    for (const { message } of files.problems) fail(`the secret ${name}: ${message}`);
    const value = files.addTo(set, undefined).secrets.get(name);
    if (isPerNode(value)) nodeSecretFiles += value.byIdentity.size;
  }
  for (const name of [...set.secrets.keys()].filter(isStored))
    if (await hasSecretFile(secretsDirectory, name))
      fail(`the secret ${name} is both stored and in secrets_dir`);
  return { secrets, nodeSecretFiles };
}
