// Runs the open update and renewal in one node's record, and awaits their results.

import { backoffMs } from '../../../shared/async/backoff.js';
import type { Clock, Timer } from '../../../shared/async/clock.js';
import type { Random } from '../../../shared/async/random.js';
import type { Semaphore } from '../../../shared/async/semaphore.js';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';
import { isCallHome } from '../../../shared/model/route.js';
import type { EventOf, EventSink } from '../model/event.js';
import type { RecordedUpdate, RecordOf } from '../model/node-record.js';
import { isOpen } from '../model/node-record.js';
import type { CancelCause, Outcome } from '../model/outcome.js';
import type { RunInProgress, StartRun, UpdateTask } from '../run/run.js';
import type { InstallationTracker } from './installations/tracker.js';

export interface UpdateWorkerOptions {
  readonly recordOf: RecordOf;
  readonly startRun: StartRun;
  /** Separate, so that an operator's update never waits behind many renewals. */
  readonly slots: Readonly<Record<UpdateTask['kind'], Semaphore>>;
  readonly tracker: Pick<InstallationTracker, 'follow'>;
  /** Returns false while this member must not act on the node. */
  readonly owns: (identity: Identity) => boolean;
  readonly isPaused: () => boolean;
  readonly confirmTimeoutMs: () => number;
  readonly events: EventSink;
  readonly clock: Clock;
  readonly random: Random;
}

type Finish = Pick<EventOf<'UPDATE_FINISHED'>, 'state'> &
  Partial<Pick<EventOf<'UPDATE_FINISHED'>, 'reason' | 'message' | 'profile' | 'revision'>>;

interface Attempt {
  readonly finish: Finish;
  readonly isTransient?: boolean;
  readonly reachedRestart?: boolean;
}

const backoff = { initialMs: 1_000, maxMs: 15_000 };

/** About half a minute. A node that calls home is awaited until the deadline, because it may only check in. */
const maxDialledAttempts = 6;

/** The node would give the same answer again, and each attempt calls the helper and the signer. */
const finalRefusals = ['ARGUMENT_INVALID', 'STORAGE_FAILED'];
const finalCodes = ['INVALID_ARGUMENT', 'OUT_OF_RANGE', 'UNIMPLEMENTED'];

export class UpdateWorker {
  readonly #options: UpdateWorkerOptions;
  readonly #identity: Identity;
  readonly #stopped = new AbortController();
  #wake = () => {};
  #wasWoken = false;
  #run: RunInProgress | undefined;
  /** The last run that got as far as Restart, and so may be on the node. */
  #mayBeSent: RunId | undefined;
  #cancelled: RunId | undefined;
  /** An update that another process began, until its first attempt here. */
  #inherited: RunId | undefined;

  constructor(identity: Identity, options: UpdateWorkerOptions) {
    this.#identity = identity;
    this.#options = options;
  }

  get run(): RunInProgress | undefined {
    return this.#run;
  }

  /** Ends the current or next wait, because the node has reported. */
  wake(): void {
    this.#wasWoken = true;
    this.#wake();
  }

  /** Ends a pending update and returns true, unless the node may have it. It is then only not attempted again. */
  cancel(runId: RunId, by: string): boolean {
    this.#cancelled = runId;
    if (this.#run?.runId === runId) return false;
    const isUnsent = this.#mayBeSent !== runId;
    this.#finish(
      runId,
      false,
      isUnsent ? failed('CANCELLED', `${by} cancelled the update`) : { state: 'SENT' },
    );
    this.wake();
    return isUnsent;
  }

  /** Leaves the open runs to the node's next owner. A run that is past its point of no return still ends. */
  stop(cause: CancelCause): void {
    this.#stopped.abort();
    this.#run?.interrupt(cause);
    this.wake();
  }

