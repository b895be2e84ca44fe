// Executes Configure: verifies a validated configuration against the node's keys, then commits it.

import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { RunId } from '../../model/identity.ts';
import type { NodeFile } from '../../model/node-files.ts';
import type { X25519Pair } from '../../trust/key-transfer.ts';
import type { Validity } from '../state/credential-times.ts';
import { planRenewal, validityOf } from '../state/credential-times.ts';
import type { FileContent } from '../state/files.ts';
import { keyFilesOf, type OwnKeys } from '../state/key-files.ts';
import { grantsOfToken } from '../state/keys.ts';
import { rememberSecrets } from '../state/known-secrets.ts';
import { managedSettingsSchema } from '../state/managed-settings.ts';
import type { CredentialFile } from '../state/node-state.ts';
import {
  adoptConfiguration,
  type CommittedConfiguration,
  type CredentialTimes,
  commitConfiguration,
  isAlreadyCommitted,
  type NodeState,
  type PendingUpdate,
  pathsOf,
  withStage,
} from '../state/node-state.ts';
import type { Staged } from '../state/node-store.ts';
import { enablesProvisioning } from '../state/settings.ts';
import { commitUpdate } from '../state/update.ts';
import type { Admission } from './admission.ts';
import type { AgentOptions } from './agent-options.ts';
import { readSettings } from './arguments.ts';
import type { CertificateKeys } from './certificate-keys.ts';
import { type Configuration, filesOf, tlsKeysOf, type ValidatedConfiguration } from './configuration.ts';
import {
  privatePaths,
  readKeptFiles,
  secretPaths,
  sentCredentials,
  stayingCredentials,
} from './configured-credentials.ts';
import { matchNodeKeys } from './key-match.ts';
import type { CommitGuard, MutationLock } from './mutation-lock.ts';
import { RefusedError } from './refusal.ts';

export interface CommitterOptions
  extends Pick<
    AgentOptions,
    | 'store'
    | 'clock'
    | 'random'
    | 'platform'
    | 'provisioning'
    | 'provisioningByDefault'
    | 'onCommitted'
    | 'installation'
  > {
  readonly admission: Admission;
  readonly mutations: MutationLock;
  readonly certificateKeys: CertificateKeys;
}

const noKeys: OwnKeys = { seed: undefined, csrKeyPem: undefined };

export class ConfigurationCommitter {
  readonly #options: CommitterOptions;
  /** The keys of the latest update. They stay off the disk, because the installed credentials need the old ones. */
  #newKeys: (Partial<OwnKeys> & { readonly runId: RunId }) | undefined;

  constructor(options: CommitterOptions) {
    this.#options = options;
  }

  /** True if a restart now would bring the node up in provisioning mode. */
  get enablesProvisioning(): boolean {
    const { store, provisioning } = this.#options;
    const { configuration } = store.state;
    return configuration?.status === 'COMMITTED' ? configuration.enablesProvisioning === true : provisioning;
  }

  /**
   * Commits the configuration. If the same content is already committed, only reassigns it to this run.
   *
   * @param ecdhKeyPair the key pair from the most recent GetJwt, if there was one
   * @throws RefusedError; errors from the guard; file system errors
   */
  async commit(
    runId: RunId,
    configuration: Configuration,
    ecdhKeyPair: X25519Pair | undefined,
    guard: CommitGuard,
  ): Promise<void> {
    const { store, platform, admission, mutations, clock, provisioningByDefault, onCommitted } =
      this.#options;
    const { digest, keepOriginals, resetAttributes } = configuration;
    const helperFiles = this.#helperFiles(configuration);
    const hasCredential = configuration.certificatePem !== '' || configuration.serverJwt !== '';
    const own = hasCredential ? await store.readOwnKeys() : noKeys;
    const validated = this.#checkAgainstKeys(configuration, ecdhKeyPair, own);
    if (
      isAlreadyCommitted(store.state, digest) &&
      store.state.configuration?.keepOriginals === keepOriginals &&
      store.state.configuration?.resetAttributes === resetAttributes
    ) {
      await mutations.save((state) => adoptConfiguration(state, runId, clock.now()), guard);
      return;
    }
    const { files, directories, links } = await platform.planFiles({
      sslFolder: validated.sslFolder,
      standardFiles: filesOf(configuration, validated),
      helperFiles,
      helperDirectories: configuration.directories,
      readOwnKeys: () => store.readOwnKeys(),
      resetAttributes,
      managed: validated.managed,
    });
    const credentialFiles = sentCredentials(configuration, files);
    const hasHelperFiles = helperFiles.length > 0;
    const enables = enablesProvisioning(validated.settings, { provisioningByDefault, hasHelperFiles });
    const commit = (state: NodeState, staged: Staged) => {
      const next = {
        digest,
        ...staged,
        ...(directories.length > 0 && { directories }),
        keepOriginals,
        resetAttributes,
        managed: validated.managed,
        links,
        enablesProvisioning: enables || undefined,
        secretPaths: secretPaths(configuration, files),
        privatePaths: privatePaths(configuration, files),
        credentialFiles,
        credentials: this.#credentialTimes(configuration),
      };
      const informed = rememberSecrets(state, runId, configuration.secrets);
      return admission.siteLock.applyTo(commitConfiguration(informed, runId, next, clock.now()));
    };
    await store.saveWithFiles(withoutRepeats(files), commit, guard);
    onCommitted();
  }

