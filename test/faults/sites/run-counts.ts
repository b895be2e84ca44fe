// Counts run outcomes in provisioner logs.

import { linesOf } from '../../support/e2e/json-log.ts';

export interface RunCounts {
  /** Keyed by outcome, plus the reason for FAILED and the message for SUPERSEDED. */
  readonly outcomes: Readonly<Record<string, number>>;
  /** The highest number of runs for one node, across all logs. */
  readonly maxRunsPerNode: number;
}

export function countRuns(...logFiles: readonly string[]): RunCounts {
  const outcomes: Record<string, number> = {};
  const runs = new Map<unknown, number>();
  for (const { event, identity, outcome, reason, message } of logFiles.flatMap(linesOf)) {
    if (event !== 'run_finished') continue;
    const detail = outcome === 'FAILED' ? `: ${reason}` : outcome === 'SUPERSEDED' ? `: ${message}` : '';
    const key = `${outcome}${detail}`;
    outcomes[key] = (outcomes[key] ?? 0) + 1;
    runs.set(identity, (runs.get(identity) ?? 0) + 1);
  }
  return { outcomes, maxRunsPerNode: Math.max(0, ...runs.values()) };
}
