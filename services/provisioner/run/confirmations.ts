// Which runs still wait to hear that their node came up, apart from hosts, holds and workers (design,
// section 6, "Confirmation").

import type { Clock, Timer } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { Identity, RunId } from '../../../shared/model/identity.js';
import type { EventSink } from '../model/event.js';
import type { IncompleteState } from '../model/incomplete-run.js';
import type { SightedNode } from '../model/node-event.js';
import type { PastRun } from '../model/past-run.js';

/** What is needed to recognise, or to ask a node for, the confirmation of a run. */
export interface PendingConfirmation {
  readonly node: SightedNode;
  readonly runId: RunId;
  /** Hex SHA-256 of what the node was sent. */
  readonly configurationDigest: string;
}

/** A node that says it came up configured. */
export interface ConfirmationReport {
  readonly identity: Identity;
  readonly runId: RunId;
  /** Hex; empty where the node named none. */
  readonly configurationDigest: string;
}

/** What the end of a run means for its node. */
export interface EndOfRun {
  readonly provisioned: boolean;
  /** Set where the run configured its node and did not see it restart. */
  readonly incomplete?: IncompleteState | undefined;
  readonly fence: bigint;
}

/** Asks a node, which does not report, until it confirms or the signal is aborted. Never rejects. */
export type PollConfirmation = (
  pending: PendingConfirmation,
  fence: bigint,
  signal: AbortSignal,
) => Promise<boolean>;

export interface ConfirmationsOptions {
  readonly clock: Clock;
  readonly events: EventSink;
  readonly pollConfirmation: PollConfirmation;
  /** How long after the end of its run a confirmation may take, milliseconds; see {@link confirmTimeoutMs}. */
  readonly timeoutMs: () => number;
  /** Runs that this process did not make. */
  readonly pastRuns?: {
    find(identity: Identity, runId: RunId): PastRun | undefined;
    isUnsettled(identity: Identity, runId: RunId): boolean;
  };
}

/** The time that nodes have to come up where nothing else is set: milliseconds. */
export function confirmTimeoutMs(intervalMs: number): number {
  return Math.max(2 * intervalMs, 60_000);
}

interface Pending extends PendingConfirmation {
  /** When its run ended, monotonic milliseconds; undefined before. */
  endedAt?: number;
  /** When it is given up, monotonic milliseconds; undefined before its run has ended. */
  until?: number;
  /** False where the end of its run shows that it has nothing to come up with. */
  mayComeUp?: boolean;
  timer?: Timer;
  asking?: AbortController;
}

const cacheLimits = { maxEntries: 100_000, ttlMs: 3_600_000 } as const;

export class Confirmations {
  readonly #options: ConfirmationsOptions;
  readonly #pending = new Map<RunId, Pending>();
  /** Runs that were confirmed or rolled back, so that each result is emitted once. */
  readonly #settled: TtlCache<RunId, true>;
  /** Runs whose time is over: a node that is only late is still known for what it is. */
  readonly #missed: TtlCache<RunId, Pending>;
  /** The rolled-back run that was last looked up for each node, so that repeated reports skip the event log. */
  readonly #lookedUp: TtlCache<Identity, RunId>;

  constructor(options: ConfirmationsOptions) {
    this.#options = options;
    this.#settled = new TtlCache(options.clock, cacheLimits);
    this.#missed = new TtlCache(options.clock, cacheLimits);
    this.#lookedUp = new TtlCache(options.clock, cacheLimits);
  }

