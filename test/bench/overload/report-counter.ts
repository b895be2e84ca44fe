// Counts the reports of many nodes and their results.

import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { Registry } from '../../../shared/agent/reports/report.ts';
import { RpcError, statusName } from '../../../shared/grpc/errors.ts';
import type { Elapsed } from './fleet-clock.ts';

/** Counts for the interval since the previous sample. */
export interface ReportCounts {
  /** Unix time in milliseconds. */
  readonly at: number;
  readonly begun: number;
  readonly taken: number;
  /** Failed reports by cause; see {@link failureOf}. */
  readonly failed: Readonly<Record<string, number>>;
  /** Current and peak number of reports in flight. Each has its own connection. */
  readonly inFlight: number;
  readonly maxInFlight: number;
  /** The longest report interval that discovery assigned. */
  readonly longestPaceMs: number;
  /** Number of nodes with an accepted report since the last MARK command. */
  readonly acceptedNodes: number;
  /** Maximum event-loop lag of this process. */
  readonly lagMs: number;
  readonly elapsed: Elapsed;
}

export class ReportCounter {
  readonly #lag = monitorEventLoopDelay({ resolution: 10 });
  readonly #acceptedNodes = new Set<number>();
  #failed: Record<string, number> = {};
  #begun = 0;
  #taken = 0;
  #inFlight = 0;
  #maxInFlight = 0;
  #longestPaceMs = 0;

  constructor() {
    this.#lag.enable();
  }

  /** Wraps a registry so that its reports are counted for the node with the given index. */
  counting(registry: Registry, node: number): Registry {
    return {
      report: async (report, signal) => {
        this.#begun++;
        this.#inFlight++;
        this.#maxInFlight = Math.max(this.#maxInFlight, this.#inFlight);
        try {
          const paceMs = await registry.report(report, signal);
          this.#taken++;
          this.#longestPaceMs = Math.max(this.#longestPaceMs, paceMs);
          this.#acceptedNodes.add(node);
          return paceMs;
        } catch (error) {
          const cause = failureOf(error);
          this.#failed[cause] = (this.#failed[cause] ?? 0) + 1;
          throw error;
        } finally {
          this.#inFlight--;
        }
      },
    };
  }

  resetAcceptedNodes(): void {
    this.#acceptedNodes.clear();
  }

  /** Returns the counts since the previous call and resets them. */
  take(elapsed: Elapsed): ReportCounts {
    const counts = {
      at: Date.now(),
      begun: this.#begun,
      taken: this.#taken,
      failed: this.#failed,
      inFlight: this.#inFlight,
      maxInFlight: this.#maxInFlight,
      longestPaceMs: this.#longestPaceMs,
      acceptedNodes: this.#acceptedNodes.size,
      lagMs: Math.round(this.#lag.max / 1e6),
      elapsed,
    };
    this.#begun = 0;
    this.#taken = 0;
    this.#failed = {};
    this.#longestPaceMs = 0;
    this.#maxInFlight = this.#inFlight;
    this.#lag.reset();
    return counts;
  }
}

/** System errors that indicate a resource limit of this machine rather than a problem in discovery. */
const localLimitErrors = /EMFILE|ENFILE|EADDRNOTAVAIL|ENOBUFS|ENOMEM/;

/**
 * Classifies a failed report. Returns discovery's error reason if there is one. Otherwise returns `REFUSED` (connection
 * refused), `CLOSED` (closed before the reply), `LATE` (connect timeout), `UNANSWERED` (reply timeout), `MACHINE`
 * (local resource limit), the gRPC status name, or `OTHER`.
 */
function failureOf(error: unknown): string {
  if (!(error instanceof RpcError)) return 'OTHER';
  if (error.reason !== '') return error.reason;
  if (localLimitErrors.test(error.message)) return 'MACHINE';
  const code = statusName(error.code);
  if (code === 'DEADLINE_EXCEEDED') return error.neverConnected ? 'LATE' : 'UNANSWERED';
  if (code !== 'UNAVAILABLE') return code;
  return error.message.includes('ECONNREFUSED') ? 'REFUSED' : 'CLOSED';
}
