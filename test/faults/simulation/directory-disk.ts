// A simulated machine's disk in a real directory. Every operation is synchronous, so none races with the fake clock.

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { Files } from '../../../shared/agent/state/files.ts';

/** By relative path, parents first. A directory has no content. */
export type DiskImage = ReadonlyMap<string, { readonly mode: number; readonly content: string | undefined }>;

/** Returns a directory that is removed when the test ends. It is in memory if possible, which makes syncs free. */
export function memoryDirectory(): string {
  const parent = fs.existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
  const directory = fs.realpathSync(fs.mkdtempSync(join(parent, 'slipway-test-')));
  onTestFinished(() => fs.rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Returns undefined if the file does not exist. */
export function readIfExists(path: string): string | undefined {
  return fs.existsSync(path) ? fs.readFileSync(path, 'utf8') : undefined;
}

export const synchronousFiles: Files = {
  read: async (path) => (fs.existsSync(path) ? fs.readFileSync(path) : undefined),
  list: async (path) => (fs.existsSync(path) ? fs.readdirSync(path) : []),
  mode: async (path) => (fs.existsSync(path) ? fs.statSync(path).mode & 0o7777 : undefined),
  makeDirectory: async (path) => void fs.mkdirSync(path, { recursive: true, mode: 0o700 }),
  write: async (path, content, mode) => fs.writeFileSync(path, content, { mode }),
  rename: async (from, to) => fs.renameSync(from, to),
  remove: async (path) => fs.rmSync(path, { recursive: true, force: true }),
  sync: async () => {},
};

/** Paths are relative to `root`, and all files are text. */
export class DirectoryDisk {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  absolute(path: string): string {
    return join(this.root, path);
  }

  read(path: string): string | undefined {
    return readIfExists(this.absolute(path));
  }

  write(path: string, content: string): void {
    fs.mkdirSync(dirname(this.absolute(path)), { recursive: true, mode: 0o755 });
    fs.writeFileSync(this.absolute(path), content, { mode: 0o644 });
  }

  remove(path: string): void {
    fs.rmSync(this.absolute(path), { recursive: true, force: true });
  }

  snapshot(): DiskImage {
    const paths = fs.readdirSync(this.root, { recursive: true, encoding: 'utf8' }).sort();
    return new Map(
      paths.map((path) => {
        const stats = fs.statSync(this.absolute(path));
        return [path, { mode: stats.mode & 0o7777, content: stats.isFile() ? this.read(path) : undefined }];
      }),
    );
  }

  restore(image: DiskImage): void {
    for (const name of fs.readdirSync(this.root)) this.remove(name);
    for (const [path, { mode, content }] of image) {
      if (content === undefined) fs.mkdirSync(this.absolute(path), { mode });
      else fs.writeFileSync(this.absolute(path), content, { mode });
    }
  }
}
