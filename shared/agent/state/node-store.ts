// Crash-safe storage for one node's state. A configuration is written to a staging folder and synced, and
// then committed by renaming the manifest that refers to it. The next start installs the committed
// configuration and discards all other staged files.

import { createHash } from 'node:crypto';
import { dirname, join, resolve } from 'node:path';
import { Semaphore } from '../../async/semaphore.ts';
import type { Identity } from '../../model/identity.ts';
import type { FileContent, Files } from './files.ts';
import { type OwnKeys, removeKeys, writeKeys } from './key-files.ts';
import {
  csrFile,
  csrKeyFile,
  manifestPath,
  seedFile,
  stagedPath,
  stagingDirectory,
  stagingPrefix,
  stateDirectory,
} from './layout.ts';
import { decodeManifest, encodeManifest } from './manifest.ts';
import {
  type CommittedConfiguration,
  initialState,
  invalidateConfiguration,
  type ManifestFile,
  type NodeState,
} from './node-state.ts';
import { completeStart } from './start.ts';

/** A configuration that is staged but not committed. */
export type Staged = Pick<CommittedConfiguration, 'staging' | 'files'>;

export interface StartResult {
  readonly provisioning: boolean;
  /** True for the first start after an upgrade. */
  readonly upgraded: boolean;
}

export interface NodeStoreOptions {
  readonly identity: Identity;
  /** The node's directory. It is created on the first write. */
  readonly directory: string;
  readonly files: Files;
  /** Limits how many nodes use the disk concurrently. */
  readonly disk: Semaphore;
}

const concurrentWrites = 16;

export class NodeStore {
  readonly #directory: string;
  readonly #files: Files;
  readonly #disk: Semaphore;
  readonly #mutex = new Semaphore(1);
  #state: NodeState;
  #directoryExists = false;
  #stagingCount = 0;
  #closed = false;

  constructor(options: NodeStoreOptions) {
    this.#directory = options.directory;
    this.#files = options.files;
    this.#disk = options.disk;
    this.#state = initialState(options.identity);
  }

  /** The last committed state. */
  get state(): NodeState {
    return this.#state;
  }