  /** Confirmations that are waited for, those of runs under way included. Looks at all of them. */
  get pending(): number {
    let awaited = 0;
    for (const { mayComeUp } of this.#pending.values()) if (mayComeUp !== false) awaited += 1;
    return awaited;
  }

  /**
   * Whether the node of a run has still to come up.
   *
   * @returns undefined where not; `until` when it is given up, Unix milliseconds, undefined while the run goes on
   */
  waitsFor(runId: RunId): { readonly until: number | undefined } | undefined {
    const pending = this.#pending.get(runId);
    if (pending === undefined || pending.mayComeUp === false) return undefined;
    const { clock } = this.#options;
    const { until } = pending;
    return { until: until === undefined ? undefined : clock.now() + until - clock.monotonic() };
  }

  /** A run is about to configure its node. */
  expect({ node, runId, configurationDigest }: PendingConfirmation): void {
    this.#pending.set(runId, { node, runId, configurationDigest });
  }

  /** The time of a run starts. That the node of one that failed does not come up will be no news. */
  runEnded(runId: RunId, { provisioned, incomplete, fence }: EndOfRun): void {
    const pending = this.#pending.get(runId);
    if (pending === undefined) return;
    const { clock, timeoutMs, pollConfirmation } = this.#options;
    const waitMs = timeoutMs();
    pending.endedAt = clock.monotonic();
    pending.until = pending.endedAt + waitMs;
    pending.timer = clock.setTimer(waitMs, () => this.#miss(pending, provisioned, waitMs));
    // One that was configured and not restarted may restart by itself.
    pending.mayComeUp = provisioned || incomplete !== undefined;
    if (!pending.mayComeUp || pending.node.source !== 'PROBED') return;
    const asking = new AbortController();
    pending.asking = asking;
    void pollConfirmation(pending, fence, asking.signal).then((confirmed) => {
      if (confirmed && this.#pending.get(runId) === pending) this.#confirm(pending);
    });
  }

  /**
   * A node reported PROVISIONED. Says what it was not told of only once, however often it is repeated.
   *
   * @param believed whether the node's word will do, where the run is not known here: it was run by an earlier life of
   *   this process, or by another
   */
  handleReport({ identity, runId, configurationDigest }: ConfirmationReport, believed = true): void {
    if (this.#settled.get(runId) !== undefined) return;
    const expected = this.#pending.get(runId) ?? this.#missed.get(runId);
    if (expected === undefined) {
      if (believed) this.#cameUpAfterAll({ identity, runId, configurationDigest });
      return;
    }
    const fits =
      expected.node.identity === identity &&
      expected.configurationDigest === configurationDigest.toLowerCase();
    if (fits) this.#confirm(expected);
  }

  /**
   * Records that a node rolled back a run, and stops waiting for that run's confirmation.
   *
   * @returns true only for the first report about an unconfirmed run that this provisioner made for this
   *   node, according to its memory or its event log
   */
  rolledBack(identity: Identity, runId: RunId): boolean {
    if (this.#settled.get(runId) !== undefined) return false;
    const expected = this.#pending.get(runId) ?? this.#missed.get(runId);
    const isOwnRun =
      expected === undefined ? this.#isUnsettledInLog(identity, runId) : expected.node.identity === identity;
    if (!isOwnRun) return false;
    this.#drop(runId);
    this.#missed.delete(runId);
    this.#settled.set(runId, true);
    return true;
  }

  /** Stops waiting. */
  close(): void {
    for (const pending of this.#pending.values()) forget(pending);
    this.#pending.clear();
    for (const cache of [this.#settled, this.#missed, this.#lookedUp]) cache.stopPurging();
  }

  #isUnsettledInLog(identity: Identity, runId: RunId): boolean {
    if (this.#lookedUp.get(identity) === runId) return false;
    this.#lookedUp.set(identity, runId);
    return this.#options.pastRuns?.isUnsettled(identity, runId) ?? false;
  }

  /** A run that this process did not make: by another one, or in an earlier life. */
  #cameUpAfterAll(node: ConfirmationReport): void {
    const { clock, pastRuns } = this.#options;
    const past = pastRuns?.find(node.identity, node.runId);
    if (past === undefined) this.#publishConfirmed(node, true);
    else if (past.confirmed) this.#settled.set(node.runId, true);
    else if (past.configurationDigest === node.configurationDigest.toLowerCase())
      this.#publishConfirmed(node, false, Math.max(0, clock.now() - past.endedAt));
  }

  #confirm({ node, runId, configurationDigest, endedAt }: Pending): void {
    const afterMs = endedAt === undefined ? 0 : this.#options.clock.monotonic() - endedAt;
    this.#drop(runId);
    this.#missed.delete(runId);
    this.#publishConfirmed({ identity: node.identity, runId, configurationDigest }, false, afterMs);
  }

  #publishConfirmed(node: ConfirmationReport, onItsOwnWord: boolean, afterMs?: number): void {
    this.#settled.set(node.runId, true);
    this.#options.events.publish({ type: 'NODE_CONFIRMED', ...node, onItsOwnWord, afterMs });
  }

  #miss(pending: Pending, provisioned: boolean, timeoutMs: number): void {
    const { runId, node } = pending;
    this.#drop(runId);
    this.#missed.set(runId, pending);
    // A run that failed has said so; that its node does not come up is no news.
    if (!provisioned) return;
    const { identity } = node;
    this.#options.events.publish({ type: 'CONFIRMATION_MISSED', identity, runId, timeoutMs });
  }

  #drop(runId: RunId): void {
    const pending = this.#pending.get(runId);
    if (pending !== undefined) forget(pending);
    this.#pending.delete(runId);
  }
}

function forget(pending: Pending): void {
  pending.timer?.cancel();
  pending.asking?.abort();
}
