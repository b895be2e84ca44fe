// Runs the open update and renewal in one node's record, and awaits their results. It alone enforces an update's
// deadline and cancellation.
//
// An update is PENDING until an attempt has a result. It ends there as UNCHANGED or FAILED, or is SENT once the node
// has accepted it. The node's report then makes it CONFIRMED or FAILED. For example, the update of a node that is
// switched off stays PENDING until its deadline, and then fails. The state is in the record, so the node's next owner
// continues from it.

import { backoffMs } from '../../../shared/async/backoff.ts';
import type { Timer } from '../../../shared/async/clock.ts';
import type { Semaphore } from '../../../shared/async/semaphore.ts';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import type { RunProgress } from '../cycle/run/progress.ts';
import type { RunInProgress, RunTask } from '../cycle/run/run.ts';
import { activeDownload, isProving, sendDeadline, yieldsToRenewals } from '../model/agent-upgrade.ts';
import type { RecordedUpdate, RecordOf } from '../model/node-record.ts';
import { isOpen } from '../model/node-record.ts';
import type { CancelCause } from '../model/outcome.ts';
import type { Runtime } from '../model/runtime.ts';
import { downloadAwaited } from '../state/records/apply-agent-upgrade.ts';
import { renewalsWait } from '../state/records/apply-update-event.ts';
import type { NodeRecords } from '../state/records/node-records.ts';
import { type Attempt, attemptOf, expiryOf, type Finish, failed } from './attempt.ts';
import type { InstallationTracker } from './installations/tracker.ts';
import type { StartUpdate } from './steps/sequences.ts';
import type { Update, UpdateOutcome } from './steps/update-run.ts';

export interface UpdateWorkerOptions extends Pick<Runtime, 'clock' | 'random' | 'events'> {
  readonly recordOf: RecordOf;
  readonly records: Pick<NodeRecords, 'update'>;
  readonly startRun: StartUpdate;
  /** Separate, so that an operator's update never waits behind many renewals. */
  readonly slots: Readonly<Record<Update['kind'], Semaphore>>;
  readonly tracker: Pick<InstallationTracker, 'follow'>;
  /** Returns false while this member must not act on the node. */
  readonly owns: (identity: Identity) => boolean;
  readonly isPaused: () => boolean;
  /** Returns false while no discovery service is watched. */
  readonly receivesReports: () => boolean;
  readonly confirmTimeoutMs: () => number;
}

/** The progress of a pending run in this process. */
interface Sending {
  /** The download's highest byte count, and the number of attempts since it last grew. */
  download?: { readonly bytes: number; stalls: number };
  /** Aborted when the run may start no further attempt. */
  readonly withdrawn: AbortController;
  /** True once an attempt has got as far as Restart, so that the run may be on the node. */
  mayBeSent: boolean;
  isFinished: boolean;
  last?: Attempt;
  deadline?: Timer | undefined;
}

const backoff = { initialMs: 1_000, maxMs: 15_000 };

/** About half a minute. A node that calls home is awaited until the deadline, because it may only check in. */
const maxDialledAttempts = 6;

/** Few attempts, because an unreachable node blocks a slot of its rollout. The rollout retries the node later. */
const maxRolloutAttempts = 3;

/** Outside a rollout, the wait only limits retries, so even a wait of zero leaves this time for an attempt. */
const minAttemptMs = 60_000;

/**
 * The consecutive restarts of the agent without a new byte during an update's download.
 * @limit agent The update fails with `ACTIVATION_FAILED` when it reaches the limit.
 */
const maxDownloadStalls = 5;
const downloadStalled = "the agent's download keeps restarting without progress; see the agent's log";

export class UpdateWorker {
  readonly #options: UpdateWorkerOptions;
  readonly #identity: Identity;
  readonly #stopped = new AbortController();
  #wake = () => {};
  #wasWoken = false;
  #run: RunInProgress<UpdateOutcome> | undefined;
  readonly #sending = new Map<RunId, Sending>();

  constructor(identity: Identity, options: UpdateWorkerOptions) {
    this.#identity = identity;
    this.#options = options;
  }

