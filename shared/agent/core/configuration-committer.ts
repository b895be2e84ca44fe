// What Configure does on a node in its turn: checks what came against the node's keys, and commits it. Its arguments
// were checked already (checks.ts).

import type { RunId } from '../../identity.js';
import type { X25519Pair } from '../../trust/key-transfer.js';
import { adopted, committed, type NodeState, waitsAlready } from '../state/node-state.js';
import type { OwnKeys, Staged } from '../state/node-store.js';
import { enablesProvisioning } from '../state/settings.js';
import type { Admission } from './admission.js';
import type { AgentOptions } from './agent-options.js';
import { readSettings } from './arguments.js';
import { type Checked, type Configuration, filesOf } from './configuration.js';
import { fitToKeys } from './key-fit.js';
import type { Gate, MutationLock } from './mutation-lock.js';
import { RefusedError } from './refusal.js';

export interface CommitterOptions
  extends Pick<
    AgentOptions,
    'store' | 'clock' | 'platform' | 'provisioning' | 'provisioningByDefault' | 'onCommitted'
  > {
  readonly admission: Admission;
  readonly mutations: MutationLock;
}

const noKeys: OwnKeys = { seed: undefined, csrKeyPem: undefined };

export class ConfigurationCommitter {
  readonly #options: CommitterOptions;

  constructor(options: CommitterOptions) {
    this.#options = options;
  }

  /** Whether the node, started with what is written, would be in provisioning mode. */
  get enablesProvisioning(): boolean {
    const { store, provisioning } = this.#options;
    const { configuration } = store.state;
    return configuration?.status === 'COMMITTED' ? configuration.enablesProvisioning === true : provisioning;
  }

  /**
   * The same content as the one that waits already changes only whose it is.
   *
   * @param exchange the pair of the last GetJwt; undefined before the first
   * @throws RefusedError; what the gate throws; errors of the file system
   */
  async commit(
    runId: RunId,
    configuration: Configuration,
    exchange: X25519Pair | undefined,
    gate: Gate,
  ): Promise<void> {
    const { store, platform, admission, mutations, clock, provisioningByDefault, onCommitted } =
      this.#options;
    const { digest } = configuration;
    const checked = await this.#checkAgainstKeys(configuration, exchange);
    if (waitsAlready(store.state, digest)) {
      await mutations.save((state) => adopted(state, runId, clock.now()), gate);
      return;
    }
    const files = await platform.planFiles({
      sslFolder: checked.sslFolder,
      standardFiles: filesOf(configuration, checked),
      helperFiles: configuration.files,
      readOwnKeys: () => store.readOwnKeys(),
    });
    const hasHelperFiles = configuration.files.length > 0;
    const enables = enablesProvisioning(checked.settings, { provisioningByDefault, hasHelperFiles });
    const commit = (state: NodeState, staged: Staged) => {
      const next = { digest, ...staged, enablesProvisioning: enables || undefined };
      return admission.siteLock.writtenInto(committed(state, runId, next, clock.now()));
    };
    await store.saveWithFiles(files, commit, gate);
    onCommitted();
  }

  /** @throws RefusedError where what came was not made for the node's keys */
  async #checkAgainstKeys(configuration: Configuration, exchange: X25519Pair | undefined): Promise<Checked> {
    const { store, platform } = this.#options;
    const read = readSettings(configuration.configurationJson);
    const ssl = platform.resolveSslDir(configuration.sslDir);
    if (!read.ok || !ssl.ok) throw new Error('the configuration was not checked');
    const { certificatePem, serverJwt } = configuration;
    const own = certificatePem === '' && serverJwt === '' ? noKeys : await store.readOwnKeys();
    const fit = fitToKeys(configuration, ssl.folder, { exchange, ...own });
    if (!fit.ok) throw new RefusedError(fit.refusal);
    return { settings: read.settings, sslFolder: ssl.folder, privateKeyPem: fit.privateKeyPem };
  }
}
