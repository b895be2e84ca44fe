// An in-memory file system for nodes without --dir. It survives reboots but not the process. It avoids system
// calls, which would be a large part of a swarm's cost.

import { basename, dirname } from 'node:path';
import type { Files } from '../../../shared/agent/state/files.ts';

interface File {
  readonly content: string | Buffer;
  readonly mode: number;
}

type Folder = Map<string, File | Folder>;

const folderMode = 0o700;

/** Paths must be absolute and normalized. All failures have the code ENOENT. */
export class MemoryFiles implements Files {
  readonly #root: Folder = new Map();

  async read(path: string): Promise<Buffer | undefined> {
    const entry = this.#find(path);
    return entry === undefined || entry instanceof Map ? undefined : Buffer.from(entry.content);
  }

  async list(path: string): Promise<string[]> {
    const entry = this.#find(path);
    return entry instanceof Map ? [...entry.keys()] : [];
  }

  async mode(path: string): Promise<number | undefined> {
    const entry = this.#find(path);
    return entry instanceof Map ? folderMode : entry?.mode;
  }

  async makeDirectory(path: string): Promise<void> {
    let folder = this.#root;
    for (const name of namesOf(path)) {
      const entry = folder.getOrInsertComputed(name, () => new Map());
      if (!(entry instanceof Map)) throw missing('folder', path);
      folder = entry;
    }
  }

  async write(path: string, content: string | Buffer, mode: number): Promise<void> {
    this.#folderOf(path).set(basename(path), { content, mode });
  }

  async rename(from: string, to: string): Promise<void> {
    const entry = this.#find(from);
    if (entry === undefined) throw missing('file', from);
    const folder = this.#folderOf(to);
    this.#folderOf(from).delete(basename(from));
    folder.set(basename(to), entry);
  }

  async remove(path: string): Promise<void> {
    const folder = this.#find(dirname(path));
    if (folder instanceof Map) folder.delete(basename(path));
  }

  async sync(): Promise<void> {}

  #find(path: string): File | Folder | undefined {
    let entry: File | Folder | undefined = this.#root;
    for (const name of namesOf(path)) entry = entry instanceof Map ? entry.get(name) : undefined;
    return entry;
  }

  #folderOf(path: string): Folder {
    const folder = this.#find(dirname(path));
    if (folder instanceof Map) return folder;
    throw missing('folder', dirname(path));
  }
}

function namesOf(path: string): string[] {
  return path.split('/').filter((name) => name !== '');
}

function missing(what: string, path: string): Error {
  return Object.assign(new Error(`ENOENT: no such ${what}: ${path}`), { code: 'ENOENT' });
}
