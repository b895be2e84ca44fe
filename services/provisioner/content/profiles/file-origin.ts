// Loads the profiles from a file, and again when one of the set's files changes.

import type { Clock } from '../../../../shared/async/clock.ts';
import { ConfigError } from '../../../../shared/config-error.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { clip } from '../../../../shared/text.ts';
import { ProfileFiles } from './files.ts';
import { type LoadedProfiles, loadProfiles } from './load.ts';
import type { ProfileOrigin } from './profile-origin.ts';
import type { SiteFeatures } from './warnings.ts';

export interface FileOriginOptions {
  readonly features: SiteFeatures;
  readonly clock: Clock;
}

/** A read error can end without a change to the file. */
const retryIntervalMs = 30_000;
const maxProblemBytes = 1_024;
const loadOptions = { isLogged: true, secrets: 'MASK', needsSecretsDir: 'ALWAYS' } as const;

export class FileOrigin implements ProfileOrigin {
  readonly #options: FileOriginOptions;
  #current: LoadedProfiles;
  #problem: string | undefined;
  /** The files of the latest attempt to load the set. */
  #files: ProfileFiles;
  /** When the files are loaded again although they have not changed, in monotonic milliseconds. */
  #dueAt = 0;
  /** The result of loading `#files` just after a change. */
  #candidate: LoadedProfiles | string | undefined;

  /** @throws ConfigError */
  static async open(path: string, options: FileOriginOptions): Promise<FileOrigin> {
    const files = new ProfileFiles(path);
    return new FileOrigin(files, await loadProfiles(files, options.features, loadOptions), options);
  }

  private constructor(files: ProfileFiles, loaded: LoadedProfiles, options: FileOriginOptions) {
    this.#options = options;
    this.#files = files;
    this.#current = loaded;
  }

  get current(): LoadedProfiles {
    return this.#current;
  }

  get problem(): string | undefined {
    return this.#problem;
  }

  async hasChanged(): Promise<boolean> {
    return (await this.#files.hasChanged()) || this.#dueAt === 0;
  }

  /** A partly written file can be valid, so a set is used only if none of its files has changed since the previous poll. */
  async poll(): Promise<void> {
    const { clock } = this.#options;
    const previous = this.#files;
    const hasChanged = await previous.hasChanged();
    if (!hasChanged && clock.monotonic() < this.#dueAt) return;
    const result = (hasChanged ? undefined : this.#candidate) ?? (await this.#load());
    const isSettled = !hasChanged && !(await previous.hasChanged());
    this.#candidate = isSettled ? undefined : result;
    if (!isSettled) return;
    if (typeof result === 'string') {
      this.#dueAt = clock.monotonic() + retryIntervalMs;
      this.#problem = result;
    } else {
      this.#dueAt = Number.POSITIVE_INFINITY;
      this.#problem = undefined;
      this.#current = result;
    }
  }

  /** Returns the set or its problem. */
  async #load(): Promise<LoadedProfiles | string> {
    const files = new ProfileFiles(this.#files.path);
    const result = await loadProfiles(files, this.#options.features, loadOptions).catch(describeLoadError);
    this.#files = files;
    this.#dueAt = 0;
    return result;
  }
}

/** Returns one line of limited length. */
export function describeLoadError(error: unknown): string {
  const messages =
    error instanceof ConfigError ? error.problems.map(({ message }) => message) : [messageOf(error)];
  return clip(messages.join('; '), maxProblemBytes);
}
