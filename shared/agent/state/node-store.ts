// The state of one node on disk, such that a crash at any moment leaves all of the old or all of the new.
// A configuration is written to a staging folder and synced; renaming the manifest that names it is the
// commit. A start rolls a committed one forward, into place, and discards what no manifest names.

import { createHash } from 'node:crypto';
import { dirname, join } from 'node:path';
import { Semaphore } from '../../async/semaphore.js';
import type { Identity } from '../../identity.js';
import type { FileContent, Files } from './files.js';
import { removeKeys, writeKeys } from './key-files.js';
import {
  csrFile,
  csrKeyFile,
  manifestPath,
  seedFile,
  stagedPath,
  stagingDirectory,
  stagingPrefix,
  stateDirectory,
} from './layout.js';
import { decodeManifest, encodeManifest } from './manifest.js';
import {
  type CommittedConfiguration,
  freshState,
  type ManifestFile,
  type NodeState,
  outdated,
} from './node-state.js';
import { started } from './start.js';

/** A configuration in its staging folder, not committed. */
export type Staged = Pick<CommittedConfiguration, 'staging' | 'files'>;

/** The keys that a node made itself, as they are on its disk. */
export interface OwnKeys {
  /** What server.seed holds; undefined where there is none. */
  readonly seed: string | undefined;
  /** PEM of the private key of the certificate signing request; undefined where there is none. */
  readonly csrKeyPem: string | undefined;
  /** The request itself, PEM. */
  readonly csrPem?: string | undefined;
}

/** How a node has come up. */
export interface Start {
  readonly provisioning: boolean;
  /** This is the first start since its release was replaced. */
  readonly upgraded: boolean;
}

export interface NodeStoreOptions {
  readonly identity: Identity;
  /** The node's own folder; made when first written to. */
  readonly directory: string;
  readonly files: Files;
  /** Bounds how many nodes use the disk at once. */
  readonly disk: Semaphore;
}

const concurrentWrites = 16;

export class NodeStore {
  readonly #directory: string;
  readonly #files: Files;
  readonly #disk: Semaphore;
  readonly #turn = new Semaphore(1);
  #state: NodeState;
  #made = false;
  #stagings = 0;
  #closed = false;

  constructor(options: NodeStoreOptions) {
    this.#directory = options.directory;
    this.#files = options.files;
    this.#disk = options.disk;
    this.#state = freshState(options.identity);
  }

  /** What was last committed. */
  get state(): NodeState {
    return this.#state;
  }

