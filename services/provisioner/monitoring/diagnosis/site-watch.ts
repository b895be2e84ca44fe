// Caches the site's state for diagnoses: the refused machines from discovery, and the rollouts from the store.

import { isDeepStrictEqual } from 'node:util';
import { type Clock, waitAtMost } from '../../../../shared/async/clock.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { Refusal, RefusalList, RefusalQuery } from '../../../../shared/refusals/recent-refusals.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { type Diagnose, diagnose } from './diagnose.ts';
import { claimTtlMs } from './machines.ts';
import type { NameClaim, SiteState, SiteTraits } from './subject.ts';

export interface RolloutState extends Pick<SiteState, 'missedUpdates' | 'queuedIn' | 'failedProfiles'> {
  /** The IDs that `queuedIn` can return. */
  readonly running?: readonly string[];
}

/** The state of listed nodes that other members own. */
export interface ListState extends Pick<SiteState, 'whyStale'> {
  /** The nodes that await an assessment at their owners. */
  readonly staleElsewhere?: ReadonlySet<Identity>;
}

export interface SiteWatchOptions {
  /** Never rejects. */
  readonly listRefusals: (query: RefusalQuery) => Promise<RefusalList>;
  /** Returns this process's own refusals, which include the applicants whose token has since been revoked. */
  readonly ownRefusals?: () => readonly Refusal[];
  /** @throws the store's error */
  readonly loadRollouts: () => Promise<RolloutState>;
  readonly assessor?: () => { prepareView(): Promise<void>; isStale(record: NodeRecord): boolean };
  readonly areProfilesInvalid: () => boolean;
  readonly traits?: SiteTraits;
  readonly isHelperFailing?: () => boolean;
  readonly lacksRevision?: () => boolean;
  readonly isEnrolmentClosed: () => boolean;
  readonly hasRestoredRevision?: () => boolean | undefined;
  readonly enrolmentClosure?: () => SiteState['enrolmentClosure'];
  readonly isPaused: () => boolean;
  readonly logId?: () => string;
  /** Called when a node's claim, applicant or missed update has changed. */
  readonly onChange?: (identity: Identity) => void;
  readonly clock: Clock;
}

const ttlMs = 500;
/** Views must stay usable while discovery or the database hangs. They then use the previous state. */
const maxWaitMs = 1_000;
/** Discovery keeps no more for one reason. */
/** A selection accepts the previous state for this long, so that a store that is always slow does not block it. */
const maxAgeMs = 3_000;
const maxClaims = 1_000;

export class SiteWatch {
  readonly traits?: SiteTraits | undefined;
  readonly #options: SiteWatchOptions;
  #refused: Pick<SiteState, 'claims' | 'applicants'> = { claims: new Map(), applicants: new Map() };
  #rollouts: RolloutState = { missedUpdates: new Map(), queuedIn: () => undefined };
  #loading: Promise<unknown> | undefined;
  /** Monotonic milliseconds. */
  #startedAt = Number.NEGATIVE_INFINITY;
  /** Monotonic milliseconds. Undefined unless the last refresh has succeeded. */
  #loadedAt: number | undefined;

  constructor(options: SiteWatchOptions) {
    this.#options = options;
    this.traits = options.traits;
  }

  /** Returns a function that diagnoses with the cached state. */
  cached({ staleElsewhere, whyStale }: ListState = {}): Diagnose {
    const assessor = this.#options.assessor?.();
    const site = {
      ...this.#rollouts,
      ...this.#refused,
      awaitsAssessment: (record: NodeRecord) =>
        Boolean(assessor?.isStale(record) || staleElsewhere?.has(record.identity)),
      whyStale,
      ...this.#siteWide(),
    };
    const now = this.#options.clock.now();
    return (record) => diagnose(record, site, now);
  }

