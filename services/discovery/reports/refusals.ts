// Summarises refused reports for the log, at most once a minute, so that operators can see why nodes are missing.

import type { Clock } from '../../../shared/async/clock.js';
import type { RefusalReason } from '../model/announcement.js';

/** The refusals for one reason since the last summary. */
export interface RefusalSummary {
  readonly reason: RefusalReason;
  readonly reports: number;
  /** A sample of their sources, in the format of `originOf`. */
  readonly from: readonly string[];
  /** The error message of the latest refusal. */
  readonly message: string;
}

const intervalMs = 60_000;

const maxSampleSources = 5;

/** Rate limiting and late or repeated reports are part of normal operation, so they are not logged. */
const routineReasons: ReadonlySet<RefusalReason> = new Set([
  'RATE_LIMITED',
  'SEQUENCE_STALE',
  'SEQUENCE_REUSED',
]);

interface RefusalCount {
  reports: number;
  readonly from: Set<string>;
  message: string;
}

export class RefusalLog {
  readonly #clock: Clock;
  readonly #emit: (summaries: readonly RefusalSummary[]) => void;
  readonly #counted = new Map<RefusalReason, RefusalCount>();
  #notBefore = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, emit: (summaries: readonly RefusalSummary[]) => void) {
    this.#clock = clock;
    this.#emit = emit;
  }

  count(reason: RefusalReason, origin: string, message: string): void {
    if (routineReasons.has(reason)) return;
    const counted = this.#counted.get(reason);
    if (counted === undefined) {
      this.#counted.set(reason, { reports: 1, from: new Set([origin]), message });
      return;
    }
    counted.reports++;
    counted.message = message;
    if (counted.from.size < maxSampleSources) counted.from.add(origin);
  }

  /** Call it about once a second. */
  tick(): void {
    const now = this.#clock.monotonic();
    if (this.#counted.size === 0 || now < this.#notBefore) return;
    this.#notBefore = now + intervalMs;
    const summaries = [...this.#counted].map(([reason, { reports, from, message }]) => ({
      reason,
      reports,
      from: [...from],
      message,
    }));
    this.#counted.clear();
    this.#emit(summaries);
  }
}
