// Implements the agent's platform for a simulated machine whose whole disk is one folder. It creates a configuration's
// directories there without their owners and modes, keeps no originals, and leaves directories that are dropped.

import { createHash, hash } from 'node:crypto';
import { join, posix } from 'node:path';
import type { Facts } from '../../../shared/agent/core/inventory.ts';
import { digestOfFacts } from '../../../shared/agent/core/inventory.ts';
import type { FilePlan, FilePlanRequest, Platform, SslFolder } from '../../../shared/agent/core/platform.ts';
import type { Release } from '../../../shared/agent/core/release.ts';
import type { Files } from '../../../shared/agent/state/files.ts';
import {
  certificateName,
  csrKeyFile,
  seedFile,
  serverTokenFile,
  settingsFile,
  sslFolder,
} from '../../../shared/agent/state/layout.ts';
import {
  type CommittedConfiguration,
  failActivation,
  type PendingUpdate,
} from '../../../shared/agent/state/node-state.ts';
import type { NodeStore } from '../../../shared/agent/state/node-store.ts';
import { enablesProvisioning, parseSettings } from '../../../shared/agent/state/settings.ts';
import { acceptedUpdate, promoteUpdate } from '../../../shared/agent/state/update.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import type { FileOrigins, FileRules } from '../../../shared/model/file-rules.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { defaultFileMode } from '../../../shared/model/node-files.ts';
import { ed25519KeyFromSeed, rawPublicKey } from '../../../shared/trust/raw-keys.ts';
import { formatSshKey } from '../../../shared/trust/ssh.ts';
import { factsOf } from './facts.ts';
import { helperFilesFolder, isHelperFile } from './helper-files.ts';
import type { MockManagement } from './management.ts';
import { Placement } from './placement.ts';
import { findSslFolder } from './ssl-folder.ts';

export interface MockPlatformOptions {
  readonly identity: Identity;
  /** The node's directory, absolute. */
  readonly directory: string;
  readonly files: Files;
  readonly upgradable: boolean;
  readonly upgradeTimeMs: number;
  /** Undefined unless the node is managed. */
  readonly management?: MockManagement | undefined;
  /** Default: the invented facts of an unmanaged node. */
  readonly facts?: (() => Facts) | undefined;
  /** Returns true if an injected fault fails this activation. */
  readonly failsActivation?: (run: 'provision' | PendingUpdate['kind']) => boolean;
  readonly clock: Clock;
}

/** A release that fault injection has marked: the upgrade succeeds but leaves the version unchanged. */
export interface IneffectiveRelease extends Release {
  readonly ineffective: true;
}

/** The credential that each of the node's own keys belongs to. */
const credentialsOfKey: Readonly<Record<string, readonly string[]>> = {
  [seedFile]: [serverTokenFile],
  [csrKeyFile]: [`${sslFolder}/${certificateName}`],
};

export class MockPlatform implements Platform {
  /** Each scan reads every file, and one process can have thousands of nodes. */
  readonly scanIntervalMs = 60_000;
  readonly #options: MockPlatformOptions;
  #sshHostKey: string | undefined;

  constructor(options: MockPlatformOptions) {
    this.#options = options;
  }

  get configDirectory(): string {
    return this.#options.directory;
  }

  get management(): Platform['management'] {
    const { management } = this.#options;
    return management && { architecture: management.architecture };
  }

  get upgrade(): Platform['upgrade'] {
    const { upgradable, upgradeTimeMs, clock } = this.#options;
    if (!upgradable) return undefined;
    return async (release, signal) => {
      await sleep(clock, upgradeTimeMs, signal);
      return 'ineffective' in release ? undefined : release.version;
    };
  }

  async readFacts(): Promise<Facts> {
    return this.#facts();
  }

  factsDigest(): string {
    return digestOfFacts(this.#facts().factsJson);
  }

  #facts(): Facts {
    return this.#options.facts?.() ?? factsOf(this.#options.identity);
  }

  fileRules(): FileRules {
    return { configDir: '/', allowed: ['/'], denied: [], services: [], nodeHooks: false, links: [] };
  }

  /** A mock node has no files of its own, so it removes every file that a configuration drops. */
  fileOrigins(): FileOrigins {
    return { restorable: [], permanent: [], links: [] };
  }

  hashFile(path: string): Promise<string | undefined> {
    return this.#read(path, (content) => hash('sha256', content));
  }

  readCredentialFile(path: string): Promise<string | undefined> {
    return this.#read(path, String);
  }

