// Validates candidates, keeps them for their review, and makes one current.

import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { TtlCache } from '../../../../shared/async/ttl-cache.ts';
import { ConfigError } from '../../../../shared/config-error.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { shortRevision, withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import type { PeerSettings } from '../../cluster/peer-settings.ts';
import { type Bundle, loadBundle } from '../../content/profiles/bundle.ts';
import type { ProfileSource } from '../../content/profiles/profile-source.ts';
import type { SecretStore } from '../../content/profiles/secrets/secret-store.ts';
import type { SecretProblem } from '../../content/profiles/secrets/site-secrets.ts';
import type { SiteFeatures } from '../../content/profiles/warnings.ts';
import { ControlError } from '../../model/control-error.ts';
import { isRestoredSince } from '../../model/restored.ts';
import type { Runtime } from '../../model/runtime.ts';
import { profilesChanged } from '../rollouts/rollout.ts';
import type { Rollouts } from '../rollouts/rollouts.ts';
import { DamagedRevisionError } from './archive.ts';
import { Candidate, type CandidateSite } from './candidate.ts';
import type { History, Publication, RevisionStore } from './revision-store.ts';

export interface PublisherOptions extends CandidateSite, Pick<Runtime, 'clock' | 'log' | 'events'> {
  readonly store: RevisionStore;
  readonly profiles: Pick<ProfileSource, 'current' | 'refresh' | 'withSecrets'>;
  readonly features: SiteFeatures;
  readonly secrets: Pick<SecretStore, 'read'>;
  readonly secretsDirectory: string | undefined;
  /** Undefined outside a cluster. */
  readonly memberName: string | undefined;
  readonly requireNewerCommit: boolean;
  readonly peers: Pick<PeerSettings, 'describeObstacles' | 'differingMembers'>;
  /** Sends a candidate to the other members, so that each can plan its own nodes. Returns those that may be unable to use it. */
  readonly offer?: (bundle: Bundle, signal: AbortSignal) => Promise<readonly string[]>;
  readonly rollouts: Pick<Rollouts, 'stop'>;
  readonly logId: () => string;
}

export interface Proposal {
  readonly id: string;
  /** Empty if there is none. */
  readonly currentId: string;
  /** The version of the history. */
  readonly base: string;
  readonly warnings: string[];
  readonly outdatedRollouts: string[];
  readonly needsPublishing: boolean;
  readonly requireNewerCommit: boolean;
}

interface LoadedCandidate {
  readonly candidate: Candidate;
  readonly warnings: readonly string[];
  readonly problems: readonly SecretProblem[];
}

export interface PublishRequest {
  readonly id: string;
  readonly base: string;
  readonly commit: string;
  readonly isUndo: boolean;
  readonly stopRollouts: readonly string[];
}

export interface CommitRequest extends Pick<PublishRequest, 'base' | 'commit' | 'isUndo'> {
  readonly by: string;
  readonly change?: string;
}

/** A candidate with a large data file takes as much memory as the profiles in use. */
const candidateCache = { maxEntries: 2, ttlMs: 15 * 60_000 };
const maxMemberWaitMs = 60_000;

