// Tracks one listed secret, whose path can be a shared file or a directory of the nodes' own files.

import { stat } from 'node:fs/promises';
import type { Secret } from '../../../../../shared/trust/secret.ts';
import { isPerNode, type ListedSecret } from '../secret-values.ts';
import { WatchedDirectory } from './watched-directory.ts';
import { WatchedFile } from './watched-file.ts';

export class WatchedSecret {
  readonly path: string;
  #watched: WatchedFile | WatchedDirectory;
  /** If the directory is missing, "cp FILE NAME" creates a file, which would give one node's secret to all. */
  #wasPerNode = false;
  #exists = false;

  constructor(path: string) {
    this.path = path;
    this.#watched = new WatchedFile(path);
  }

  get value(): NonNullable<ListedSecret> {
    const { value } = this.#watched;
    if (!this.#wasPerNode || isPerNode(value) || 'problem' in value) return value;
    return {
      problem: `${this.path} was a directory with a file for each node, and is now one file for all; restore the directory, or restart the provisioner to share the file`,
    };
  }

  /** Like `hasSecretFile`, as of the last poll. */
  get exists(): boolean {
    return this.#exists;
  }

  /** Returns true if a change is not in use yet. */
  hasChanged(): Promise<boolean> {
    return this.#watched.hasChanged();
  }

  /** Like {@link WatchedDirectory.isCurrent}. */
  async isCurrent(identity: string, value: Secret): Promise<boolean> {
    return this.#watched instanceof WatchedDirectory && (await this.#watched.isCurrent(identity, value));
  }

  /** Like {@link WatchedFile.poll}. */
  async poll(isImmediate = false): Promise<boolean> {
    const stats = await stat(this.path).catch(() => undefined);
    const isDirectory = stats?.isDirectory() ?? false;
    const isReplaced = isDirectory !== this.#watched instanceof WatchedDirectory;
    if (isReplaced)
      this.#watched = isDirectory ? new WatchedDirectory(this.path) : new WatchedFile(this.path);
    const hasChanged = await this.#watched.poll(isImmediate);
    this.#wasPerNode ||= isPerNode(this.#watched.value);
    const existed = this.#exists;
    this.#exists = isDirectory ? isPerNode(this.#watched.value) : stats !== undefined;
    return isReplaced || hasChanged || existed !== this.#exists;
  }
}
