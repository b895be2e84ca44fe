// An in-memory file system that can lose power at any operation and then drops unsynced changes. Changes
// become durable in order, as on a journaling file system, but only a sync guarantees durability.

import { dirname } from 'node:path';
import type { Files } from '../../../shared/agent/state/files.ts';

interface File {
  readonly content: Buffer;
  readonly mode: number;
}

/** Maps paths to files. Folders map to undefined. */
export type Tree = Map<string, File | undefined>;

type Change = (tree: Tree) => void;

/** Simulates a power loss. This operation and all later ones fail until the reboot. */
export class PowerLossError extends Error {
  override readonly name = 'PowerLossError';
}

export class CrashingFiles implements Files {
  #durable: Tree = new Map([['/', undefined]]);
  #live: Tree = new Map(this.#durable);
  #unsynced: Change[] = [];
  #operations = 0;
  #crashAt = Number.POSITIVE_INFINITY;
  #dead = false;

  /** Awaited before each write. If it rejects, the write fails. */
  beforeWrite: (path: string) => Promise<void> = async () => {};

  /** Like `beforeWrite`, for removals. */
  beforeRemove: (path: string) => Promise<void> = async () => {};

  /** Like `beforeWrite`, for folder syncs. */
  beforeSync: (directory: string) => Promise<void> = async () => {};

  /** The number of mutating operations that have started. */
  get operations(): number {
    return this.#operations;
  }

  /** Schedules a crash during the nth mutating operation from now, counting from 1. */
  crashAt(operation: number): void {
    this.#crashAt = this.#operations + operation;
  }

  /**
   * Recovers from a crash or a killed process.
   *
   * @param kept given the number of unsynced changes, returns how many of them survive
   */
  reboot(kept: (unsynced: number) => number): void {
    const surviving = this.#unsynced.slice(0, kept(this.#unsynced.length));
    for (const change of surviving) change(this.#durable);
    this.#live = new Map(this.#durable);
    this.#unsynced = [];
    this.#crashAt = Number.POSITIVE_INFINITY;
    this.#dead = false;
  }

  /** Returns the current contents, even without power. */
  snapshot(): Tree {
    return new Map(this.#live);
  }

  /** Replaces the contents durably, even without power. */
  restore(tree: Tree): void {
    this.#durable = new Map(tree);
    this.#live = new Map(tree);
    this.#unsynced = [];
  }

  async read(path: string): Promise<Buffer | undefined> {
    this.#checkPower();
    return this.#live.get(path)?.content;
  }

  async mode(path: string): Promise<number | undefined> {
    this.#checkPower();
    return this.#live.has(path) ? (this.#live.get(path)?.mode ?? 0o700) : undefined;
  }

  async list(path: string): Promise<string[]> {
    this.#checkPower();
    const prefix = path === '/' ? '/' : `${path}/`;
    return [...this.#live.keys()]
      .filter((each) => each.startsWith(prefix) && each !== '/' && !each.slice(prefix.length).includes('/'))
      .map((each) => each.slice(prefix.length));
  }

  async makeDirectory(path: string): Promise<void> {
    this.#begin(() => {});
    for (let missing = path; !this.#live.has(missing); missing = dirname(missing)) {
      this.#change((tree) => tree.set(missing, undefined));
    }
  }

  async write(path: string, content: string | Buffer, mode: number): Promise<void> {
    await this.beforeWrite(path);
    const bytes = Buffer.from(content);
    const half = bytes.subarray(0, bytes.length / 2);
    this.#requireDirectory(dirname(path));
    this.#begin(() => this.#change((tree) => tree.set(path, { content: half, mode })));
    this.#change((tree) => tree.set(path, { content: bytes, mode }));
  }

  async rename(from: string, to: string): Promise<void> {
    const file = this.#live.get(from);
    if (file === undefined) throw missing(from);
    this.#requireDirectory(dirname(to));
    this.#begin(() => {});
    this.#change((tree) => tree.delete(from) && tree.set(to, file));
  }

  async remove(path: string): Promise<void> {
    await this.beforeRemove(path);
    const paths = [...this.#live.keys()].filter((each) => each === path || each.startsWith(`${path}/`));
    const removals = paths.reverse().map(
      (each): Change =>
        (tree) =>
          tree.delete(each),
    );
    const half = removals.splice(0, Math.floor(removals.length / 2));
    this.#begin(() => {
      for (const change of half) this.#change(change);
    });
    for (const change of [...half, ...removals]) this.#change(change);
  }

  async sync(directory: string): Promise<void> {
    await this.beforeSync(directory);
    this.#requireDirectory(directory);
    this.#begin(() => {});
    for (const change of this.#unsynced) change(this.#durable);
    this.#unsynced = [];
  }

  #begin(applyPartially: () => void): void {
    this.#checkPower();
    this.#operations++;
    if (this.#operations < this.#crashAt) return;
    applyPartially();
    this.#dead = true;
    throw new PowerLossError('simulated power loss');
  }

  #checkPower(): void {
    if (this.#dead) throw new PowerLossError('simulated power loss');
  }

  #change(change: Change): void {
    change(this.#live);
    this.#unsynced.push(change);
  }

  #requireDirectory(path: string): void {
    if (!this.#live.has(path) || this.#live.get(path) !== undefined) throw missing(path);
  }
}

function missing(path: string): Error {
  return Object.assign(new Error(`no such file or directory: ${path}`), { code: 'ENOENT' });
}
