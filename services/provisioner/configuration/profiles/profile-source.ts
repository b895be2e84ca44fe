// Holds the current profile set, and reloads it when one of its files changes.

import { join } from 'node:path';
import { type Clock, sleep } from '../../../../shared/async/clock.js';
import { ConfigError } from '../../../../shared/config-error.js';
import { messageOf } from '../../../../shared/errors.js';
import { FilePoller } from '../../../../shared/files/file-poller.js';
import { warnIfWorldReadable } from '../../../../shared/files/world-readable.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import { clip } from '../../../../shared/text.js';
import type { Secret } from '../../../../shared/trust/secret.js';
import { ProfileFiles } from './files.js';
import { type LoadedProfiles, loadProfiles } from './load.js';
import type { ProfileSet } from './profile-set.js';
import { withKeyedRevision } from './secrets.js';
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
  /** The result of loading `#files` just after a change. */
  #candidate: LoadedProfiles | string | undefined;
  #digestKey: (() => Promise<Secret>) | undefined;
  #listener: (() => void) | undefined;

  /** Loads the profiles and logs their warnings. @throws ConfigError */
  static async open(path: string, options: ProfileSourceOptions): Promise<ProfileSource> {
    const files = new ProfileFiles(path);
    return new ProfileSource(files, await loadProfiles(files, options.features, { isLogged: true }), options);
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

  /** Adds the secrets to this and all later revisions. Call it once, before the set is used. @throws the error of `digestKey` */
  async useDigestKey(digestKey: () => Promise<Secret>): Promise<void> {
    this.#digestKey = digestKey;
    this.#set = await this.#keyed(this.#set);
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
   * since the previous poll.
   */
  async poll(): Promise<void> {
    const previous = this.#files;
    const hasChanged = await previous.hasChanged();
    if (!hasChanged && this.#options.clock.monotonic() < this.#dueAt) return;
    const result = (hasChanged ? undefined : this.#candidate) ?? (await this.#load());
    const isSettled = !hasChanged && !(await previous.hasChanged());
    this.#candidate = isSettled ? undefined : result;
    if (!isSettled) return;
    if (typeof result === 'string') this.#reject(result);
    else this.#use(result);
  }

  /** Returns the set or its problem. */
  async #load(): Promise<LoadedProfiles | string> {
    const files = new ProfileFiles(this.#files.path);
    const result = await loadProfiles(files, this.#options.features, { isLogged: true })
      .then(async ({ set, warnings }) => ({ set: await this.#keyed(set), warnings }))
      .catch(problemOf);
    this.#files = files;
    this.#dueAt = 0;
    return result;
  }

  async #keyed(set: ProfileSet): Promise<ProfileSet> {
    return set.secrets.size > 0 && this.#digestKey ? withKeyedRevision(set, await this.#digestKey()) : set;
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
    const { log } = this.#options;
    for (const warning of warnings) log.warn({ event: 'profiles_warning' }, warning);
    for (const name of this.#set.secrets.keys())
      void warnIfWorldReadable('secrets_dir', join(this.#files.secretsDirectory ?? '', name), log);
  }
}

function problemOf(error: unknown): string {
  const messages =
    error instanceof ConfigError ? error.problems.map(({ message }) => message) : [messageOf(error)];
  return clip(messages.join('; '), maxProblemBytes);
}
