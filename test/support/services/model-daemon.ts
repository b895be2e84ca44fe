// A daemon for the property test of services. It is stopped, or runs with the content that it has loaded from a directory.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DaemonTraits } from './scenarios.ts';

export interface DaemonState {
  /** Undefined while the daemon is stopped. */
  readonly loaded: string | undefined;
  /** Where it reads its files, also at boot. Undefined unless it has been started since it was last deactivated. */
  readonly directory: string | undefined;
  readonly isBlocking: boolean;
}

export class ModelDaemon {
  readonly traits: DaemonTraits;
  state: DaemonState = { loaded: undefined, directory: undefined, isBlocking: false };

  constructor(traits: DaemonTraits) {
    this.traits = traits;
  }

  get isRunning(): boolean {
    return this.state.loaded !== undefined;
  }

  /** True if it runs with the files that are on disk. */
  get isCurrent(): boolean {
    const { loaded, directory } = this.state;
    return directory !== undefined && loaded === contentOf(directory);
  }

  /** Returns true if the hook exits with 0. */
  runHook(hook: string, directory: string): boolean {
    // If activate proves the load, a check only has to show that the daemon answers.
    if (hook === 'check') return this.traits.style === 'SILENT' ? this.isCurrent : this.isRunning;
    const hasFiles = contentOf(directory) !== '';
    if (hook === 'deactivate' || (hook === 'rollback' && !hasFiles)) {
      this.state = { loaded: undefined, directory: undefined, isBlocking: false };
      return true;
    }
    if (this.#load(directory)) return true;
    this.failToLoad();
    return hook === 'activate' && hasFiles && this.traits.style === 'SILENT';
  }

  /** Starts or restarts it without a hook. */
  pullIn(directory: string): void {
    if (!this.#load(directory)) this.failToLoad();
  }

  failToLoad(): void {
    if (this.traits.style === 'RESTART') this.state = { ...this.state, loaded: undefined, isBlocking: false };
  }

  reboot(): void {
    const { directory } = this.state;
    this.state = { loaded: undefined, directory, isBlocking: false };
    if (directory !== undefined) this.#load(directory);
  }

  #load(directory: string): boolean {
    const loaded = contentOf(directory);
    if (loaded === '' || loaded.includes('bad')) return false;
    const isBlocking = loaded.includes('block') || (this.traits.isSticky && this.state.isBlocking);
    this.state = { loaded, directory, isBlocking };
    return true;
  }
}

export function contentOf(directory: string): string {
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => !name.startsWith('.')) : [];
  return names.map((name) => `${name}=${readFileSync(join(directory, name), 'utf8')}`).join();
}