  /**
   * Resolves when the record has no open run, or the worker is stopped.
   *
   * @param isResumed true if another process began the work, so that the node's report may already hold the result
   */
  async work(isResumed: boolean): Promise<void> {
    if (isResumed) {
      this.#inherited = this.#options.recordOf(this.#identity)?.update?.runId;
      await this.#wait(backoff.maxMs);
    }
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      if (next.state === 'SENT') await this.#awaitResult(next);
      else await this.#send(next);
    }
  }

  /** The older run comes first, so that the node's runs stay in the order of their IDs. */
  #next(): RecordedUpdate | undefined {
    const record = this.#stopped.signal.aborted ? undefined : this.#options.recordOf(this.#identity);
    return [record?.update, record?.renewal].filter(isOpen).sort((a, b) => (a.runId < b.runId ? -1 : 1))[0];
  }

  #isStill({ runId, state }: RecordedUpdate): boolean {
    const current = this.#next();
    return current?.runId === runId && current.state === state;
  }

  async #send(update: RecordedUpdate): Promise<void> {
    const { slots, recordOf, clock, random } = this.#options;
    const identity = this.#identity;
    const renewal = recordOf(identity)?.renewal?.runId === update.runId;
    const kind = renewal ? 'renewal' : 'update';
    for (let attempt = 1; this.#isStill(update); attempt++) {
      const result = await slots[kind]
        .use(() => this.#attempt(update, kind), this.#stopped.signal)
        .catch((error: unknown) => (this.#stopped.signal.aborted ? undefined : Promise.reject(error)));
      if (result?.reachedRestart) this.#mayBeSent = update.runId;
      const mayWait = isCallHome(recordOf(identity)?.address ?? '') || attempt < maxDialledAttempts;
      const mayRetry =
        this.#cancelled !== update.runId &&
        (this.#stopped.signal.aborted || (mayWait && clock.now() < update.deadline));
      if (result !== undefined && !(result.isTransient && mayRetry)) {
        // Only the node's report can show the result of a Restart whose reply was lost.
        const isUnsettled = this.#mayBeSent === update.runId && result.isTransient;
        this.#finish(update.runId, renewal, isUnsettled ? { state: 'SENT' } : result.finish);
      } else if (this.#isStill(update)) {
        // The last attempt is at the deadline, so that a rollout gets its result instead of a timeout.
        const leftMs = Math.max(update.deadline - clock.now(), backoff.initialMs);
        await this.#wait(Math.min(backoffMs(attempt, backoff, random), leftMs));
      }
    }
  }

  #finish(runId: RunId, renewal: boolean, finish: Finish): void {
    const blank = { reason: '', message: '', profile: '', revision: '' };
    const identity = this.#identity;
    this.#options.events.publish({ type: 'UPDATE_FINISHED', identity, runId, renewal, ...blank, ...finish });
  }

  /** Returns undefined if there is nothing to publish. */
  async #attempt(update: RecordedUpdate, kind: UpdateTask['kind']): Promise<Attempt | undefined> {
    const { recordOf, owns, isPaused, startRun, tracker, clock } = this.#options;
    const record = recordOf(this.#identity);
    if (record === undefined || !this.#isStill(update) || !owns(this.#identity)) return undefined;
    if (isPaused()) return { finish: failed('CANCELLED', 'the provisioner is paused') };
    if (record.state !== 'CONFIRMED' || record.confirmed === undefined)
      return { finish: failed('NOT_UPDATABLE', 'the node is no longer confirmed') };

    if (this.#inherited === update.runId) {
      this.#inherited = undefined;
      // An update from a restored backup would deliver today's files, which nobody has asked for.
      if (clock.now() > update.deadline)
        return { finish: failed('CANCELLED', 'its wait ended while no provisioner was working on the node') };
    }
    const { identity, address, certificateSha256, discovery = '' } = record;
    const { runId, force, revision, credentials, cause } = update;
    const bootId = record.bootId as BootId;
    this.#wasWoken = false;
    this.#run = startRun({
      node: { identity, bootId, address, certificateSha256, source: 'REPORTED', discovery, epoch: '' },
      fetched: undefined,
      previous: { ...record.confirmed, requested: true },
      update: {
        runId,
        kind,
        force,
        revision,
        credentials,
        cause,
        reported: record.installation?.credentials,
        lastFailure: record.renewalFailures?.find((each) => credentials?.includes(each.kind)),
      },
    });
    const { outcome, verdict, profile, lastStep, report } = await this.#run.finished;
    const { reason = '', code = '' } = this.#run.progress.lastError ?? {};
    const isFinal = finalRefusals.includes(reason) || finalCodes.includes(code);
    this.#run = undefined;
    // No new check-in follows these results, although they can change the node's condition.
    if (report && (verdict?.state === 'UNCHANGED' || outcome.kind === 'REFUSED'))
      await tracker.follow(identity, report);
    switch (verdict?.state) {
      case 'INSTALLED':
        await tracker.follow(identity, { runId });
        // If the store has failed, the node's next check-in confirms the run.
        return this.#isStill(update) ? { finish: { state: 'SENT' } } : undefined;
      case 'UNCHANGED':
        return {
          finish: { state: 'UNCHANGED', profile: profile?.name ?? '', revision: profile?.revision ?? '' },
        };
      case 'FAILED':
        return { finish: verdict };
      case undefined:
        return {
          finish: finishOf(outcome, isCallHome(address)),
          isTransient: isTransient(outcome) && !isFinal,
          reachedRestart: lastStep === 'RESTART',
        };
    }
  }

  /** The timeout restarts after a takeover, because no process may have been listening. */
  async #awaitResult(update: RecordedUpdate): Promise<void> {
    const { confirmTimeoutMs, recordOf, owns, events, clock } = this.#options;
    const identity = this.#identity;
    const until = clock.monotonic() + confirmTimeoutMs();
    while (this.#isStill(update)) {
      const leftMs = until - clock.monotonic();
      if (leftMs > 0 || !owns(identity)) {
        await this.#wait(Math.max(leftMs, backoff.initialMs));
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
      let timer: Timer | undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        timer = this.#options.clock.setTimer(ms, resolve);
      });
      timer?.cancel();
    }
    this.#wasWoken = false;
  }
}