  /**
   * Reads the manifest. A node that has none keeps its fresh state.
   *
   * @throws ManifestError if the manifest is invalid; file system errors
   */
  load(): Promise<void> {
    return this.#exclusively(async () => {
      const manifest = await this.#files.read(manifestPath(this.#directory));
      if (manifest === undefined) return;
      this.#state = decodeManifest(manifest.toString());
      this.#made = true;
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
  async open(activate: () => Promise<boolean>, now: () => number): Promise<Start> {
    await this.load();
    const { upgraded } = this.#state;
    const provisioning = await activate();
    await this.save((state) => started(state, provisioning, now()));
    await this.#exclusively(() => this.#discardAllStaged());
    return { provisioning, upgraded };
  }

  /**
   * Commits a transition. It is durable when this resolves.
   *
   * @param change gives the state that follows; the same object where nothing changes
   * @param beforeCommit called at the last moment; what it throws leaves everything as it was
   */
  save(change: (state: NodeState) => NodeState, beforeCommit?: () => void): Promise<void> {
    return this.#exclusively(async () => {
      const next = change(this.#state);
      if (next !== this.#state) await this.#write(next, beforeCommit);
    });
  }

  /**
   * Commits a transition that brings files. They are staged first, and wait in a folder of their own for the next
   * start to put them in place. Otherwise as {@link save}.
   *
   * @param change gives the state that follows, which names what was staged
   */
  async saveWithFiles(
    contents: readonly FileContent[],
    change: (state: NodeState, staged: Staged) => NodeState,
    beforeCommit?: () => void,
  ): Promise<void> {
    const staging = `${stagingPrefix}${++this.#stagings}`;
    const replaced = this.#state.configuration?.staging;
    try {
      const files = await this.#stage(staging, contents);
      await this.save((state) => change(state, { staging, files }), beforeCommit);
    } finally {
      for (const each of [staging, replaced]) if (each) await this.discardUnlessCommitted(each);
    }
  }

  /**
   * Puts new keys in place of the node's own. What was made for the ones before is withdrawn and removed first,
   * durably; where that fails, the keys stay as they were.
   *
   * @param keys the files
   * @param madeForOldOnes paths of the files to be gone before
   * @param change gives the state that follows once the keys are in place
   * @param beforeCommit called before anything is changed; what it throws leaves everything as it was
   */
  async replaceKeys(
    keys: readonly FileContent[],
    madeForOldOnes: readonly string[],
    change: (state: NodeState) => NodeState,
    beforeCommit: () => void,
  ): Promise<void> {
    const replaced = this.#state.configuration?.staging;
    await this.#exclusively(async () => {
      const next = outdated(this.#state, madeForOldOnes);
      if (next !== this.#state) await this.#write(next, beforeCommit);
      else beforeCommit();
      await this.#makeDirectory();
      await removeKeys(this.#files, this.#directory, madeForOldOnes);
      await writeKeys(this.#files, this.#directory, keys);
      await this.#write(change(this.#state));
    });
    if (replaced) await this.discardUnlessCommitted(replaced);
  }

  /** @returns the node's own keys; undefined where it has made none */
  readOwnKeys(): Promise<OwnKeys> {
    return this.#exclusively(async () => {
      const [seed, csr, csrKey] = await Promise.all(
        [seedFile, csrFile, csrKeyFile].map((path) => this.#files.read(join(this.#directory, path))),
      );
      return { seed: seed?.toString(), csrKeyPem: csr && csrKey?.toString(), csrPem: csr?.toString() };
    });
  }

  /**
   * Removes a configuration that was staged. What cannot be removed now is removed at the next start.
   *
   * @param staging name of its folder
   */
  async discardUnlessCommitted(staging: string): Promise<void> {
    if (staging === this.#state.configuration?.staging) return;
    await this.#files.remove(stagingDirectory(this.#directory, staging)).catch(() => {});
  }

  /** Resolves when nothing is being written any more; what is asked for later fails. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#turn.use(async () => {});
  }

  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closed) return Promise.reject(new Error('the store is closed'));
    return this.#turn.use(() => this.#disk.use(work));
  }

  async #stage(staging: string, contents: readonly FileContent[]): Promise<ManifestFile[]> {
    const folder = stagingDirectory(this.#directory, staging);
    return await this.#disk.use(async () => {
      await this.#makeDirectory();
      await this.#files.makeDirectory(folder);
      // Each write ends in an fsync. One at a time, 1,000 of them could outlast the deadline of Configure.
      const writers = new Semaphore(concurrentWrites);
      const results = await Promise.allSettled(
        contents.map(({ content, mode }, index) => {
          const path = stagedPath(this.#directory, staging, index);
          // The agent must be able to read a staged file, and nobody may run one with its privileges.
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

  /** Removes what was staged and not committed, replaced, or put in place. */
  async #discardAllStaged(): Promise<void> {
    const state = stateDirectory(this.#directory);
    for (const name of await this.#files.list(state)) {
      if (name.startsWith(stagingPrefix)) await this.#files.remove(join(state, name));
    }
  }

  /** The node's folder and its name in the folder above are durable before anything depends on them. */
  async #makeDirectory(): Promise<void> {
    if (this.#made) return;
    await this.#files.makeDirectory(stateDirectory(this.#directory));
    await this.#files.sync(this.#directory);
    await this.#files.sync(dirname(this.#directory));
    this.#made = true;
  }
}