  /**
   * Reads the manifest. A node that has none keeps its initial state.
   *
   * @throws ManifestError if the manifest is invalid; file system errors
   */
  load(): Promise<void> {
    return this.#exclusively(async () => {
      const manifest = await this.#files.read(manifestPath(this.#directory));
      if (manifest === undefined) return;
      this.#state = decodeManifest(manifest.toString());
      this.#directoryExists = true;
    });
  }

  /**
   * Starts a boot: loads the manifest, lets `activate` install the committed configuration, records the
   * result, and discards all staged files.
   *
   * @param activate resolves to true if the node starts in provisioning mode
   * @param now returns Unix milliseconds
   * @throws ManifestError if the manifest is invalid; file system errors; errors from `activate`
   */
  async open(activate: () => Promise<boolean>, now: () => number): Promise<StartResult> {
    await this.load();
    const { upgraded } = this.#state;
    const provisioning = await activate();
    if (this.#state.pending?.status === 'INSTALLED') await this.installPendingKeys();
    await this.save((state) => completeStart(state, provisioning, now()));
    await this.#exclusively(() => this.#discardAllStaged());
    return { provisioning, upgraded };
  }

  /**
   * Commits a transition. It is durable when the promise resolves.
   *
   * @param change returns the next state, or the same object to skip the write
   * @param beforeCommit called immediately before the commit; if it throws, nothing changes
   */
  save(change: (state: NodeState) => NodeState, beforeCommit?: () => void): Promise<void> {
    return this.#exclusively(async () => {
      const next = change(this.#state);
      if (next !== this.#state) await this.#write(next, beforeCommit);
    });
  }

  /**
   * Stages files for the next start to install, then commits a transition like {@link save}.
   *
   * @param change returns the next state, which must refer to the staged files
   */
  async saveWithFiles(
    contents: readonly FileContent[],
    change: (state: NodeState, staged: Staged) => NodeState,
    beforeCommit?: () => void,
  ): Promise<void> {
    const staging = `${stagingPrefix}${++this.#stagingCount}`;
    const replaced = (this.#state.pending ?? this.#state.configuration)?.staging;
    try {
      const files = await this.#stage(staging, contents);
      await this.save((state) => change(state, { staging, files }), beforeCommit);
    } finally {
      for (const each of [staging, replaced]) if (each) await this.discardUnlessCommitted(each);
    }
  }

  /**
   * Replaces the node's own keys. First, and durably, withdraws a committed configuration and removes the
   * files that depend on the old keys. If that fails, the keys stay unchanged.
   *
   * @param obsoletePaths the files that depend on the old keys
   * @param change returns the state to commit after the keys are written
   * @param beforeCommit called before the first change; if it throws, nothing changes
   */
  async replaceKeys(
    keys: readonly FileContent[],
    obsoletePaths: readonly string[],
    change: (state: NodeState) => NodeState,
    beforeCommit: () => void,
  ): Promise<void> {
    const replaced = this.#state.configuration?.staging;
    await this.#exclusively(async () => {
      const next = invalidateConfiguration(this.#state, obsoletePaths);
      if (next !== this.#state) await this.#write(next, beforeCommit);
      else beforeCommit();
      await this.#makeDirectory();
      await removeKeys(this.#files, this.#directory, obsoletePaths);
      await writeKeys(this.#files, this.#directory, keys);
      await this.#write(change(this.#state));
    });
    if (replaced) await this.discardUnlessCommitted(replaced);
  }

  /**
   * Moves the pending update's keys over the node's own. After a crash, the next start repeats this safely.
   *
   * @param dependentsOf returns the files to remove before a key is replaced
   */
  installPendingKeys(dependentsOf: (key: string) => readonly string[] = () => []): Promise<void> {
    return this.#exclusively(async () => {
      const { pending } = this.#state;
      if (pending === undefined) return;
      for (const [index, key] of pending.keys.entries()) {
        const staged = stagedPath(this.#directory, pending.staging, pending.files.length + index);
        const target = join(this.#directory, key);
        await this.#files.makeDirectory(dirname(target));
        if ((await this.#files.mode(staged)) !== undefined) {
          await removeKeys(this.#files, this.#directory, dependentsOf(key));
          await this.#files.rename(staged, target);
        }
        for (const folder of new Set([dirname(target), this.#directory])) await this.#files.sync(folder);
      }
    });
  }

  /** Returns the text of an installed file, or an empty string if it cannot be read. */
  async readInstalled({ path }: ManifestFile): Promise<string> {
    const reading = this.#exclusively(() => this.#files.read(resolve(this.#directory, path)));
    return (await reading.catch(() => undefined))?.toString() ?? '';
  }

  readOwnKeys(): Promise<OwnKeys> {
    return this.#exclusively(async () => {
      const [seed, csr, csrKey] = await Promise.all(
        [seedFile, csrFile, csrKeyFile].map((path) => this.#files.read(join(this.#directory, path))),
      );
      return { seed: seed?.toString(), csrKeyPem: csr && csrKey?.toString(), csrPem: csr?.toString() };
    });
  }

  /**
   * Removes a staging folder unless the manifest refers to it. Ignores errors, because the next start removes
   * leftovers.
   *
   * @param staging the name of the folder
   */
  async discardUnlessCommitted(staging: string): Promise<void> {
    if (staging === this.#state.configuration?.staging || staging === this.#state.pending?.staging) return;
    await this.#files.remove(stagingDirectory(this.#directory, staging)).catch(() => {});
  }

  /** Waits for pending writes. Later operations fail. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#mutex.use(async () => {});
  }

  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closed) return Promise.reject(new Error('the store is closed'));
    return this.#mutex.use(() => this.#disk.use(work));
  }

  async #stage(staging: string, contents: readonly FileContent[]): Promise<ManifestFile[]> {
    const folder = stagingDirectory(this.#directory, staging);
    return await this.#disk.use(async () => {
      await this.#makeDirectory();
      await this.#files.makeDirectory(folder);
      // Each write ends in an fsync. One at a time, 1,000 of them could outlast the deadline of Configure.
      const writers = new Semaphore(concurrentWrites);
      const results = await Promise.allSettled(
        contents.map(({ content, mode = 0o600 }, index) => {
          const path = stagedPath(this.#directory, staging, index);
          // The agent must be able to read a staged file. Setuid and setgid bits are dropped, so that no user
          // can run the file with the agent's privileges.
          return writers.use(() => this.#files.write(path, content, (mode & 0o777) | 0o400));
        }),
      );
      for (const result of results) if (result.status === 'rejected') throw result.reason;
      await this.#files.sync(folder);
      return contents.map(({ content, ...file }) => ({
        path: file.path,
        sha256: createHash('sha256').update(content).digest('hex'),
        mode: file.mode,
        uid: file.uid,
        gid: file.gid,
      }));
    });
  }

  async #write(next: NodeState, beforeCommit?: () => void): Promise<void> {
    await this.#makeDirectory();
    const manifest = manifestPath(this.#directory);
    await this.#files.write(`${manifest}.new`, encodeManifest(next), 0o600);
    beforeCommit?.();
    await this.#files.rename(`${manifest}.new`, manifest);
    this.#state = next;
    await this.#files.sync(stateDirectory(this.#directory));
  }

  async #discardAllStaged(): Promise<void> {
    const state = stateDirectory(this.#directory);
    for (const name of await this.#files.list(state)) {
      if (name.startsWith(stagingPrefix)) await this.#files.remove(join(state, name));
    }
  }

  /** Creates the node's directory and syncs its directory entry before anything depends on it. */
  async #makeDirectory(): Promise<void> {
    if (this.#directoryExists) return;
    await this.#files.makeDirectory(stateDirectory(this.#directory));
    await this.#files.sync(this.#directory);
    await this.#files.sync(dirname(this.#directory));
    this.#directoryExists = true;
  }
}