  /** Keeps keys that an update has generated until its Configure. @throws errors from the guard */
  keepKeys(runId: RunId, keys: Partial<OwnKeys>, guard: CommitGuard): void {
    guard();
    this.#newKeys = { ...this.#keysOf(runId), ...keys, runId };
  }

  /** Stages an update or a renewal, with its keys, beside the installed configuration. Otherwise like {@link commit}. */
  async commitUpdate(
    runId: RunId,
    kind: PendingUpdate['kind'],
    configuration: Configuration,
    ecdhKeyPair: X25519Pair | undefined,
    guard: CommitGuard,
  ): Promise<void> {
    const { store, platform, mutations, clock, provisioningByDefault } = this.#options;
    const { digest, serverJwt, certificatePem, keyPem } = configuration;
    const { configuration: installed, pending } = store.state;
    if (installed?.status !== 'INSTALLED') throw new RefusedError({ reason: 'NOT_PROVISIONING' });
    if (pending?.runId === runId && pending.digest === digest)
      return await mutations.save((state) => withStage(state, runId, 'CONFIGURED', clock.now()), guard);
    const isRenewal = kind === 'renewal';
    const own: OwnKeys = {
      ...(await store.readOwnKeys()),
      ...this.#keysOf(runId),
      // A renewal replaces a key only together with its credential.
      ...(isRenewal && serverJwt === '' && { seed: undefined }),
      ...(isRenewal && (certificatePem === '' || keyPem !== '') && { csrKeyPem: undefined }),
    };
    const validated = this.#checkAgainstKeys(configuration, ecdhKeyPair, own);
    const keptFiles = isRenewal ? [] : await readKeptFiles(configuration, installed, platform);
    const helperFiles = this.#helperFiles(configuration);
    const hasHelperFiles = helperFiles.length + keptFiles.length > 0;
    if (!isRenewal && enablesProvisioning(validated.settings, { provisioningByDefault, hasHelperFiles }))
      throw new RefusedError({ reason: 'PROVISIONING_ENABLED' });
    const resetAttributes = isRenewal ? undefined : configuration.resetAttributes;
    const standardFiles = filesOf(configuration, validated);
    const { files, directories, links } = await platform.planFiles({
      sslFolder: validated.sslFolder,
      standardFiles,
      helperFiles,
      helperDirectories: configuration.directories,
      readOwnKeys: async () => own,
      renewed: isRenewal ? installed : undefined,
      keptFiles,
      resetAttributes,
      managed: validated.managed,
    });
    if (isRenewal) await this.#checkRenewal(installed, files, configuration);
    const staying = stayingCredentials(configuration, installed, isRenewal);
    const credentialFiles = sentCredentials(configuration, files)?.concat(staying);
    // A credential that was only found by its name may be a profile's own file, which no renewal replaces.
    const timed = staying.filter(({ terms }) => !isRenewal || terms !== undefined);
    const credentials = this.#credentialTimes(configuration, await this.#validityOf(timed, configuration));
    const replaces = pathsOf(installed);
    const keys = keyFilesOf(own, standardFiles);
    const distinct = withoutRepeats(files);
    const commit = (state: NodeState, staged: Staged) => {
      const next: PendingUpdate = {
        ...{ runId, kind, digest, replaces, status: 'COMMITTED', staging: staged.staging },
        files: staged.files.slice(0, distinct.length),
        keepOriginals: configuration.keepOriginals,
        resetAttributes,
        reconnectTimeoutMs: isRenewal ? undefined : configuration.reconnectTimeoutMs,
        managed: validated.managed,
        secretPaths: secretPaths(configuration, files),
        privatePaths: isRenewal ? undefined : privatePaths(configuration, files),
        // The paths of kept certificates are already resolved.
        links: links && [...new Set([...links, ...(keptFiles.length > 0 ? (installed.links ?? []) : [])])],
        keys: keys.map(({ path }) => path),
        directories: directories.length > 0 ? directories : undefined,
        credentials,
        credentialFiles,
      };
      const informed = isRenewal ? state : rememberSecrets(state, runId, configuration.secrets);
      return commitUpdate(informed, next, clock.now());
    };
    await store.saveWithFiles([...distinct, ...keys], commit, guard);
    this.#options.onCommitted();
  }