  /** Like {@link cached}, after a refresh if one is due. Never rejects. */
  async current(list?: ListState): Promise<Diagnose> {
    await Promise.all([this.#refresh(), this.#options.assessor?.().prepareView()]);
    return this.cached(list);
  }

  /** False if the last refresh has failed, or one is slow, so that some findings can be missing. */
  get isComplete(): boolean {
    if (this.#loadedAt === undefined) return false;
    return this.#loading === undefined || this.#options.clock.monotonic() - this.#loadedAt < maxAgeMs;
  }

  /** Makes the next call of {@link current} refresh the state. */
  expire(): void {
    if (this.#loading === undefined) this.#startedAt = Number.NEGATIVE_INFINITY;
  }

  /** Returns text that changes with the state that can affect every node. */
  cacheKey(): string {
    return JSON.stringify([
      this.#siteWide(),
      this.#rollouts.running,
      [...(this.#rollouts.failedProfiles ?? [])],
    ]);
  }

  /** A change of one of these values makes the provisioner count all nodes again. */
  #siteWide() {
    const { areProfilesInvalid, lacksRevision, isEnrolmentClosed, isPaused } = this.#options;
    return {
      areProfilesInvalid: areProfilesInvalid(),
      traits: this.traits,
      isHelperFailing: this.#options.isHelperFailing?.(),
      lacksRevision: lacksRevision?.() ?? false,
      isEnrolmentClosed: isEnrolmentClosed(),
      hasRestoredRevision: this.#options.hasRestoredRevision?.(),
      enrolmentClosure: this.#options.enrolmentClosure?.(),
      isPaused: isPaused(),
      logId: this.#options.logId?.(),
    };
  }

  async #refresh(): Promise<void> {
    const { clock } = this.#options;
    if (this.#loading === undefined && clock.monotonic() - this.#startedAt >= ttlMs) {
      this.#startedAt = clock.monotonic();
      // The store logs its own outages.
      this.#loading = Promise.allSettled([this.#loadRefusals(), this.#loadRollouts()]).then((results) => {
        this.#loadedAt = results.every(({ status }) => status === 'fulfilled')
          ? clock.monotonic()
          : undefined;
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
    const own = this.#options.ownRefusals?.() ?? [];
    const withSpentToken = own.filter(({ reason }) => ['TOKEN_REVOKED', 'TOKEN_EXHAUSTED'].includes(reason));
    const before = this.#refused;
    this.#refused = {
      claims: claimsOf(refusals),
      applicants: new Map([...applicants, ...withSpentToken].reverse().map((each) => [each.identity, each])),
    };
    this.#reportChanges(before.claims, this.#refused.claims);
    this.#reportChanges(before.applicants, this.#refused.applicants);
  }

  async #loadRollouts(): Promise<void> {
    const before = this.#rollouts;
    this.#rollouts = await this.#options.loadRollouts();
    this.#reportChanges(before.missedUpdates, this.#rollouts.missedUpdates);
  }

  #reportChanges(before: ReadonlyMap<string, unknown>, after: ReadonlyMap<string, unknown>): void {
    if (before === after) return;
    for (const name of new Set([...before.keys(), ...after.keys()]))
      if (!isDeepStrictEqual(before.get(name), after.get(name))) this.#options.onChange?.(name as Identity);
  }
}

/** Returns the latest machine for each name. */
function claimsOf(newestFirst: readonly Refusal[]): Map<string, NameClaim> {
  const claims = new Map<string, NameClaim>();
  for (const { reason, identity, source, nodeKey, firstAt, lastAt } of newestFirst) {
    if (reason !== 'KEY_MISMATCH') continue;
    const latest = claims.get(identity) ?? { source, nodeKey, firstAt, lastAt };
    // Only a machine with a node key can be approved, so it takes precedence while it keeps trying.
    const isPreferred =
      latest.nodeKey === undefined && latest.lastAt - lastAt < claimTtlMs && nodeKey !== undefined;
    const claimant = isPreferred ? { source, nodeKey } : {};
    claims.set(identity, { ...latest, ...claimant, firstAt: Math.min(latest.firstAt, firstAt) });
  }
  return claims;
}
