// Waits for each run's confirmation, independently of hosts, holds and workers. It holds the expected digests, timers
// and polls; the results are in the node records.
//
// A run is expected from just before Configure, because a fast node can report before the run has ended. The timeout
// starts when the run ends. For example, a node that restarts and reports the run's ID and digest in time gets
// NODE_CONFIRMED, and one that is silent or reports another digest gets CONFIRMATION_MISSED. A node that does not
// report to discovery is polled instead.

import type { Timer } from '../../../shared/async/clock.ts';
import type { Identity, RunId } from '../../../shared/model/identity.ts';
import type { WithServiceProblems } from '../../../shared/model/installation.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import type { SentConfiguration } from '../model/event.ts';
import type { IncompleteState } from '../model/incomplete-run.ts';
import type { SightedNode } from '../model/node-event.ts';
import { awaitsResult, type NodeRecord } from '../model/node-record.ts';
import type { Runtime } from '../model/runtime.ts';

/** The data needed to match or poll for a run's confirmation. */
export interface PendingConfirmation {
  readonly node: SightedNode;
  readonly runId: RunId;
  /** Hex SHA-256 of the configuration sent to the node. Empty if a crash interrupted the run. */
  readonly configurationDigest: string;
  /** Undefined for the run of another process. */
  readonly sent?: SentConfiguration | undefined;
}

/** A node's report that it started with a configuration. */
export interface ConfirmationReport extends WithServiceProblems {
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
 * Polls a node that does not report to discovery, until it confirms. Resolves to undefined if the signal is aborted, and
 * never rejects.
 */
export type PollConfirmation = (
  pending: PendingConfirmation,
  fence: bigint,
  signal: AbortSignal,
) => Promise<WithServiceProblems | undefined>;

export interface ConfirmationsOptions extends Pick<Runtime, 'clock' | 'events' | 'signal'> {
  readonly pollConfirmation: PollConfirmation;
  /** Returns the confirmation timeout, measured from the end of the run. See {@link confirmTimeoutMs}. */
  readonly timeoutMs: () => number;
  /** In a cluster, returns false while this member must emit no result for the node. */
  readonly owns?: (identity: Identity) => boolean;
}

/** Returns the default confirmation timeout. A node that waits for the whole splay keeps at least half the usual time. */
export function confirmTimeoutMs(intervalMs: number, restartSplayMs = 0): number {
  const usualMs = Math.max(2 * intervalMs, 600_000);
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

/** How often a result that waits for this member's lease is tried again. */
const leaseRetryMs = 1_000;

export class Confirmations {
  readonly #options: ConfirmationsOptions;
  readonly #pending = new Map<RunId, Pending>();

  constructor(options: ConfirmationsOptions) {
    this.#options = options;
    options.signal.addEventListener('abort', () => this.forget(() => true));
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
  expect(pending: PendingConfirmation): void {
    this.#pending.set(pending.runId, { ...pending });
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
        this.#whenOwned(pending, () => this.#confirm(pending, confirmed));
    });
  }

  /**
   * Takes over the wait for a run of another process. The timeout starts anew, because no process may have been
   * listening. If that process did not finish the run, a timeout emits nothing, because the run may never have
   * configured the node.
   */
  resume(record: NodeRecord): void {
    const { identity, state, address, certificateSha256, discovery = '', run } = record;
    // Events do not name the source, so a record that was built from them may belong to a static target.
    const source = record.source ?? (isCallHome(address) ? 'REPORTED' : 'PROBED');
    if (run === undefined || !awaitsResult(run)) return;
    const provisioned = state === 'AWAITING_CONFIRMATION';
    if (!provisioned && (run.outcome !== undefined || source !== 'PROBED')) return;
    const { runId, bootId, configurationDigest = '' } = run;
    this.cancel(runId);
    const node = { identity, bootId, address, certificateSha256, source, discovery, epoch: '' };
    this.expect({ node, runId, configurationDigest });
    this.runEnded(runId, { provisioned, incomplete: 'PERHAPS_CONFIGURED', fence: BigInt(run.fence) });
    const pending = this.#pending.get(runId);
    const now = this.#options.clock.now();
    if (pending?.endedAt !== undefined) pending.endedAt -= Math.max(0, now - (run.endedAt ?? now));
  }

  /**
   * Confirms the run if it is awaited and the report matches it.
   *
   * @returns false if the run is not awaited, or its digest is unknown
   */
  handleReport(report: ConfirmationReport): boolean {
    const { identity, runId, configurationDigest } = report;
    const pending = this.#pending.get(runId);
    if (pending === undefined || pending.configurationDigest === '') return false;
    if (
      pending.node.identity === identity &&
      pending.configurationDigest === configurationDigest.toLowerCase()
    )
      this.#confirm(pending, report);
    return true;
  }

  /** Stops waiting for a run. */
  cancel(runId: RunId): void {
    const pending = this.#pending.get(runId);
    pending?.timer?.cancel();
    pending?.polling?.abort();
    this.#pending.delete(runId);
  }

  /** Stops waiting for the runs of nodes that move to another member. */
  forget(matches: (identity: Identity) => boolean): void {
    for (const { runId, node } of this.#pending.values()) if (matches(node.identity)) this.cancel(runId);
  }

  #whenOwned(pending: Pending, action: () => void): void {
    const { owns, clock } = this.#options;
    pending.timer?.cancel();
    if (owns?.(pending.node.identity) ?? true) action();
    else pending.timer = clock.setTimer(leaseRetryMs, () => this.#whenOwned(pending, action));
  }

  #confirm(
    { node: { identity }, runId, configurationDigest, sent, endedAt }: Pending,
    { serviceProblems }: WithServiceProblems,
  ): void {
    const { clock, events } = this.#options;
    const onItsOwnWord = configurationDigest === '';
    const afterMs = onItsOwnWord ? undefined : endedAt === undefined ? 0 : clock.monotonic() - endedAt;
    this.cancel(runId);
    events.publish({
      type: 'NODE_CONFIRMED',
      identity,
      runId,
      configurationDigest,
      onItsOwnWord,
      afterMs,
      sent,
      serviceProblems,
    });
  }

  #miss({ runId, node: { identity } }: Pending, provisioned: boolean, timeoutMs: number): void {
    this.cancel(runId);
    // A failed run has already been reported, so its missing confirmation needs no event.
    if (provisioned)
      this.#options.events.publish({ type: 'CONFIRMATION_MISSED', identity, runId, timeoutMs });
  }
}
