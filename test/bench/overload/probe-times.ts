// Collects latency statistics for one repeated probe call.

import { percentile } from '../statistics.ts';

export interface Times {
  readonly count: number;
  readonly failed: number;
  /** Successful calls that took longer than {@link maxLatencyMs}. */
  readonly late: number;
  /** Latency of successful calls in milliseconds, or 0 if there were none. */
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** Latency target for every probe. */
export const maxLatencyMs = 1_000;

export class ProbeTimes {
  readonly #call: () => Promise<unknown>;
  #times: number[] = [];
  #failed = 0;

  constructor(call: () => Promise<unknown>) {
    this.#call = call;
  }

  /** Starts a call without waiting for the previous one. */
  probe(): void {
    const began = performance.now();
    this.#call().then(
      () => this.#times.push(Math.round(performance.now() - began)),
      () => this.#failed++,
    );
  }

  /** Returns the statistics since the previous call. */
  take(): Times {
    const [times, failed] = [this.#times, this.#failed];
    this.#times = [];
    this.#failed = 0;
    const at = (share: number) => percentile(times, share) || 0;
    const late = times.filter((ms) => ms > maxLatencyMs).length;
    return { count: times.length + failed, failed, late, p50: at(0.5), p99: at(0.99), max: at(1) };
  }
}
