// Caches the site's state for diagnoses: the refused machines from discovery, and the rollouts from the store.

import { type Clock, waitAtMost } from '../../../shared/async/clock.js';
import type { Identity } from '../../../shared/model/identity.js';
import type { Refusal, RefusalList, RefusalQuery } from '../../../shared/refusals/recent-refusals.js';
import type { NodeRecord } from '../model/node-record.js';
import { type Diagnose, diagnose } from './diagnose.js';
import type { NameClaim, SiteState } from './subject.js';

export type RolloutState = Pick<SiteState, 'missedUpdates' | 'queuedIn'>;

export interface SiteWatchOptions {
  /** Never rejects. */
  readonly listRefusals: (query: RefusalQuery) => Promise<RefusalList>;
  /** Returns this process's own refusals, which include the applicants whose token has since been revoked. */
  readonly ownRefusals?: () => readonly Refusal[];
  /** @throws the store's error */
  readonly loadRollouts: () => Promise<RolloutState>;
  readonly assessor?: () => { prepareView(): Promise<void>; isStale(record: NodeRecord): boolean };
  readonly areProfilesInvalid: () => boolean;
  readonly isPublishing?: boolean;
  readonly lacksRevision?: () => boolean;
  readonly isEnrolmentClosed: () => boolean;
  readonly isPaused: () => boolean;
  readonly clock: Clock;
}

const ttlMs = 500;
/** Views must stay usable while discovery or the database hangs. They then use the previous state. */
const maxWaitMs = 1_000;
/** Discovery keeps no more for one reason. */
const maxClaims = 1_000;

export class SiteWatch {
  readonly #options: SiteWatchOptions;
  #refused: Pick<SiteState, 'claims' | 'applicants'> = { claims: new Map(), applicants: new Map() };
  #rollouts: RolloutState = { missedUpdates: new Map(), queuedIn: () => undefined };
  #loading: Promise<unknown> | undefined;
  /** Monotonic milliseconds. */
  #startedAt = Number.NEGATIVE_INFINITY;

  constructor(options: SiteWatchOptions) {
    this.#options = options;
  }

  /**
   * Returns a function that diagnoses with the cached state.
   *
   * @param staleElsewhere the nodes that await an assessment at other members
   */
  cached(staleElsewhere?: ReadonlySet<Identity>): Diagnose {
    const assessor = this.#options.assessor?.();
    const { areProfilesInvalid, lacksRevision, isEnrolmentClosed, isPaused, clock } = this.#options;
    const site = {
      ...this.#rollouts,
      ...this.#refused,
      awaitsAssessment: (record: NodeRecord) =>
        Boolean(assessor?.isStale(record) || staleElsewhere?.has(record.identity)),
      areProfilesInvalid: areProfilesInvalid(),
      isPublishing: this.#options.isPublishing ?? false,
      lacksRevision: lacksRevision?.() ?? false,
      isEnrolmentClosed: isEnrolmentClosed(),
      isPaused: isPaused(),
    };
    const now = clock.now();
    return (record) => diagnose(record, site, now);
  }

  /** Like {@link cached}, after a refresh if one is due. Never rejects. */
  async current(staleElsewhere?: ReadonlySet<Identity>): Promise<Diagnose> {
    await Promise.all([this.#refresh(), this.#options.assessor?.().prepareView()]);
    return this.cached(staleElsewhere);
  }

  async #refresh(): Promise<void> {
    const { clock } = this.#options;
    if (this.#loading === undefined && clock.monotonic() - this.#startedAt >= ttlMs) {
      this.#startedAt = clock.monotonic();
      // The store logs its own outages.
      this.#loading = Promise.allSettled([this.#loadRefusals(), this.#loadRollouts()]).then(() => {
        this.#loading = undefined;
      });
    }
    const leftMs = this.#startedAt + maxWaitMs - clock.monotonic();
    if (this.#loading !== undefined && leftMs > 0) await waitAtMost(clock, leftMs, this.#loading);
  }

  async #loadRefusals(): Promise<void> {
    const { refusals } = await this.#options.listRefusals({ identity: '', limit: maxClaims, pending: true });
    const applicants = refusals.filter(
      ({ reason }) => reason === 'APPROVAL_REQUIRED' || reason === 'ENROLMENT_CLOSED',
    );
    const revoked = this.#options.ownRefusals?.().filter(({ reason }) => reason === 'TOKEN_REVOKED') ?? [];
    this.#refused = {
      claims: claimsOf(refusals),
      applicants: new Map([...applicants, ...revoked].reverse().map((each) => [each.identity, each])),
    };
  }

  async #loadRollouts(): Promise<void> {
    this.#rollouts = await this.#options.loadRollouts();
  }
}

/** Returns the latest machine for each name. */
function claimsOf(newestFirst: readonly Refusal[]): Map<string, NameClaim> {
  const claims = new Map<string, NameClaim>();
  for (const { reason, identity, source, nodeKey, firstAt, lastAt } of newestFirst) {
    if (reason !== 'KEY_MISMATCH') continue;
    const latest = claims.get(identity) ?? { source, nodeKey, firstAt, lastAt };
    claims.set(identity, { ...latest, firstAt: Math.min(latest.firstAt, firstAt) });
  }
  return claims;
}
