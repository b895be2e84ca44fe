// Holds the current profile set, and reloads it when one of its files changes.

import { type Clock, sleep } from '../../../../shared/async/clock.js';
import { ConfigError } from '../../../../shared/config-error.js';
import { messageOf } from '../../../../shared/errors.js';
import { FilePoller } from '../../../../shared/files/file-poller.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import { clip } from '../../../../shared/text.js';
import { ProfileFiles } from './files.js';
import { type LoadedProfiles, loadProfiles } from './load.js';
import type { ProfileSet } from './profile-set.js';
import type { SiteFeatures } from './warnings.js';

export interface ProfileSourceOptions {
  readonly features: SiteFeatures;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface ProfilesStatus {
  readonly revision: string;
  readonly profiles: number;
  readonly dataRows: number;
  /** Unix milliseconds. */
  readonly loadedAt: number;
  /** Why the files are not in use. Empty if they are. */
  readonly problem: string;
}

const pollIntervalMs = 1_000;
/** A read error can end without a change to the file. */
const retryIntervalMs = 30_000;
export const maxReloadWaitMs = 4_000;
const maxProblemBytes = 1_024;

export class ProfileSource extends FilePoller {
  readonly #options: ProfileSourceOptions;
  #set: ProfileSet;
  #loadedAt: number;
  /** The files of the latest attempt to load the set. */
  #files: ProfileFiles;
  /** When the files are loaded again although they have not changed, in monotonic milliseconds. */
  #dueAt = 0;
  #listener: (() => void) | undefined;

  /** Loads the profiles and logs their warnings. @throws ConfigError */
  static async open(path: string, options: ProfileSourceOptions): Promise<ProfileSource> {
    const files = new ProfileFiles(path);
    return new ProfileSource(files, await loadProfiles(files, options.features), options);
  }

  private constructor(files: ProfileFiles, { set, warnings }: LoadedProfiles, options: ProfileSourceOptions) {
    super(options.clock, pollIntervalMs);
    this.#options = options;
    this.#files = files;
    this.#set = set;
    this.#loadedAt = options.clock.now();
    this.#warn(warnings);
  }

  /** The last valid set. */
  get current(): ProfileSet {
    return this.#set;
  }

  get status(): ProfilesStatus {
    const { revision, profiles, data } = this.#set;
    const counts = { profiles: profiles.length, dataRows: data?.rows.size ?? 0 };
    return { revision, ...counts, loadedAt: this.#loadedAt, problem: this.problem ?? '' };
  }

  /** Sets the only listener, which is called when another revision comes into use. */
  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  /** Waits until a recent change of the files is in use or rejected, for at most `maxMs`. */
  async awaitReload(maxMs = maxReloadWaitMs): Promise<void> {
    const { clock } = this.#options;
    const endsAt = clock.monotonic() + maxMs;
    while (((await this.#files.hasChanged()) || this.#dueAt === 0) && clock.monotonic() < endsAt)
      await sleep(clock, pollIntervalMs / 10);
  }

  /**
   * Checks the files once. A partly written file can be valid, so a set is used only if none of its files has changed
   * since the previous poll. The first load after a change only finds out which files the set now has.
   */
  async poll(): Promise<void> {
    const { clock, features } = this.#options;
    const previous = this.#files;
    const hasChanged = await previous.hasChanged();
    if (!hasChanged && clock.monotonic() < this.#dueAt) return;
    const files = new ProfileFiles(previous.path);
    const result = await loadProfiles(files, features).catch(problemOf);
    this.#files = files;
    this.#dueAt = 0;
    if (hasChanged || (await previous.hasChanged())) return;
    if (typeof result === 'string') this.#reject(result);
    else this.#use(result);
  }

  #use({ set, warnings }: LoadedProfiles): void {
    const { clock, log } = this.#options;
    this.#dueAt = Number.POSITIVE_INFINITY;
    this.setProblem(undefined);
    const { revision } = set;
    if (revision === this.#set.revision) return;
    this.#set = set;
    this.#loadedAt = clock.now();
    log.info(
      { event: 'profiles_reloaded', revision },
      `the profiles have changed; revision ${revision} is in use`,
    );
    this.#warn(warnings);
    this.#listener?.();
  }

  #reject(problem: string): void {
    const { clock, log } = this.#options;
    this.#dueAt = clock.monotonic() + retryIntervalMs;
    if (this.setProblem(problem))
      log.warn(
        { event: 'profiles_invalid' },
        `the profiles are invalid, so the previous ones stay in use: ${problem}`,
      );
  }

  #warn(warnings: readonly string[]): void {
    for (const warning of warnings) this.#options.log.warn({ event: 'profiles_warning' }, warning);
  }
}

function problemOf(error: unknown): string {
  const messages =
    error instanceof ConfigError ? error.problems.map(({ message }) => message) : [messageOf(error)];
  return clip(messages.join('; '), maxProblemBytes);
}
