// Tracks runs that await their node's confirmation, independently of hosts, holds and workers.

import type { Clock, Timer } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { Identity, RunId } from '../../../shared/model/identity.js';
import type { EventSink } from '../model/event.js';
import type { IncompleteState } from '../model/incomplete-run.js';
import type { SightedNode } from '../model/node-event.js';
import type { PastRun } from '../model/past-run.js';

/** The data needed to match or poll for a run's confirmation. */
export interface PendingConfirmation {
  readonly node: SightedNode;
  readonly runId: RunId;
  /** Hex SHA-256 of the configuration sent to the node. Empty if a crash interrupted the run. */
  readonly configurationDigest: string;
}

/** A node's report that it started with a configuration. */
export interface ConfirmationReport {
  readonly identity: Identity;
  readonly runId: RunId;
  /** Hex; empty if not reported. */
  readonly configurationDigest: string;
}

/** The parts of a run's result that affect its confirmation. */
export interface EndOfRun {
  readonly provisioned: boolean;
  /** Set if the run configured the node but the restart was not acknowledged. */
  readonly incomplete?: IncompleteState | undefined;
  readonly fence: bigint;
}

/**
 * Polls a node that does not report to discovery, until it confirms or the signal is aborted. Never rejects.
 */
export type PollConfirmation = (
  pending: PendingConfirmation,
  fence: bigint,
  signal: AbortSignal,
) => Promise<boolean>;

export interface ConfirmationsOptions {
  readonly clock: Clock;
  readonly events: EventSink;
  readonly pollConfirmation: PollConfirmation;
  /** Returns the confirmation timeout, measured from the end of the run. See {@link confirmTimeoutMs}. */
  readonly timeoutMs: () => number;
  /** In a cluster, returns false while this member must emit no result for the node. */
  readonly owns?: (identity: Identity) => boolean;
  /** Returns true if the node's record shows the run as confirmed or rolled back. It outlives the run's events. */
  readonly isRecordedAsSettled?: (identity: Identity, runId: RunId) => boolean;
  /** Looks up runs that this process did not start. */
  readonly pastRuns?: {
    find(identity: Identity, runId: RunId): Promise<PastRun | undefined>;
    isUnsettled(identity: Identity, runId: RunId): Promise<boolean>;
  };
}

/** Returns the default confirmation timeout. A node that waits for the whole splay keeps at least half the usual time. */
export function confirmTimeoutMs(intervalMs: number, restartSplayMs = 0): number {
  const usualMs = Math.max(2 * intervalMs, 60_000);
  return Math.max(usualMs, restartSplayMs + usualMs / 2);
}

interface Pending extends PendingConfirmation {
  /** Monotonic milliseconds; undefined while the run is in progress. */
  endedAt?: number;
  /** The deadline in monotonic milliseconds; undefined while the run is in progress. */
  until?: number;
  /** False if the run ended without leaving a configuration on the node. */
  canConfirm?: boolean;
  timer?: Timer;
  polling?: AbortController;
}

const cacheLimits = { maxEntries: 100_000, ttlMs: 3_600_000 } as const;

/** How often a result that waits for this member's lease is tried again. */
const leaseRetryMs = 1_000;

export class Confirmations {
  readonly #options: ConfirmationsOptions;
  readonly #pending = new Map<RunId, Pending>();
  /** Runs that were confirmed or rolled back, so that each result is emitted once. */
  readonly #settled: TtlCache<RunId, true>;
  /** Runs whose timeout expired, kept so that a late confirmation can still be verified. */
  readonly #missed: TtlCache<RunId, Pending>;
  /** The rolled-back run that was last looked up for each node, so that repeated reports skip the event log. */
  readonly #lookedUp: TtlCache<Identity, { readonly runId: RunId; readonly unsettled: boolean }>;
  /** Stops the poll for a node's interrupted run. */
  readonly #interrupted = new Map<Identity, () => void>();
  #closed = false;

  constructor(options: ConfirmationsOptions) {
    this.#options = options;
    this.#settled = new TtlCache(options.clock, cacheLimits);
    this.#missed = new TtlCache(options.clock, cacheLimits);
    this.#lookedUp = new TtlCache(options.clock, cacheLimits);
  }

