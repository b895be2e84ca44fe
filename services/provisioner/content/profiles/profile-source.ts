// Holds the current profile set, which combines an origin's profiles with the current secrets, and polls both.

import { sleep } from '../../../../shared/async/clock.ts';
import { FilePoller } from '../../../../shared/files/file-poller.ts';
import { warnIfWorldReadable } from '../../../../shared/files/world-readable.ts';
import { shortRevision, withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { Runtime } from '../../model/runtime.ts';
import { describeLoadError, FileOrigin } from './file-origin.ts';
import type { LoadedProfiles } from './load.ts';
import type { ProfileOrigin, PublicationStatus } from './profile-origin.ts';
import type { ProfileSet } from './profile-set.ts';
import type { MissingSecret } from './secret-values.ts';
import { comparableDigests } from './secrets/digests.ts';
import { type SecretProblem, SiteSecrets } from './secrets/site-secrets.ts';
import { type ProfileSize, sizesOf } from './sizes.ts';
import type { SiteFeatures } from './warnings.ts';

export interface ProfileSourceOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly features: SiteFeatures;
}

export interface ProfilesStatus {
  readonly revision: string;
  readonly profiles: number;
  readonly dataRows: number;
  readonly sizes?: readonly ProfileSize[];
  /** Unix milliseconds. */
  readonly loadedAt: number;
  /** Why the origin's latest profiles are not in use. Empty if they are. */
  readonly problem: string;
  /** Set if the profiles are published. `whyNone` is empty if a revision is in use. */
  readonly publication?: PublicationStatus & { readonly whyNone: string };
}

const pollIntervalMs = 1_000;
export const maxReloadWaitMs = 4_000;

export class ProfileSource extends FilePoller {
  readonly #options: ProfileSourceOptions;
  readonly #origin: ProfileOrigin;
  /** The origin's set from which `#set` was made. */
  #loaded: LoadedProfiles;
  #secrets: SiteSecrets;
  #secretProblems: readonly SecretProblem[] = [];
  #set: ProfileSet;
  #loadedAt: number;
  /** True while the origin or the secrets may have values that `#set` lacks. */
  #isApplying = false;
  /** True if a node was denied a secret that the next change may restore without a new revision. */
  #hasWithheld = false;
  #digestKey: (() => Promise<Secret>) | undefined;
  #key: Secret | undefined;
  #listener: (() => void) | undefined;

  /** Loads the profiles from a file, and logs their warnings. @throws ConfigError, but not for a secret */
  static async open(path: string, options: ProfileSourceOptions): Promise<ProfileSource> {
    return await ProfileSource.from(await FileOrigin.open(path, options), options);
  }

  /** Reads the secrets of the origin's current set, and logs the warnings. */
  static async from(origin: ProfileOrigin, options: ProfileSourceOptions): Promise<ProfileSource> {
    const loaded = origin.current;
    return new ProfileSource(origin, loaded, await secretsOf(loaded), options);
  }

  private constructor(
    origin: ProfileOrigin,
    loaded: LoadedProfiles,
    secrets: SiteSecrets,
    options: ProfileSourceOptions,
  ) {
    super(options.clock, pollIntervalMs);
    this.#options = options;
    this.#origin = origin;
    this.#loaded = loaded;
    this.#secrets = secrets;
    this.#set = secrets.addTo(loaded.set, undefined);
    this.#loadedAt = options.clock.now();
    this.#reportProblem(origin.problem);
    this.#reportSecrets();
    this.#warn(loaded.warnings);
  }

  /** The last valid set. */
  get current(): ProfileSet {
    return this.#set;
  }