function failed(reason: string, message: string): Finish {
  return { state: 'FAILED', reason, message };
}

function finishOf(outcome: Outcome, callsHome: boolean): Finish {
  if (callsHome && outcome.kind === 'FAILED' && outcome.reason === 'UNREACHABLE')
    return failed(outcome.reason, `the node did not check in during the wait: ${outcome.message}`);
  switch (outcome.kind) {
    case 'PROVISIONED':
      return { state: 'SENT' };
    case 'FAILED':
    case 'REFUSED':
      return failed(outcome.reason, outcome.message);
    case 'DEFERRED':
      return failed('DEFERRED', outcome.message);
    case 'CANCELLED':
      return failed('CANCELLED', `the run was cancelled: ${outcome.cause}`);
    case 'SKIPPED_STALE':
    case 'SUPERSEDED':
      return failed('UNREACHABLE', outcome.message);
    default:
      throw new Error(`an update cannot end as ${outcome.kind}`);
  }
}

/** Returns true if the node was not reached, or if the run gave way to something that will pass. */
function isTransient(outcome: Outcome): boolean {
  if (outcome.kind === 'PROVISIONED') return outcome.unsettled;
  if (outcome.kind === 'FAILED') return outcome.reason === 'UNREACHABLE' || outcome.reason === 'RPC_FAILED';
  if (outcome.kind === 'DEFERRED') return outcome.by === 'NODE' || outcome.by === 'ENROLMENT';
  return outcome.kind === 'SKIPPED_STALE' || outcome.kind === 'SUPERSEDED' || outcome.kind === 'CANCELLED';
}