  get run(): RunInProgress<UpdateOutcome> | undefined {
    return this.#run;
  }

  /** Ends the current or next wait, because the node has reported. */
  wake(): void {
    this.#wasWoken = true;
    this.#wake();
  }

  /** Ends a pending update and returns true, unless the node may have it. It is then only not attempted again. */
  cancel(runId: RunId, by: string): boolean {
    return this.#withdraw(runId, failed('CANCELLED', `${by} cancelled the update`));
  }

  /** Withdraws the record's pending update at its deadline, also if it is still queued then. */
  watchDeadline(): void {
    const { recordOf, clock } = this.#options;
    const update = recordOf(this.#identity)?.update;
    if (update?.state !== 'PENDING' || this.#stopped.signal.aborted) return;
    const { runId, since, rollout } = update;
    const deadline = sendDeadline(update);
    const sending = this.#sendingOf(runId);
    const expire = () => {
      sending.deadline = undefined;
      const current = recordOf(this.#identity)?.update;
      const isPostponed = current?.runId === runId && sendDeadline(current) > Math.max(deadline, clock.now());
      if (isPostponed) this.watchDeadline();
      else this.#withdraw(runId, expiryOf(this.#progressOf(runId), sending.last));
    };
    const leftMs = (rollout ? deadline : Math.max(deadline, since) + minAttemptMs) - clock.now();
    const missed = 'its wait ended while no provisioner was working on the node';
    if (leftMs > 0) sending.deadline ??= clock.setTimer(leftMs, expire);
    // A rollout sends its request again.
    else this.#withdraw(runId, failed(rollout ? 'SITE_UNAVAILABLE' : 'CANCELLED', missed));
  }

  /** Leaves the open runs to the node's next owner. A run that is past its point of no return still ends. */
  stop(cause: CancelCause): void {
    this.#stopped.abort();
    for (const { withdrawn } of this.#sending.values()) withdrawn.abort();
    this.#run?.interrupt(cause);
    this.wake();
  }

  /**
   * Resolves when the record has no open run, or the worker is stopped.
   *
   * @param isResumed true if another process began the work, so that the node's report may already hold the result
   */
  async work(isResumed: boolean): Promise<void> {
    if (isResumed) await this.#wait(backoff.maxMs);
    try {
      this.watchDeadline();
      for (let next = this.#next(); next !== undefined; next = this.#next()) {
        if (next.state === 'SENT') await this.#awaitResult(next);
        else if (this.#isDownloading(next)) await this.#wait(backoff.maxMs);
        else await this.#send(next);
      }
    } finally {
      for (const { deadline } of this.#sending.values()) deadline?.cancel();
    }
  }

  #sendingOf(runId: RunId): Sending {
    return this.#sending.getOrInsertComputed(runId, () => ({
      withdrawn: new AbortController(),
      mayBeSent: false,
      isFinished: false,
    }));
  }

  #progressOf(runId: RunId): RunProgress | undefined {
    return this.#run?.runId === runId ? this.#run.progress : undefined;
  }

  /** Returns true if the update has ended without reaching the node. */
  #withdraw(runId: RunId, finish: Finish): boolean {
    const update = this.#options.recordOf(this.#identity)?.update;
    if (update?.runId !== runId || update.state !== 'PENDING' || this.#stopped.signal.aborted) return false;
    const [sending, progress] = [this.#sendingOf(runId), this.#progressOf(runId)];
    sending.withdrawn.abort();
    if (progress !== undefined) this.#run?.interrupt('RELEASED');
    if (progress?.step === 'CONFIGURE' || progress?.step === 'RESTART') return false;
    this.#finish(runId, false, sending.mayBeSent ? { state: 'SENT' } : finish);
    this.wake();
    return !sending.mayBeSent;
  }

  /** Runs go in the order of their IDs, except that a renewal precedes an update that waits for a download. */
  #next(): RecordedUpdate | undefined {
    const record = this.#stopped.signal.aborted ? undefined : this.#options.recordOf(this.#identity);
    if (yieldsToRenewals(record?.update) && isOpen(record?.renewal)) return record.renewal;
    return [record?.update, record?.renewal].filter(isOpen).sort((a, b) => (a.runId < b.runId ? -1 : 1))[0];
  }

  #isStill({ runId, state }: RecordedUpdate): boolean {
    const current = this.#next();
    return current?.runId === runId && current.state === state;
  }

