// Decides whether a report would only show that its node is alive, so that a keepalive can replace it.

import type { Report } from '../reports/report.ts';

/** The last report on a held stream, and discovery's answer. */
export interface AcceptedReport {
  readonly report: Report;
  readonly nextReportMs: number;
  /** Monotonic milliseconds. */
  readonly at: number;
}

/** Only the answer to a report changes the interval and the lease, so a node reports when it reaches either limit. */
const maxAge = { intervals: 30, ms: 300_000 };

/** @param now monotonic milliseconds */
export function isRedundant(report: Report, accepted: AcceptedReport, now: number): boolean {
  const last = accepted.report;
  if (now - accepted.at >= Math.min(maxAge.intervals * accepted.nextReportMs, maxAge.ms)) return false;
  // Provisioners act on each check-in.
  if (report.checkIn !== undefined || last.checkIn !== undefined) return false;
  if (Boolean(report.enrolled) !== Boolean(last.enrolled)) return false;
  if (last.type === 'SHUTDOWN') return false;
  return report.type === 'ALIVE' || report.type === 'PROVISIONED';
}
