// Runs the compression of revisions and the reads of secrets in a repeatable order, while simulated time stands still.

import { onTestFinished, vi } from 'vitest';
import { WatchedSecret } from '../../../services/provisioner/content/profiles/secrets/watched-secret.ts';
import * as archive from '../../../services/provisioner/updates/revisions/archive.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { readIfExists } from './directory-disk.ts';

/** It applies until the test ends, so a test can have only one. */
export class ProfileIo {
  readonly #queue: (() => Promise<void>)[] = [];

  constructor() {
    const { packBundle, unpackBundle } = archive;
    const { poll, hasChanged } = WatchedSecret.prototype;
    const pack = vi.spyOn(archive, 'packBundle').mockImplementation(this.#queued(packBundle));
    const unpack = vi.spyOn(archive, 'unpackBundle').mockImplementation(this.#queued(unpackBundle));
    // A spy would keep every call of each poll in memory.
    Object.assign(WatchedSecret.prototype, {
      poll: unlessLoaded(this.#queued(poll)),
      hasChanged: unlessLoaded(this.#queued(hasChanged)),
    });
    onTestFinished(() => {
      pack.mockRestore();
      unpack.mockRestore();
      Object.assign(WatchedSecret.prototype, { poll, hasChanged });
    });
  }

  /** Runs the oldest operation once everything else is idle. Returns false if no work is left. */
  async runNext(): Promise<boolean> {
    // Plans and the loader of profiles yield to the event loop between their steps.
    if (process.getActiveResourcesInfo().includes('Immediate')) return true;
    const next = this.#queue.shift();
    await next?.();
    return next !== undefined;
  }

  #queued<Args extends unknown[], Result>(operation: (...args: Args) => Promise<Result>) {
    const queue = this.#queue;
    return function (this: unknown, ...args: Args): Promise<Result> {
      return new Promise((resolve, reject) => {
        queue.push(() => operation.apply(this, args).then(resolve, reject));
      });
    };
  }
}

/** Skips the check of a secret whose file has the value in use. Those checks would take most of a history's time. */
function unlessLoaded<Args extends unknown[]>(check: (...args: Args) => Promise<boolean>) {
  return async function (this: WatchedSecret, ...args: Args): Promise<boolean> {
    const { value, path } = this;
    const isLoaded = value instanceof Secret && value.reveal() === readIfExists(path);
    return !isLoaded && (await check.apply(this, args));
  };
}