  #isDownloading({ runId }: RecordedUpdate): boolean {
    const { recordOf, clock } = this.#options;
    const update = recordOf(this.#identity)?.update;
    return update?.runId === runId && activeDownload(update, clock.now()) !== undefined;
  }

  async #send(update: RecordedUpdate): Promise<void> {
    const { slots, recordOf, clock, random } = this.#options;
    const identity = this.#identity;
    const renewal = recordOf(identity)?.renewal?.runId === update.runId;
    const kind = renewal ? 'renewal' : 'update';
    const sending = this.#sendingOf(update.runId);
    const { signal } = sending.withdrawn;
    for (let attempt = 1; this.#isStill(update); attempt++) {
      const result = await slots[kind]
        .use(() => this.#attempt(update, kind), signal)
        .catch((error: unknown) => (signal.aborted ? undefined : Promise.reject(error)));
      if (result === undefined && this.#isDownloading(update)) break;
      if (result?.reachedRestart) sending.mayBeSent = true;
      if (result !== undefined) sending.last = result;
      if (result !== undefined && !this.#mayRetry(update, result, attempt)) {
        // Only the node's report can show the result of a Restart whose reply was lost.
        const isUnsettled =
          sending.mayBeSent && (result.transientFault || result.finish.reason === 'CANCELLED');
        this.#finish(update.runId, renewal, isUnsettled ? { state: 'SENT' } : result.finish);
      } else if (this.#isStill(update)) {
        const leftMs = Math.max(sendDeadline(update) - clock.now(), backoff.initialMs);
        await this.#wait(Math.min(backoffMs(attempt, backoff, random), leftMs));
      }
    }
    const current = recordOf(identity)?.update;
    // The update continues after its download, or after a renewal.
    if (current?.runId === update.runId && yieldsToRenewals(current)) return;
    sending.deadline?.cancel();
    this.#sending.delete(update.runId);
  }

  #mayRetry(update: RecordedUpdate, { transientFault, finish }: Attempt, attempts: number): boolean {
    const { recordOf, clock } = this.#options;
    const { runId, rollout, download } = update;
    if (transientFault === undefined) return false;
    // The next owner makes the next attempt.
    if (this.#stopped.signal.aborted) return true;
    if (this.#sendingOf(runId).withdrawn.signal.aborted || clock.now() >= sendDeadline(update)) return false;
    if (transientFault === 'SITE') return true;
    // A node that has just reported the end of its download is alive, but may need to check in for a new stream.
    const hasDownloaded = download !== undefined && download.progress === undefined;
    if (rollout && !hasDownloaded && finish.reason === 'UNREACHABLE') return attempts < maxRolloutAttempts;
    return isCallHome(recordOf(this.#identity)?.address ?? '') || attempts < maxDialledAttempts;
  }

  #finish(runId: RunId, renewal: boolean, finish: Finish): void {
    const sending = this.#sendingOf(runId);
    if (sending.isFinished) return;
    sending.isFinished = true;
    const blank = { reason: '', message: '', profile: '', revision: '' };
    const identity = this.#identity;
    this.#options.events.publish({ type: 'UPDATE_FINISHED', identity, runId, renewal, ...blank, ...finish });
  }

  /** Returns undefined if there is nothing to publish. */
  async #attempt(update: RecordedUpdate, kind: Update['kind']): Promise<Attempt | undefined> {
    const { recordOf, records, owns, isPaused, startRun, tracker, clock } = this.#options;
    const record = recordOf(this.#identity);
    if (record === undefined || !this.#isStill(update) || !owns(this.#identity)) return undefined;
    if (isPaused()) return { finish: failed('CANCELLED', 'the provisioner is paused') };
    if (record.state !== 'CONFIRMED' || record.confirmed === undefined)
      return { finish: failed('NOT_UPDATABLE', 'the node is no longer confirmed') };

    const { identity, address, certificateSha256, discovery = '' } = record;
    const { runId } = update;
    const bootId = record.bootId as BootId;
    this.#wasWoken = false;
    const state: Update = { ...update, kind, record };
    const task: RunTask = {
      node: { identity, bootId, address, certificateSha256, source: 'REPORTED', discovery, epoch: '' },
      fetched: undefined,
      previous: { ...record.confirmed, requested: true },
    };
    this.#run = startRun(task, state);
    const result = await this.#run.finished;
    const { outcome, profile } = result;
    const { report } = state;
    const { lastError } = this.#run.progress;
    this.#run = undefined;
    if (report && changesCondition(outcome)) await tracker.follow(identity, report);
    switch (outcome.kind) {
      case 'DOWNLOADING':
        if (this.#countStalls(runId, outcome.progress.receivedBytes) >= maxDownloadStalls)
          return { finish: failed('ACTIVATION_FAILED', downloadStalled) };
        records.update(identity, (current) => downloadAwaited(current, runId, outcome.progress, clock.now()));
        return undefined;
      case 'INSTALLED':
        if (!isProving(recordOf(identity)?.update, clock.now())) await tracker.follow(identity, { runId });
        // If the store has failed, the node's next check-in confirms the run.
        return this.#isStill(update) ? { finish: { state: 'SENT' } } : undefined;
      case 'UNCHANGED':
        records.update(identity, (current) => outcome.waits && renewalsWait(current, outcome.waits));
        return {
          finish: { state: 'UNCHANGED', profile: profile?.name ?? '', revision: profile?.revision ?? '' },
        };
      case 'DECLINED':
        return { finish: failed(outcome.reason, outcome.message) };
      default:
        return attemptOf({ ...result, outcome }, lastError, kind, isCallHome(address) && !update.rollout);
    }
  }

  /** Returns how many attempts in a row have found no new byte. An agent that keeps restarting cannot count them. */
  #countStalls(runId: RunId, bytes: number): number {
    const sending = this.#sendingOf(runId);
    if (sending.download === undefined || bytes > sending.download.bytes)
      sending.download = { bytes, stalls: 0 };
    else sending.download.stalls++;
    return sending.download.stalls;
  }

  /** The timeout restarts after a takeover or an outage of discovery, because no report could arrive. */
  async #awaitResult(update: RecordedUpdate): Promise<void> {
    const { confirmTimeoutMs, recordOf, owns, receivesReports, events, clock } = this.#options;
    const identity = this.#identity;
    let until = clock.monotonic() + confirmTimeoutMs();
    while (this.#isStill(update)) {
      if (!receivesReports()) until = clock.monotonic() + confirmTimeoutMs() + backoff.maxMs;
      const leftMs = until - clock.monotonic();
      if (leftMs > 0 || !owns(identity) || isProving(this.#next(), clock.now())) {
        await this.#wait(Math.min(Math.max(leftMs, backoff.initialMs), backoff.maxMs));
        continue;
      }
      const { runId } = update;
      const renewal = recordOf(identity)?.renewal?.runId === runId;
      const message = 'the node did not report the result in time';
      events.publish({
        type: 'UPDATE_FAILED',
        identity,
        runId,
        renewal,
        reason: 'CONFIRMATION_MISSED',
        message,
      });
    }
  }

  async #wait(ms: number): Promise<void> {
    if (!this.#wasWoken) {
      const { promise: woken, resolve } = Promise.withResolvers<void>();
      this.#wake = resolve;
      const timer = this.#options.clock.setTimer(ms, resolve);
      await woken;
      timer.cancel();
    }
    this.#wasWoken = false;
  }
}

/** Returns true for the results that can change the node's condition, although no new check-in follows them. */
function changesCondition(outcome: UpdateOutcome): boolean {
  if (outcome.kind === 'DECLINED') return outcome.reason === 'CONTENT_UNKNOWN';
  return outcome.kind === 'UNCHANGED' || outcome.kind === 'REFUSED';
}
