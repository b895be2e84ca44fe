// Detects changes to the files that hold a persistent helper's code.
//
// The files are checked before every request, so the first request after an edit already gets the new code. A changed
// file may be half written, or absent in the middle of a deployment, so requests wait until it has stopped changing.
// If the writer pauses for longer, a request fails as it would in exec mode, and the next write counts as another change.

import { statSync } from 'node:fs';
import { type Clock, sleep } from '../../../../../../shared/async/clock.ts';

/** How long changed files must stay the same before a process is started from them. */
const quietMs = 500;
// Shorter than the time that the service gives the spawner beyond the helper's timeout.
/**
 * The time that a request waits for a persistent helper's edited files to stop changing.
 * @limit runs The helper is started from the files as they are.
 */
const maxWaitMs = 5_000;

export class CodeVersion {
  readonly #paths: readonly string[];
  readonly #clock: Clock;
  #current: string;
  #settling: Promise<void> | undefined;

  /** @param paths need not exist. Symbolic links are followed at each check. */
  constructor(paths: readonly string[], clock: Clock) {
    this.#paths = paths;
    this.#clock = clock;
    this.#current = this.#read();
  }

  /** Identifies the state of the files when the last `refresh` resolved. */
  get current(): string {
    return this.#current;
  }

  /** Updates `current`. If the files have changed, it first waits for them to stop changing. */
  async refresh(): Promise<void> {
    if (this.#settling === undefined) {
      const seen = this.#read();
      if (seen === this.#current) return;
      this.#settling = this.#settle(seen);
    }
    await this.#settling;
  }

  async #settle(firstSeen: string): Promise<void> {
    let seen = firstSeen;
    for (let waitedMs = 0; waitedMs < maxWaitMs; waitedMs += quietMs) {
      await sleep(this.#clock, quietMs);
      const before = seen;
      seen = this.#read();
      if (seen === before) break;
    }
    this.#current = seen;
    this.#settling = undefined;
  }

  #read(): string {
    return this.#paths.map(versionOrEmpty).join('; ');
  }
}

/** Synchronous, because a round trip through the thread pool would cost each request far more than the system call. */
function versionOrEmpty(path: string): string {
  try {
    const stats = statSync(path, { bigint: true, throwIfNoEntry: false });
    return stats === undefined
      ? ''
      : [stats.dev, stats.ino, stats.size, stats.mtimeNs, stats.ctimeNs].join(' ');
  } catch {
    return ''; // Starting the helper reports a file that is inaccessible.
  }
}
