// Opens a restored site's credentials, store and profiles as a single provisioner does at its start. It contacts no
// database, Vault or other service, and runs no helper.

import type { Clock } from '../../../shared/async/clock.js';
import { ConfigError } from '../../../shared/config-error.js';
import { ignoreErrors, messageOf } from '../../../shared/errors.js';
import { isWithin } from '../../../shared/model/file-rules.js';
import { warningsTo } from '../../../shared/process/config-check.js';
import type { loadSettingsOnly } from '../config.js';
import { loadBundle } from '../content/profiles/bundle.js';
import { ProfileFiles, readBounded } from '../content/profiles/files.js';
import { type LoadedProfiles, loadProfiles } from '../content/profiles/load.js';
import { firstProblemOf, isPerNode } from '../content/profiles/secret-values.js';
import { hasSecretFile } from '../content/profiles/secrets/read.js';
import { SecretStore } from '../content/profiles/secrets/secret-store.js';
import { SiteSecrets } from '../content/profiles/secrets/site-secrets.js';
import type { StoredSecrets } from '../content/profiles/secrets/stored-secrets.js';
import { readTokenFile } from '../content/tokens/token-file.js';
import { bindingSchema } from '../identity/bindings/bindings.js';
import { allPartitions } from '../model/partition.js';
import { loadPendingRestore } from '../restore/pending-restore.js';
import { openStores, type Stores } from '../startup/open-stores.js';
import { openTrust } from '../startup/trust.js';
import type { KeyedStore } from '../state/store/keyed-store.js';
import { loadLmdb } from '../state/store/local/lmdb-library.js';
import type { Progress } from '../state/store/transfer.js';
import { readDigestKeyFile } from '../updates/deliveries/digest-key.js';
import { type Publication, RevisionStore } from '../updates/revisions/revision-store.js';

type Settings = ReturnType<typeof loadSettingsOnly>;

export interface InspectionContext {
  /** The restored site's directory. */
  readonly directory: string;
  /** Converts a path that the profiles name to the path of its restored copy. */
  readonly hostPathOf: (path: string) => string;
  /** The folder with the snapshot and the request to load it. */
  readonly pendingRestore: string;
  /** A new directory, which takes the place of the settings' store. */
  readonly dataDir: string;
  readonly clock: Clock;
  readonly progress: Progress;
  readonly warn: (warning: string) => void;
  /** Receives each reason why the site would not work. */
  readonly fail: (problem: string) => void;
}

export interface StoreFacts {
  readonly boundNames: number;
  readonly retiredNames: number;
  readonly records: number;
  /** The values of stored secrets. */
  readonly secretValues: number;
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

/** A part is undefined if the site lacks it, or if it failed to load. */
export interface Inspection {
  readonly store: StoreFacts | undefined;
  readonly profiles: ProfileFacts | undefined;
}

/**
 * Continues after a failure, so that one run reports all problems.
 *
 * @throws LmdbLoadError, which is a problem of this host and not of the backup
 */
export async function inspectRestore(settings: Settings, context: InspectionContext): Promise<Inspection> {
  loadLmdb();
  await checkCredentials(settings, context);
  const stores = await attempt(context, 'the store', () => openRestoredStore(settings, context));
  try {
    const secrets =
      stores && (await attempt(context, 'the store', () => readStoredSecrets(settings, stores, context)));
    const store = stores && (await attempt(context, 'the store', () => countEntries(stores, secrets)));
    const profiles = await attempt(context, 'the profiles', () =>
      settings.publish
        ? inspectRevision(settings, stores?.keyed, secrets, context)
        : inspectFile(settings, context),
    );
    return { store, profiles };
  } finally {
    await stores?.close();
  }
}

/** Reports a failure, unless a stop signal has caused it. */
async function attempt<T>(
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

async function openRestoredStore({ site, events }: Settings, context: InspectionContext): Promise<Stores> {
  const { pendingRestore, dataDir, clock, progress } = context;
  const log = warningsTo('provisioner', context.warn);
  await loadPendingRestore(pendingRestore, { dataDir, site, url: undefined, clock, log }, progress);
  return await openStores({ data_dir: dataDir, site, events }, { clock, log, instance: 'dry-run' });
}

/** Reports each secret that the backup's key does not open. */
async function readStoredSecrets(
  { digest_key_file: keyFile }: Settings,
  { keyed }: Stores,
  { fail }: InspectionContext,
): Promise<StoredSecrets> {
  // The check of the credentials reports an unusable file.
  const key = keyFile === undefined ? undefined : ignoreErrors(() => readDigestKeyFile(keyFile));
  const stored = await new SecretStore(keyed, key, () => '').read();
  for (const name of stored.names) {
    const problem = firstProblemOf(stored.secret(name));
    if (problem !== undefined) fail(problem);
  }
  return stored;
}

async function countEntries(
  { keyed, records }: Stores,
  secrets: StoredSecrets | undefined,
): Promise<StoreFacts> {
  let boundNames = 0;
  let retiredNames = 0;
  for (const { value } of await keyed.load('bindings', allPartitions)) {
    const binding = bindingSchema.safeParse(value).data;
    // The provisioner treats an invalid entry as a retirement.
    if (binding === undefined || binding.retired !== undefined) retiredNames += 1;
    else if (binding.nodeKey !== undefined) boundNames += 1;
  }
  const counts = await records.count({});
  return {
    boundNames,
    retiredNames,
    records: counts.reduce((sum, { count }) => sum + count, 0),
    secretValues: secrets?.values.length ?? 0,
  };
}

async function inspectRevision(
  settings: Settings,
  keyed: KeyedStore | undefined,
  storedSecrets: StoredSecrets | undefined,
  context: InspectionContext,
): Promise<ProfileFacts | undefined> {
  if (keyed === undefined) return undefined;
  const revisions = new RevisionStore(keyed);
  const [publication] = (await revisions.history()).publications;
  if (publication === undefined) {
    context.warn('the site publishes its profiles, but the backup has no revision');
    return undefined;
  }
  const { set } = await loadBundle(await revisions.read(publication));
  const secrets = await readSecrets({ set, secretsDirectory: settings.secrets_dir, storedSecrets }, context);
  return { count: set.profiles.length, publication, ...secrets };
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
    ...(await readSecrets(loaded, context)),
  };
}

async function readSecrets(
  { set, secretsDirectory, storedSecrets }: Omit<LoadedProfiles, 'warnings'>,
  { directory, progress, warn, fail }: InspectionContext,
): Promise<Pick<ProfileFacts, 'secrets' | 'nodeSecretFiles'>> {
  const secrets = set.secrets.size;
  const isStored = (name: string) => storedSecrets?.secret(name) !== undefined;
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