  #read(path: string, convert: (content: Buffer) => string): Promise<string | undefined> {
    const { files, directory } = this.#options;
    return files.read(join(directory, path)).then(
      (content) => (content === undefined ? '' : convert(content)),
      () => undefined,
    );
  }

  /** Derives the key from the identity, so that it is the same at every boot. */
  async readSshHostKey(): Promise<string> {
    const seed = createHash('sha256').update(this.#options.identity).digest();
    this.#sshHostKey ??= formatSshKey({
      type: 'ssh-ed25519',
      fields: [rawPublicKey(ed25519KeyFromSeed(seed))],
    });
    return this.#sshHostKey;
  }

  resolveSslDir(sslDir: string): SslFolder {
    return findSslFolder(sslDir, this.#options.directory);
  }

  /** Ignores owners, special mode bits and the modes of directories: a mock node must not affect the machine that runs it. */
  async planFiles(request: FilePlanRequest): Promise<FilePlan> {
    const { standardFiles, keptFiles = [], helperFiles, helperDirectories, renewed } = request;
    // A renewal can name a file by the path that the node has reported.
    const isPlaced = (path: string) =>
      isHelperFile({ path }) && renewed?.files.some((file) => file.path === path);
    const files = [
      ...standardFiles,
      ...keptFiles,
      ...helperFiles.map(({ path, content, mode = defaultFileMode }) => ({
        path: isPlaced(path) ? path : posix.join(helperFilesFolder, path),
        content,
        mode: (mode & 0o777) | 0o400,
      })),
    ];
    const directories = helperDirectories.map(({ path, mode }) => ({
      path: posix.join(helperFilesFolder, path, '.'),
      mode,
    }));
    return { files, directories };
  }

  async activate(store: NodeStore, provisioningByDefault: boolean): Promise<boolean> {
    const { directory, files } = this.#options;
    await this.#activateUpdate(store);
    const present = await files.list(directory);
    if (present.length === 0) return true;
    await this.#activateConfiguration(store, present);
    const { configuration } = store.state;
    const hasHelperFiles =
      configuration?.status !== 'WITHDRAWN' && configuration?.files.some(isHelperFile) === true;
    const settings = await files.read(join(directory, settingsFile));
    if (settings === undefined) return !hasHelperFiles;
    return enablesProvisioning(parseSettings(settings.toString()), { provisioningByDefault, hasHelperFiles });
  }

  async #activateConfiguration(store: NodeStore, present: readonly string[]): Promise<void> {
    const { directory, files, management } = this.#options;
    const { configuration } = store.state;
    const placement = new Placement(directory, files);
    if (configuration?.status !== 'COMMITTED') return await placement.removeAllBut(configuration, present);
    const fails = this.#options.failsActivation?.('provision') === true;
    await management?.recordHooks(undefined, configuration, fails);
    if (fails) {
      await placement.removeAllBut({ ...configuration, status: 'WITHDRAWN' }, present);
      return await this.#recordFailure(store, configuration);
    }
    await placement.removeAllBut(configuration, present);
    await placement.install(configuration);
    if (management === undefined) return;
    await management.record(configuration.managed);
    await store.save((state) => management.withRelease(state, configuration.managed));
  }

  /** An update fails before any file changes, so one that was interrupted after that is always completed. */
  async #activateUpdate(store: NodeStore): Promise<void> {
    const { directory, files, management, failsActivation, clock } = this.#options;
    const update = acceptedUpdate(store.state);
    if (update === undefined) return;
    const placement = new Placement(directory, files);
    const canFail = failsActivation !== undefined && !(await placement.hasBegun(update));
    const fails = canFail && failsActivation(update.kind);
    await management?.recordHooks(store.state.configuration, update, fails);
    if (fails) return await this.#recordFailure(store, update);
    await store.installPendingKeys((key) => credentialsOfKey[key] ?? []);
    if (update.kind === 'update') await placement.removeAllBut(update, await files.list(directory));
    await placement.install(update, update.kind === 'renewal');
    if (update.kind === 'update') await management?.record(update.managed);
    await store.save((state) => {
      const promoted = promoteUpdate(state, clock.now());
      return management?.withRelease(promoted, update.managed) ?? promoted;
    });
  }

  #recordFailure(store: NodeStore, { runId }: CommittedConfiguration): Promise<void> {
    const failure = { runId, message: 'fault injected by the mock node' };
    return store.save((state) => failActivation(state, failure, this.#options.clock.now()));
  }
}