  /** Number of awaited confirmations, including those of runs in progress. Takes linear time. */
  get pending(): number {
    let awaited = 0;
    for (const { canConfirm } of this.#pending.values()) if (canConfirm !== false) awaited += 1;
    return awaited;
  }

  /**
   * Returns undefined if the run's confirmation is not awaited. Otherwise `until` is the deadline in Unix
   * milliseconds, or undefined while the run is in progress.
   */
  waitsFor(runId: RunId): { readonly until: number | undefined } | undefined {
    const pending = this.#pending.get(runId);
    if (pending === undefined || pending.canConfirm === false) return undefined;
    const { clock } = this.#options;
    const { until } = pending;
    return { until: until === undefined ? undefined : clock.now() + until - clock.monotonic() };
  }

  /** Registers a run that is about to configure its node. */
  expect({ node, runId, configurationDigest }: PendingConfirmation): void {
    this.#pending.set(runId, { node, runId, configurationDigest });
  }

  /** Starts the run's confirmation timeout, and starts polling if the node does not report to discovery. */
  runEnded(runId: RunId, { provisioned, incomplete, fence }: EndOfRun): void {
    const pending = this.#pending.get(runId);
    if (pending === undefined) return;
    const { clock, timeoutMs, pollConfirmation } = this.#options;
    const waitMs = timeoutMs();
    pending.endedAt = clock.monotonic();
    pending.until = pending.endedAt + waitMs;
    pending.timer = clock.setTimer(waitMs, () =>
      this.#whenOwned(pending, () => this.#miss(pending, provisioned, waitMs)),
    );
    // A node that was configured but not restarted may restart by itself.
    pending.canConfirm = provisioned || incomplete !== undefined;
    if (!pending.canConfirm || pending.node.source !== 'PROBED') return;
    const polling = new AbortController();
    pending.polling = polling;
    void pollConfirmation(pending, fence, polling.signal).then((confirmed) => {
      if (confirmed && this.#pending.get(runId) === pending)
        this.#whenOwned(pending, () => this.#confirm(pending));
    });
  }

  /**
   * Waits for the confirmation of a run that another process ended `endedAgoMs` ago. The timeout starts anew, because
   * no process may have been listening.
   */
  resume(run: PendingConfirmation, fence: bigint, endedAgoMs: number): void {
    this.#drop(run.runId);
    this.expect(run);
    this.runEnded(run.runId, { provisioned: true, fence });
    const pending = this.#pending.get(run.runId);
    if (pending?.endedAt !== undefined) pending.endedAt -= endedAgoMs;
  }

  /**
   * Polls a node that does not report to discovery for the result of a run that another process left unfinished. The
   * run's digest is unknown, so the confirmation is self-reported. A timeout emits nothing, because the run may never
   * have configured the node.
   */
  pollInterrupted(node: SightedNode, runId: RunId, fence: bigint): void {
    if (node.source !== 'PROBED') return;
    const { clock, timeoutMs, pollConfirmation } = this.#options;
    const { identity } = node;
    this.#interrupted.get(identity)?.();
    const polling = new AbortController();
    const stop = () => {
      timer.cancel();
      polling.abort();
      this.#interrupted.delete(identity);
    };
    const timer = clock.setTimer(timeoutMs(), stop);
    this.#interrupted.set(identity, stop);
    void pollConfirmation({ node, runId, configurationDigest: '' }, fence, polling.signal).then(
      (confirmed) => {
        if (polling.signal.aborted) return;
        stop();
        if (confirmed && this.#settled.get(runId) === undefined)
          this.#publishConfirmed({ identity, runId, configurationDigest: '' }, true);
      },
    );
  }

  /**
   * Handles a node's PROVISIONED report. Emits NODE_CONFIRMED at most once per run.
   *
   * @param acceptUnknownRun whether to accept a report about a run that this process did not start
   */
  handleReport({ identity, runId, configurationDigest }: ConfirmationReport, acceptUnknownRun = true): void {
    if (this.#settled.get(runId) !== undefined) return;
    const expected = this.#pending.get(runId) ?? this.#missed.get(runId);
    if (expected === undefined) {
      if (this.#options.isRecordedAsSettled?.(identity, runId)) return;
      if (acceptUnknownRun) void this.#handleUnknownRun({ identity, runId, configurationDigest });
      return;
    }
    const matches =
      expected.node.identity === identity &&
      expected.configurationDigest === configurationDigest.toLowerCase();
    if (matches) this.#confirm(expected);
  }

  /** Looks up a rolled-back run in the event log. Returns undefined if {@link rolledBack} needs no lookup. */
  lookUpRollback(identity: Identity, runId: RunId): Promise<void> | undefined {
    const known = this.#settled.get(runId) ?? this.#pending.get(runId) ?? this.#missed.get(runId);
    if (known !== undefined || this.#lookedUp.get(identity)?.runId === runId) return undefined;
    if (this.#options.isRecordedAsSettled?.(identity, runId)) return undefined;
    return this.#options.pastRuns?.isUnsettled(identity, runId).then((unsettled) => {
      if (!this.#closed) this.#lookedUp.set(identity, { runId, unsettled });
    });
  }

  /**
   * Records that a node rolled back a run, and stops waiting for that run's confirmation. Await
   * {@link lookUpRollback} first.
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

  /** Stops waiting for the runs of nodes that move to another member. */
  forget(matches: (identity: Identity) => boolean): void {
    for (const { runId, node } of this.#pending.values()) if (matches(node.identity)) this.#drop(runId);
    for (const [identity, stop] of this.#interrupted) if (matches(identity)) stop();
    this.#missed.deleteIf((_runId, { node }) => matches(node.identity));
    this.#lookedUp.deleteIf(matches);
  }

  /** Cancels all timers and polls. */
  close(): void {
    this.#closed = true;
    for (const pending of this.#pending.values()) cancelWait(pending);
    this.#pending.clear();
    for (const stop of this.#interrupted.values()) stop();
    for (const cache of [this.#settled, this.#missed, this.#lookedUp]) cache.stopPurging();
  }

  #isUnsettledInLog(identity: Identity, runId: RunId): boolean {
    const found = this.#lookedUp.get(identity);
    if (found?.runId !== runId) return false;
    this.#lookedUp.set(identity, { runId, unsettled: false });
    return found.unsettled;
  }

  /** Handles a report about a run of a previous process or another provisioner. */
  async #handleUnknownRun(node: ConfirmationReport): Promise<void> {
    const { clock, pastRuns } = this.#options;
    const past = pastRuns && (await pastRuns.find(node.identity, node.runId));
    // A repeated report may have settled the run during the lookup.
    if (this.#closed || this.#settled.get(node.runId) !== undefined) return;
    if (past === undefined) this.#publishConfirmed(node, true);
    else if (past.confirmed) this.#settled.set(node.runId, true);
    else if (past.configurationDigest === node.configurationDigest.toLowerCase())
      this.#publishConfirmed(node, false, Math.max(0, clock.now() - past.endedAt));
  }

  #whenOwned(pending: Pending, action: () => void): void {
    const { owns, clock } = this.#options;
    pending.timer?.cancel();
    if (owns?.(pending.node.identity) ?? true) action();
    else pending.timer = clock.setTimer(leaseRetryMs, () => this.#whenOwned(pending, action));
  }

  #confirm({ node, runId, configurationDigest, endedAt }: Pending): void {
    const afterMs = endedAt === undefined ? 0 : this.#options.clock.monotonic() - endedAt;
    this.#drop(runId);
    this.#missed.delete(runId);
    this.#publishConfirmed({ identity: node.identity, runId, configurationDigest }, false, afterMs);
  }

  #publishConfirmed(node: ConfirmationReport, onItsOwnWord: boolean, afterMs?: number): void {
    // The report is delivered again to the member that next has the node and a lease.
    if (this.#options.owns?.(node.identity) === false) return;
    this.#settled.set(node.runId, true);
    this.#options.events.publish({ type: 'NODE_CONFIRMED', ...node, onItsOwnWord, afterMs });
  }

  #miss(pending: Pending, provisioned: boolean, timeoutMs: number): void {
    const { runId, node } = pending;
    this.#drop(runId);
    this.#missed.set(runId, pending);
    // A failed run has already been reported, so its missing confirmation needs no event.
    if (!provisioned) return;
    const { identity } = node;
    this.#options.events.publish({ type: 'CONFIRMATION_MISSED', identity, runId, timeoutMs });
  }

  #drop(runId: RunId): void {
    const pending = this.#pending.get(runId);
    if (pending !== undefined) cancelWait(pending);
    this.#pending.delete(runId);
  }
}

function cancelWait(pending: Pending): void {
  pending.timer?.cancel();
  pending.polling?.abort();
}
