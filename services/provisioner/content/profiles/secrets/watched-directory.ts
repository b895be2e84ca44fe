// Tracks a directory that has one secret for each node, without checking every file at every poll.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { versionOf } from '../../../../../shared/files/file-version.ts';
import type { Secret } from '../../../../../shared/trust/secret.ts';
import { ProfileError } from '../../../model/profile.ts';
import { describeReadError } from '../files.ts';
import {
  type MissingSecret,
  maxConcurrentReads,
  maxNodeSecrets,
  maxSecretBytes,
  type NodeSecrets,
  nodeFilesAmong,
} from '../secret-values.ts';
import { WatchedFile } from './watched-file.ts';

/** A write to an existing file does not change its directory, so each poll also checks this many files in turn. */
export const filesPerPoll = 250;

export class WatchedDirectory {
  readonly #path: string;
  /** By identity. */
  #files = new Map<string, WatchedFile>();
  /** The files that the next poll must check. */
  readonly #due = new Set<WatchedFile>();
  /** The identities whose turn has not come yet. */
  #round: string[] = [];
  #bytes = 0;
  /** The version at the last listing. Undefined before the first. */
  #version: string | undefined;
  /** Why the last listing failed. */
  #problem: string | undefined;
  #value: NodeSecrets | MissingSecret;

  constructor(path: string) {
    this.#path = path;
    this.#value = { directory: path, byIdentity: new Map() };
  }

  /** A snapshot, which later polls do not change. */
  get value(): NodeSecrets | MissingSecret {
    return this.#value;
  }

  /** Returns true if a change is not in use yet. In a large directory, it can miss a write to an existing file. */
  async hasChanged(): Promise<boolean> {
    if (this.#due.size > 0 || (await versionOf(this.#path)) !== this.#version) return true;
    if (this.#files.size > filesPerPoll) return false;
    return (await Promise.all([...this.#files.values()].map((file) => file.hasChanged()))).includes(true);
  }

  /** Returns true if the node's file still has this value. If the file has changed, the next poll checks it. */
  async isCurrent(identity: string, value: Secret): Promise<boolean> {
    const file = this.#files.get(identity);
    if (file === undefined) return false;
    if (!(await file.hasChanged())) return file.value === value;
    this.#due.add(file);
    return false;
  }

  /** Like {@link WatchedFile.poll}. */
  async poll(isImmediate = false): Promise<boolean> {
    let hasChanged = await this.#list();
    const turns = this.#nextTurns().filter((file) => !this.#due.has(file));
    const checked = new Set([...this.#due, ...turns]);
    if (await this.#pollFiles([...checked], isImmediate)) hasChanged = true;
    // A rotation usually rewrites many files.
    if (turns.some((file) => file.isSettling)) {
      const others = [...this.#files.values()].filter((file) => !checked.has(file));
      if (await this.#pollFiles(others, false)) hasChanged = true;
    }
    if (hasChanged) this.#value = this.#snapshot();
    return hasChanged;
  }

  /** Lists the directory if it has changed. Returns true if that has changed the value. */
  async #list(): Promise<boolean> {
    const version = await versionOf(this.#path);
    if (version === this.#version && this.#problem === undefined) return false;
    const previous = { files: this.#files, problem: this.#problem };
    const names = await this.#readNames();
    this.#version = version;
    this.#files = new Map(
      names.map((name) => [name, previous.files.get(name) ?? new WatchedFile(join(this.#path, name))]),
    );
    const added = [...this.#files].filter(([name]) => !previous.files.has(name));
    const removed = [...previous.files].filter(([name]) => !this.#files.has(name));
    for (const [, file] of removed) {
      this.#due.delete(file);
      this.#bytes -= file.bytes;
    }
    // If no name has changed, a file or the whole directory was replaced.
    for (const [, file] of added.length + removed.length > 0 ? added : this.#files) this.#due.add(file);
    return removed.length > 0 || this.#problem !== previous.problem;
  }

  async #readNames(): Promise<string[]> {
    try {
      const names = nodeFilesAmong(this.#path, await readdir(this.#path));
      this.#problem = undefined;
      return names.sort();
    } catch (error) {
      this.#problem =
        error instanceof ProfileError ? error.message : `${this.#path} ${describeReadError(error)}`;
      return [];
    }
  }

  /** Continues the round where the last poll stopped. */
  #nextTurns(): WatchedFile[] {
    if (this.#round.length === 0) this.#round = [...this.#files.keys()];
    return this.#round.splice(-filesPerPoll).flatMap((identity) => this.#files.get(identity) ?? []);
  }

  async #pollFiles(files: readonly WatchedFile[], isImmediate: boolean): Promise<boolean> {
    let hasChanged = false;
    for (let start = 0; start < files.length; start += maxConcurrentReads) {
      const batch = files
        .slice(start, start + maxConcurrentReads)
        .map((file) => this.#pollFile(file, isImmediate));
      if ((await Promise.all(batch)).includes(true)) hasChanged = true;
    }
    return hasChanged;
  }

  async #pollFile(file: WatchedFile, isImmediate: boolean): Promise<boolean> {
    const before = file.bytes;
    const room = Math.max(0, maxNodeSecrets.bytes - this.#bytes + before);
    const hasChanged = await file.poll(isImmediate, Math.min(maxSecretBytes, room));
    this.#bytes += file.bytes - before;
    if (file.isSettling) this.#due.add(file);
    else this.#due.delete(file);
    return hasChanged;
  }

  #snapshot(): NodeSecrets | MissingSecret {
    if (this.#problem !== undefined) return { problem: this.#problem };
    const read = [...this.#files].filter(([, file]) => file.isRead);
    return { directory: this.#path, byIdentity: new Map(read.map(([name, file]) => [name, file.value])) };
  }
}
