// Mounts a small tmpfs for full-disk tests. Requires root and permission to mount.

import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, truncateSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

const pageBytes = 4096;

export class SmallDisk {
  readonly folder: string;
  readonly #ballast: string;

  private constructor(folder: string) {
    this.folder = folder;
    this.#ballast = join(folder, 'ballast');
  }

  /**
   * Mounts a tmpfs on the folder until the test ends, creating the folder if necessary.
   *
   * @param size in the syntax of mount(8)
   */
  static mount(folder: string, size: string): SmallDisk {
    mkdirSync(folder, { recursive: true });
    mount(folder, size);
    // The unmount is lazy, so it works while files are still open.
    onTestFinished(() => unmount(folder));
    return new SmallDisk(folder);
  }

  /** Fills all free space. */
  fill(): void {
    const file = openSync(this.#ballast, 'a');
    try {
      for (;;) writeSync(file, Buffer.alloc(pageBytes));
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error;
    } finally {
      closeSync(file);
    }
  }

  /** Frees the space that {@link fill} used, except for `left` bytes. */
  empty(left = 0): void {
    truncateSync(this.#ballast, left);
  }
}

/** Whether this process can mount a tmpfs. If it cannot, a notice is printed once. */
export const mayMount = tryToMount();

function tryToMount(): boolean {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-mount-'));
  try {
    mount(folder, '64k');
    unmount(folder);
    return true;
  } catch {
    process.stderr.write('skipping the full-disk tests: cannot mount a tmpfs (requires root)\n');
    return false;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function mount(folder: string, size: string): void {
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size}`, 'tmpfs', folder], { stdio: 'pipe' });
}

function unmount(folder: string): void {
  execFileSync('umount', ['--lazy', folder], { stdio: 'pipe' });
}