  get status(): ProfilesStatus {
    const { revision, profiles, data, whyNone = '' } = this.#set;
    const { publication } = this.#origin;
    const counts = { profiles: profiles.length, dataRows: data?.rows.size ?? 0 };
    return {
      revision,
      ...counts,
      sizes: [...sizesOf(this.#set), ...(this.#origin.sizes ?? [])],
      loadedAt: this.#loadedAt,
      problem: this.problem ?? '',
      ...(publication && { publication: { ...publication, whyNone } }),
    };
  }

  /** The secrets of the current set that are missing or unusable. */
  get secretProblems(): readonly SecretProblem[] {
    return this.#secretProblems;
  }

  /** Returns the {@link comparableDigests} of the secrets in files. */
  secretDigests(): Record<string, string> {
    return this.#key === undefined ? {} : comparableDigests(this.#secrets.fromFiles, this.#key);
  }

  /** Adds the secrets to this and all later revisions. Call it once, before the set is used. @throws the error of `digestKey` */
  async useDigestKey(digestKey: () => Promise<Secret>): Promise<void> {
    this.#digestKey = digestKey;
    this.#key = await this.#keyFor(this.#loaded);
    this.#set = this.#secrets.addTo(this.#loaded.set, this.#key);
  }

  /** Returns other profiles with their secrets as they are now, without using them. @throws the error of the digest key */
  async withSecrets(
    candidate: LoadedProfiles,
  ): Promise<{ readonly set: ProfileSet; readonly problems: SecretProblem[] }> {
    const key = await this.#keyFor(candidate);
    const secrets = await secretsOf(
      { ...candidate, storedSecrets: this.#loaded.storedSecrets },
      this.#secrets,
    );
    return { set: secrets.addTo(candidate.set, key), problems: secrets.problems };
  }

  /** Sets the only listener, which is called when another revision comes into use. */
  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  /** Waits until a recent change of the profiles or secrets is in use or rejected, for at most `maxMs`. */
  async awaitReload(maxMs = maxReloadWaitMs): Promise<void> {
    await this.#waitWhile(
      async () => (await this.#origin.hasChanged()) || (await this.#secrets.hasChanged()) || this.#isApplying,
      maxMs,
    );
  }

  /**
   * Waits until a change of one node's own secrets is in use, because a poll checks only some of the nodes' files.
   *
   * @returns the secrets that are still outdated after the wait, to be used in place of those in `current`
   */
  async awaitOwnSecrets(identity: string): Promise<ReadonlyMap<string, MissingSecret>> {
    let changed: string[] = [];
    await this.#waitWhile(async () => {
      changed = await this.#secrets.changedFor(identity, this.#set);
      return changed.length > 0;
    }, maxReloadWaitMs);
    this.#hasWithheld ||= changed.length > 0;
    return new Map(changed.map((name) => [name, { problem: `${name}/${identity} is being written` }]));
  }

  /** Checks the origin and the secrets once. The secrets do not wait for invalid profiles to be corrected. */
  async poll(): Promise<void> {
    await this.#origin.poll();
    this.#isApplying = true;
    const { current, problem } = this.#origin;
    const keyProblem = await this.#apply(current).then(() => undefined, describeLoadError);
    this.#reportProblem(problem ?? keyProblem);
    this.#isApplying = false;
  }

  /** @throws the error of the digest key, if these are the first profiles that need it */
  async #apply(loaded: LoadedProfiles): Promise<void> {
    const { clock, log } = this.#options;
    const isReloaded = loaded !== this.#loaded;
    if (!(await this.#secrets.poll()) && !isReloaded) return;
    // An outage of the store must not keep an outdated secret in use.
    this.#key = await this.#keyFor(loaded).catch((error: unknown) => this.#key ?? Promise.reject(error));
    if (isReloaded) this.#secrets = await secretsOf(loaded, this.#secrets);
    const previous = this.#set.revision;
    const warnings = loaded.set === this.#loaded.set ? [] : loaded.warnings;
    this.#loaded = loaded;
    this.#set = this.#secrets.addTo(loaded.set, this.#key);
    this.#reportSecrets();
    const { revision } = this.#set;
    if ((revision === previous && !this.#hasWithheld) || revision === '') return;
    this.#hasWithheld = false;
    this.#loadedAt = clock.now();
    const changed = withoutSecrets(revision) === withoutSecrets(previous) ? 'secrets' : 'profiles';
    log.info(
      { event: 'profiles_reloaded', revision },
      `the ${changed} have changed; revision ${shortRevision(revision)} is in use`,
    );
    this.#warn(warnings);
    this.#listener?.();
  }

  async #keyFor({ set }: LoadedProfiles): Promise<Secret | undefined> {
    return set.secrets.size > 0 ? await this.#digestKey?.() : undefined;
  }

  async #waitWhile(condition: () => Promise<boolean>, maxMs: number): Promise<void> {
    const { clock } = this.#options;
    const endsAt = clock.monotonic() + maxMs;
    while ((await condition()) && clock.monotonic() < endsAt) await sleep(clock, pollIntervalMs / 10);
  }

  #reportProblem(problem: string | undefined): void {
    if (this.setProblem(problem) && problem !== undefined)
      this.#options.log.warn(
        { event: 'profiles_invalid' },
        `the profiles are invalid, so the previous ones stay in use: ${problem}`,
      );
  }

  #reportSecrets(): void {
    const known = new Set(this.#secretProblems.map(({ message }) => message));
    this.#secretProblems = this.#secrets.problems;
    for (const { name, message } of this.#secretProblems.filter((each) => !known.has(each.message)))
      this.#options.log.warn(
        { event: 'secret_missing', name },
        `the secret ${name} is missing, so the nodes that need it wait: ${message}`,
      );
  }

  #warn(warnings: readonly string[]): void {
    const { log } = this.#options;
    const samples = this.#secrets.samples();
    for (const warning of [...warnings, ...samples.flatMap((each) => each.warning ?? [])])
      log.warn({ event: 'profiles_warning' }, warning);
    for (const { path } of samples) void warnIfWorldReadable('secrets_dir', path, log);
  }
}

function secretsOf(loaded: LoadedProfiles, previous?: SiteSecrets): Promise<SiteSecrets> {
  return SiteSecrets.read(loaded.secretsDirectory, loaded.set.secrets.keys(), previous, loaded.storedSecrets);
}