/** Methods reject with a ControlError or the store's error. */
export class Publisher {
  readonly #options: PublisherOptions;
  readonly #candidates: TtlCache<string, Candidate>;
  readonly #loading = new Semaphore(1);

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#candidates = new TtlCache(options.clock, candidateCache);
  }

  /** Stores nothing. @throws ConfigError if the profiles are invalid */
  async propose(bundle: Bundle, signal: AbortSignal): Promise<Proposal> {
    const { store, offer, memberName, requireNewerCommit } = this.#options;
    await this.#checkMembers();
    // Loading refreshes the revision in use. The candidate is compared with that, so it must not be older than `history`.
    const history = await store.history();
    const [loaded, unconfirmed = []] = await Promise.all([
      this.load(bundle, signal),
      offer?.(bundle, signal),
    ]);
    const { candidate } = loaded;
    const { id } = candidate;
    // A member of another release may lack a feature that the files use, and would then have no profiles at all.
    if (unconfirmed.length > 0) {
      this.#candidates.delete(id);
      const message = `cannot publish: these members run another release and did not load the files, so upgrade them first: ${unconfirmed.join(', ')}`;
      throw new ControlError('NOT_NOW', 'MEMBERS_DIFFER', message);
    }
    const currentId = history.publications[0]?.id ?? '';
    const where = memberName === undefined ? 'the site' : `member ${memberName}`;
    const rollouts = id === currentId ? { outdated: [], unchecked: [] } : await candidate.affectedRollouts();
    const warnings = [
      ...(await this.#restoreWarnings()),
      ...loaded.warnings,
      ...loaded.problems.map(({ name, message }) => `the secret ${name} is missing on ${where}: ${message}`),
      ...rollouts.unchecked.map(
        (each) =>
          `rollout ${each} is too large to check; it stops at the first node that the revision changes`,
      ),
    ];
    return {
      id,
      currentId,
      base: history.version,
      warnings,
      outdatedRollouts: rollouts.outdated,
      needsPublishing: !this.isInUse(currentId) || currentId === '' || this.#isRestored(history),
      requireNewerCommit,
    };
  }

  /** Keeps a candidate in memory. @throws ConfigError if the profiles are invalid */
  async load(bundle: Bundle, signal: AbortSignal): Promise<LoadedCandidate> {
    const loaded = await this.#compile(bundle, signal);
    this.#candidates.set(loaded.candidate.id, loaded.candidate);
    return loaded;
  }

  /** Loads a stored revision without keeping it. Returns undefined if it is damaged or no longer valid. */
  async open(publication: Publication): Promise<Candidate | undefined> {
    try {
      const bundle = await this.#options.store.read(publication);
      return (await this.#compile(bundle, new AbortController().signal)).candidate;
    } catch (error) {
      if (error instanceof ConfigError || error instanceof DamagedRevisionError) return undefined;
      throw error;
    }
  }

  async #compile(bundle: Bundle, signal: AbortSignal): Promise<LoadedCandidate> {
    const { profiles, features, secretsDirectory } = this.#options;
    const loaded = await this.#loading.use(() => loadBundle(bundle, features), signal);
    await profiles.refresh();
    const { set, problems } = await profiles.withSecrets({ ...loaded, secretsDirectory });
    const candidate = new Candidate(loaded.set.revision, bundle, set, this.#options);
    return { candidate, warnings: loaded.warnings, problems };
  }

  /** Each use postpones the candidate's expiry. @throws ControlError */
  candidate(id: string): Candidate {
    const candidate = this.#candidates.get(id);
    if (candidate === undefined)
      throw new ControlError(
        'NOT_NOW',
        'CANDIDATE_UNKNOWN',
        `the candidate ${id} has expired; propose it again`,
      );
    this.#candidates.set(id, candidate);
    return candidate;
  }

  /** Publishes without a change. Returns the members that have not loaded the revision in time. */
  async publish(request: PublishRequest, by: string, signal: AbortSignal): Promise<string[]> {
    const { id, commit, stopRollouts } = request;
    const previousRevision = await this.commit(this.candidate(id), { ...request, by }, signal);
    this.#options.events.publish({ type: 'PROFILES_PUBLISHED', by, revision: id, previousRevision, commit });
    await this.cleanUp(stopRollouts, by);
    await this.refresh();
    return await this.lateMembers();
  }

  /** Makes a candidate the current revision in the store. Returns the ID of the previous one, which may be empty. */
  async commit({ id, bundle }: Candidate, request: CommitRequest, signal: AbortSignal): Promise<string> {
    const { store, logId, clock } = this.#options;
    const { base, by, commit, isUndo, change } = request;
    await this.#checkMembers();
    const history = await store.history();
    if (history.version !== base) throw revisionChanged(history);
    const isStored =
      (await this.publicationOf(history, id)) === 'NEW'
        ? await store.publish(
            history,
            bundle,
            { id, by, at: clock.now(), commit, isUndo, change },
            logId(),
            signal,
          )
        : await store.confirm(history, logId());
    if (isStored) return history.publications[0]?.id ?? '';
    await this.cleanUp([], by);
    throw revisionChanged(await store.history());
  }

  /** Warns that restored secrets can be old, because another admin may have run the restore. */
  async #restoreWarnings(): Promise<string[]> {
    const { rolloutSite, secrets } = this.#options;
    if (!(await rolloutSite.isStoreRestored()) || (await secrets.read()).values.length === 0) return [];
    return [
      'the store was restored, so its secrets can have old values, which nodes then receive; first repeat any later "slipway secret set" or "slipway secret delete"',
    ];
  }

  /** Records that another commit has the files of the current revision. Reviews in progress become outdated. */
  async recordCommit({ id, base, commit }: Pick<PublishRequest, 'id' | 'base' | 'commit'>): Promise<void> {
    const { store } = this.#options;
    const history = await store.history();
    if (history.version !== base || history.publications[0]?.id !== id) throw revisionChanged(history);
    if (!(await store.setCommit(history, commit))) throw revisionChanged(await store.history());
  }

  /** Returns what it takes to make a revision current and usable. CONFIRMED follows a restore. */
  async publicationOf(history: History, id: string): Promise<'NEW' | 'CONFIRMED' | 'NONE'> {
    if (history.publications[0]?.id !== id) return 'NEW';
    await this.refresh();
    if (!this.isInUse(id)) return 'NEW';
    return this.#isRestored(history) ? 'CONFIRMED' : 'NONE';
  }

  isInUse(id: string): boolean {
    return withoutSecrets(this.#options.profiles.current.revision) === id;
  }

  /** Loads the current revision on this member, unless the store fails. */
  refresh(): Promise<void> {
    return this.#options.profiles.refresh();
  }

  /** Waits until the other members use this member's revision and secrets, and returns those that still do not. */
  lateMembers(): Promise<string[]> {
    return this.#options.peers.differingMembers('profiles', maxMemberWaitMs);
  }

  close(): void {
    this.#candidates.stopPurging();
  }

  /** Never rejects. A failure is harmless: a rollout also stops at its first outdated node, and the next publication deletes the chunks. */
  async cleanUp(outdatedRollouts: readonly string[], by: string): Promise<void> {
    const { store, rollouts, log } = this.#options;
    try {
      for (const id of outdatedRollouts) await rollouts.stop(id, by, profilesChanged);
      await store.deleteUnused();
    } catch (error) {
      log.warn(
        { event: 'revisions_not_pruned', error: messageOf(error) },
        'cannot clean up after a publication',
      );
    }
  }

  async #checkMembers(): Promise<void> {
    const obstacles = await this.#options.peers.describeObstacles();
    if (obstacles.length > 0)
      throw new ControlError('NOT_NOW', 'MEMBERS_DIFFER', `cannot publish: ${obstacles.join('; ')}`);
  }

  #isRestored(history: History): boolean {
    return isRestoredSince(history.logId, this.#options.logId());
  }
}

/** Returns the error for a publication whose review is outdated. */
export function revisionChanged({ publications: [latest] }: History): ControlError {
  const commit = latest?.commit ? `, with commit ${latest.commit.slice(0, 12)}` : '';
  const what = latest
    ? `revision ${shortRevision(latest.id)} of ${latest.by} is now current${commit}`
    : 'the store was replaced';
  const message = `nothing was published, because the site has changed since the comparison: ${what}; merge that change if you lack it, and apply again`;
  return new ControlError('CONTENDED', 'REVISION_CHANGED', message);
}
