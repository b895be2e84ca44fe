// Summarises refused reports for the log, at most once a minute for each reason, so that operators can see why
// nodes are missing.

import type { Clock } from '../../../shared/async/clock.ts';
import type { HandshakeFailure } from '../../../shared/grpc/server/handshake-watcher.ts';
import type { RefusalReason as ReportRefusalReason } from '../model/announcement.ts';

export type RefusalReason = ReportRefusalReason | HandshakeFailure['reason'];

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
export const routineReasons: ReadonlySet<RefusalReason> = new Set([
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
  /** The earliest monotonic time of the next summary for each reason. */
  readonly #notBefore = new Map<RefusalReason, number>();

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
    const summaries: RefusalSummary[] = [];
    for (const [reason, { reports, from, message }] of this.#counted) {
      if (now < (this.#notBefore.get(reason) ?? now)) continue;
      this.#notBefore.set(reason, now + intervalMs);
      this.#counted.delete(reason);
      summaries.push({ reason, reports, from: [...from], message });
    }
    if (summaries.length > 0) this.#emit(summaries);
  }
}
