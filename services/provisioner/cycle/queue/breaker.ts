// The helper's circuit breaker. Consecutive helper failures open it. While it is open, only one probe run starts at a
// time, with backoff, and helper failures do not count against nodes. The first usable reply closes it.
//
// For example, with a limit of 20, the twentieth failure in a row opens the breaker, and the queue stops moving. After
// each backoff, one host runs as a probe. Once the helper answers a probe, the breaker closes and all workers start
// again.

import { backoffMs } from '../../../../shared/async/backoff.ts';
import type { RunId } from '../../../../shared/model/identity.ts';
import type { HelperFailureReason, Outcome } from '../../model/outcome.ts';
import type { Runtime } from '../../model/runtime.ts';
import { cancelledByBreaker, type HelperBreaker, type HelperFailure } from '../run/helper-breaker.ts';

export interface BreakerOptions extends Pick<Runtime, 'clock' | 'random' | 'events'> {
  /** The number of consecutive failures that opens the breaker; at least 1. */
  readonly limit: number;
}

export interface BreakerListener {
  /** The breaker has opened. Runs that have no helper reply yet must release their workers. */
  readonly opened: () => void;
  /** The breaker has closed, or a probe is due. */
  readonly mayStart: () => void;
}

/** The breaker's current state. Times are Unix milliseconds. */
export interface BreakerStatus {
  readonly failuresInRow: number;
  /** The reason of the last failure; empty if there was none. */
  readonly reason: HelperFailureReason | '';
  readonly message: string;
  /** Undefined while the breaker is closed. */
  readonly open: OpenBreaker | undefined;
}

export interface OpenBreaker {
  readonly since: number;
  /** When the next probe may start. Not in the future if a probe is due or in progress. */
  readonly nextProbeAt: number;
}

interface OpenState {
  /** Unix milliseconds. */
  readonly since: number;
  /** Monotonic milliseconds, as is `probeAt`. */
  readonly openedAt: number;
  probeAt: number;
  probesFailed: number;
  probe: 'PAUSED' | 'DUE' | RunId;
}

/** The maximum bounds how long a repaired helper goes unnoticed, provided that a host is queued. */
const probeBackoff = { initialMs: 1_000, maxMs: 10_000 };

export class Breaker implements HelperBreaker {
  readonly #options: BreakerOptions;
  #listener: BreakerListener | undefined;
  #failuresInRow = 0;
  #last: HelperFailure | undefined;
  #open: OpenState | undefined;

  constructor(options: BreakerOptions) {
    this.#options = options;
  }

  get status(): BreakerStatus {
    const { clock } = this.#options;
    const { reason = '', message = '' } = this.#last ?? {};
    const open = this.#open && {
      since: this.#open.since,
      nextProbeAt: clock.now() + this.#open.probeAt - clock.monotonic(),
    };
    return { failuresInRow: this.#failuresInRow, reason, message, open };
  }

  /** Sets the only listener. */
  watch(listener: BreakerListener): void {
    this.#listener = listener;
  }

  /** Whether a run may start now. */
  get mayStart(): boolean {
    return this.#open === undefined || this.#open.probe === 'DUE';
  }

  /** Records the start of a run. If a probe is due, this run is the probe. */
  started(runId: RunId): void {
    if (this.#open?.probe === 'DUE') this.#open.probe = runId;
  }

  /** Records the end of a run. If a probe ended without calling the helper, the next probe is due immediately. */
  ended(runId: RunId): void {
    if (this.#open?.probe === runId) this.#open.probe = 'DUE';
  }

  allowsCall(runId: RunId): boolean {
    return this.#open === undefined || this.#open.probe === runId;
  }

  answered(): void {
    this.#failuresInRow = 0;
    if (this.#open === undefined) return;
    const { clock, events } = this.#options;
    const afterMs = clock.monotonic() - this.#open.openedAt;
    this.#open = undefined;
    events.publish({ type: 'BREAKER_CLOSED', afterMs });
    this.#listener?.mayStart();
  }

  failed(runId: RunId, failure: HelperFailure): Outcome {
    this.#failuresInRow += 1;
    this.#last = failure;
    if (this.#open === undefined) {
      if (this.#failuresInRow < this.#options.limit) return failure;
      this.#trip(failure);
      return cancelledByBreaker;
    }
    if (this.#open.probe !== runId) return cancelledByBreaker;
    this.#open.probesFailed += 1;
    this.#scheduleProbe(this.#open);
    return { kind: 'CANCELLED', cause: 'BREAKER', probe: true };
  }

  #trip({ reason, message }: HelperFailure): void {
    const { clock, events } = this.#options;
    const openedAt = clock.monotonic();
    this.#open = { since: clock.now(), openedAt, probeAt: openedAt, probesFailed: 0, probe: 'PAUSED' };
    this.#scheduleProbe(this.#open);
    events.publish({ type: 'BREAKER_OPENED', failures: this.#failuresInRow, reason, message });
    this.#listener?.opened();
  }

  #scheduleProbe(open: OpenState): void {
    const { clock, random } = this.#options;
    const ms = backoffMs(open.probesFailed + 1, probeBackoff, random);
    open.probe = 'PAUSED';
    open.probeAt = clock.monotonic() + ms;
    clock.setTimer(ms, () => {
      // A usable reply from any run may have closed the breaker in the meantime.
      if (this.#open !== open) return;
      open.probe = 'DUE';
      this.#listener?.mayStart();
    });
  }
}
