// Executes Configure: verifies a validated configuration against the node's keys, then commits it.

import type { RunId } from '../../model/identity.js';
import type { X25519Pair } from '../../trust/key-transfer.js';
import {
  adoptConfiguration,
  commitConfiguration,
  isAlreadyCommitted,
  type NodeState,
} from '../state/node-state.js';
import type { OwnKeys, Staged } from '../state/node-store.js';
import { enablesProvisioning } from '../state/settings.js';
import type { Admission } from './admission.js';
import type { AgentOptions } from './agent-options.js';
import { readSettings } from './arguments.js';
import type { CertificateKeys } from './certificate-keys.js';
import { type Configuration, filesOf, type ValidatedConfiguration } from './configuration.js';
import { matchNodeKeys } from './key-match.js';
import type { CommitGuard, MutationLock } from './mutation-lock.js';
import { RefusedError } from './refusal.js';

export interface CommitterOptions
  extends Pick<
    AgentOptions,
    'store' | 'clock' | 'platform' | 'provisioning' | 'provisioningByDefault' | 'onCommitted'
  > {
  readonly admission: Admission;
  readonly mutations: MutationLock;
  readonly certificateKeys: CertificateKeys;
}

const noKeys: OwnKeys = { seed: undefined, csrKeyPem: undefined };

export class ConfigurationCommitter {
  readonly #options: CommitterOptions;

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
    const { digest, tlsKey } = configuration;
    const keyFile = tlsKey && this.#options.certificateKeys.resolve(tlsKey);
    const validated = await this.#checkAgainstKeys(configuration, ecdhKeyPair);
    if (isAlreadyCommitted(store.state, digest)) {
      await mutations.save((state) => adoptConfiguration(state, runId, clock.now()), guard);
      return;
    }
    const { files, directories } = await platform.planFiles({
      sslFolder: validated.sslFolder,
      standardFiles: filesOf(configuration, validated),
      helperFiles: configuration.files.concat(keyFile ?? []),
      helperDirectories: configuration.directories,
      readOwnKeys: () => store.readOwnKeys(),
    });
    const hasHelperFiles = configuration.files.length > 0;
    const enables = enablesProvisioning(validated.settings, { provisioningByDefault, hasHelperFiles });
    const commit = (state: NodeState, staged: Staged) => {
      const next = {
        digest,
        ...staged,
        ...(directories.length > 0 && { directories }),
        enablesProvisioning: enables || undefined,
      };
      return admission.siteLock.applyTo(commitConfiguration(state, runId, next, clock.now()));
    };
    await store.saveWithFiles(files, commit, guard);
    onCommitted();
  }

  /** @throws RefusedError if the configuration does not match the node's keys */
  async #checkAgainstKeys(
    configuration: Configuration,
    ecdhKeyPair: X25519Pair | undefined,
  ): Promise<ValidatedConfiguration> {
    const { store, platform } = this.#options;
    const read = readSettings(configuration.configurationJson);
    const ssl = platform.resolveSslDir(configuration.sslDir);
    if (!read.ok || !ssl.ok) throw new Error('the configuration reached the commit without validation');
    const { certificatePem, serverJwt } = configuration;
    const own = certificatePem === '' && serverJwt === '' ? noKeys : await store.readOwnKeys();
    const match = matchNodeKeys(configuration, ssl.folder, { ecdhKeyPair, ...own });
    if (!match.ok) throw new RefusedError(match.refusal);
    return { settings: read.settings, sslFolder: ssl.folder, privateKeyPem: match.privateKeyPem };
  }
}
