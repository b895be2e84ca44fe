// Tracks whether a run must end early: interruptions, the run timeout, the node's confirmation and service
// shutdown. After the point of no return (the first Configure attempt), interruptions and the timeout are
// ignored.
//
// For example, a pause during the helper's call ends the run as CANCELLED. The same pause just after Configure was sent
// has no effect, and the run goes on to Restart, because the node would otherwise stay configured without a restart.

import type { Clock, Timer } from '../../../../shared/async/clock.ts';
import { formatDuration } from '../../../../shared/config/durations.ts';
import type { StepName } from '../../model/event.ts';
import type { Interruption, Outcome } from '../../model/outcome.ts';
import { cancelledByBreaker } from './helper-breaker.ts';

/**
 * The fraction of the shutdown grace period by which each step must finish. The rest is for later steps and
 * cleanup.
 */
const graceFraction = { SHUTDOWN: 0.9, UPDATE_RELEASE: 0.9, CONFIGURE: 0.5, RESTART: 0.9 } as const;

/** Steps that change the node. Shutdown waits for them so that their result is known. */
type AwaitedStep = keyof typeof graceFraction;

export class RunCancellation {
  readonly #clock: Clock;
  readonly #runTimeoutMs: number;
  readonly #listeners = new Set<() => void>();
  #aborter = new AbortController();
  #closed = false;
  #stopOutcome: Outcome | undefined;
  #needsHelper = true;
  #pastPointOfNoReturn = false;
  #confirmed = false;
  #shutdown: { readonly from: number; readonly graceMs: number } | undefined;
  #timer: Timer | undefined;
  #timerSince = 0;
  #runTimeLeftMs: number;

  constructor(clock: Clock, runTimeoutMs: number) {
    this.#clock = clock;
    this.#runTimeoutMs = runTimeoutMs;
    this.#runTimeLeftMs = runTimeoutMs;
    this.resumeTimeout();
  }

  /** The outcome with which the run must end now; undefined if it may continue. */
  get end(): Outcome | undefined {
    if (!this.#pastPointOfNoReturn) return this.#stopOutcome;
    return this.#confirmed ? { kind: 'PROVISIONED', unsettled: false } : undefined;
  }

  /**
   * Aborts the current call. The controller is reused until it is aborted, because creating one is expensive.
   */
  get aborter(): AbortController {
    if (this.#aborter.signal.aborted) this.#aborter = new AbortController();
    return this.#aborter;
  }

  /**
   * Interrupts the run; the first cause wins. After the point of no return the cause is stored, and applies
   * only if the run starts over. BREAKER is ignored once the run has the helper's reply.
   */
  interrupt(cause: Interruption): void {
    if (cause === 'BREAKER' && !this.#needsHelper) return;
    this.#stopWith(outcomeOf(cause));
  }

  /** Called before each helper call, because a run that starts over needs the helper again. */
  markHelperNeeded(): void {
    this.#needsHelper = true;
  }

  markHelperDone(): void {
    this.#needsHelper = false;
  }

  /** Records that the node started with this run's configuration. Ignored before the point of no return. */
  settle(): void {
    if (!this.#pastPointOfNoReturn) return;
    this.#confirmed = true;
    this.#notify();
  }

  /** Records that the service stops in `graceMs`. If called repeatedly, the earliest deadline wins. */
  shortenDeadlines(graceMs: number): void {
    const from = this.#clock.monotonic();
    if (this.#shutdown === undefined || from + graceMs < this.#shutdown.from + this.#shutdown.graceMs) {
      this.#shutdown = { from, graceMs };
    }
    this.#notify();
  }

  /** From now on, only the node's confirmation ends the run early. */
  passPointOfNoReturn(): void {
    this.#pastPointOfNoReturn = true;
  }

  /** Reverts the point of no return, because the node committed nothing and the run starts over. */
  revertPointOfNoReturn(): void {
    this.#pastPointOfNoReturn = false;
  }

  /** Returns the time until the step must finish; Infinity unless shutdown limits the step. */
  timeLeftMs(step: StepName): number {
    if (this.#shutdown === undefined || !isAwaited(step)) return Number.POSITIVE_INFINITY;
    const { from, graceMs } = this.#shutdown;
    return Math.max(0, from + graceMs * graceFraction[step] - this.#clock.monotonic());
  }

  /** Pauses the run timeout during a wait that neither the node nor the helper causes. */
  pauseTimeout(): void {
    if (this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = undefined;
    this.#runTimeLeftMs -= this.#clock.monotonic() - this.#timerSince;
  }

  resumeTimeout(): void {
    if (this.#timer !== undefined || this.#closed) return;
    this.#timerSince = this.#clock.monotonic();
    this.#timer = this.#clock.setTimer(this.#runTimeLeftMs, () => {
      const message = `the run took longer than ${formatDuration(this.#runTimeoutMs)}`;
      this.#stopWith({ kind: 'FAILED', reason: 'RUN_TIMEOUT', message });
    });
  }

  /** @returns a function that removes the listener */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#listeners.clear();
  }

  #stopWith(outcome: Outcome): void {
    if (this.#stopOutcome !== undefined) return;
    this.#stopOutcome = outcome;
    if (!this.#pastPointOfNoReturn) this.#notify();
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

function isAwaited(step: StepName): step is AwaitedStep {
  return step in graceFraction;
}

function outcomeOf(cause: Interruption): Outcome {
  if (cause === 'SUPERSEDED') {
    return { kind: 'SUPERSEDED', by: 'BOOT', message: 'another boot of the node was sighted' };
  }
  return cause === 'BREAKER' ? cancelledByBreaker : { kind: 'CANCELLED', cause };
}