  /**
   * A provisioner that lists no credentials does not track which claims it delivered last, so it may not change them.
   *
   * @throws RefusedError if the renewal adds a file or makes such a change
   */
  async #checkRenewal(
    installed: CommittedConfiguration,
    files: readonly FileContent[],
    { serverJwt, credentials }: Configuration,
  ): Promise<void> {
    const token = serverJwt.trim();
    const refuse = (field: string, description: string) =>
      new RefusedError({ reason: 'ARGUMENT_INVALID', violations: [{ field, description }] });
    for (const { path, content } of files) {
      const old = installed.files.find((file) => file.path === path);
      if (old === undefined)
        throw refuse(
          'files',
          `${path} is not part of the installed configuration; only an update can add it`,
        );
      if (content !== token || credentials !== undefined) continue;
      const oldToken = await this.#options.store.readInstalled(old);
      const isIntact = createHash('sha256').update(oldToken).digest('hex') === old.sha256;
      if (isIntact && !isDeepStrictEqual(grantsOfToken(oldToken), grantsOfToken(token)))
        throw refuse(
          'server_jwt',
          'has other claims than the installed token; only an update can change them',
        );
    }
  }

  /** @throws RefusedError if a TLS key is not the node's */
  #helperFiles(configuration: Configuration): NodeFile[] {
    return configuration.files.concat(tlsKeysOf(configuration).map(this.#options.certificateKeys.resolve));
  }

  #keysOf(runId: RunId): Partial<OwnKeys> {
    return this.#newKeys?.runId === runId ? this.#newKeys : {};
  }

  /** Returns the dates of installed credentials, converted from the provisioner's clock to the node's. */
  async #validityOf(files: readonly CredentialFile[], { credentials }: Configuration): Promise<Validity[]> {
    const { installation, clock } = this.#options;
    if (files.length === 0 || credentials === undefined || installation === undefined) return [];
    const offsetMs = clock.now() - credentials.sentAt;
    return (await installation.read()).credentials.flatMap(({ path, issuedAt = 0, expiresAt }) =>
      expiresAt !== undefined && files.some((file) => file.path === path)
        ? { issuedAt: issuedAt + offsetMs, expiresAt: expiresAt + offsetMs }
        : [],
    );
  }

  /** Prefers the provisioner's duration to the dates in the credentials, because the node's clock may be wrong. */
  #credentialTimes(configuration: Configuration, staying: readonly Validity[] = []): CredentialTimes | null {
    const { clock, random } = this.#options;
    const { credentialsValidForMs: validForMs, serverJwt, certificatePem, tlsKey, files } = configuration;
    const now = clock.now();
    if (validForMs !== undefined)
      return planRenewal([...staying, { issuedAt: now, expiresAt: now + validForMs }], random);
    const issued = tlsKey && files.find(({ path }) => path === tlsKey.path.replace(/key\.pem$/, 'cert.pem'));
    const texts = [serverJwt, certificatePem, issued?.content.toString() ?? ''].filter((text) => text !== '');
    return planRenewal(
      texts.flatMap((text) => validityOf(text, now)),
      random,
    );
  }

  /** @throws RefusedError if the configuration does not match the node's keys */
  #checkAgainstKeys(
    configuration: Configuration,
    ecdhKeyPair: X25519Pair | undefined,
    own: OwnKeys,
  ): ValidatedConfiguration {
    const { platform } = this.#options;
    const read = readSettings(configuration.configurationJson);
    const ssl = platform.resolveSslDir(configuration.sslDir);
    if (!read.ok || !ssl.ok) throw new Error('the configuration reached the commit without validation');
    const match = matchNodeKeys(configuration, ssl.folder, { ecdhKeyPair, ...own });
    if (!match.ok) throw new RefusedError(match.refusal);
    const { managedJson } = configuration;
    const managed =
      managedJson === undefined ? undefined : managedSettingsSchema.parse(JSON.parse(managedJson));
    return { settings: read.settings, sslFolder: ssl.folder, privateKeyPem: match.privateKeyPem, managed };
  }
}

/** Returns the planned files with each path once. */
function withoutRepeats(files: readonly FileContent[]): FileContent[] {
  return [...new Map(files.map((file) => [file.path, file])).values()];
}
