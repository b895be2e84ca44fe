// Runs the parts of a check, saves their results for a later invocation, and formats the summary.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { addCounts, type Counts, failed, formatCounts } from './counts.js';

/** A static check or a test suite. */
export interface Part {
  readonly name: string;
  readonly run: () => Pick<Result, 'counts' | 'failures'>;
}

export interface Result {
  readonly name: string;
  readonly counts: Counts;
  /** One line for each distinct error. */
  readonly failures: readonly string[];
  readonly seconds: number;
}

interface RunOptions {
  /** Stores the results across invocations. A part that already has a result there is skipped. */
  readonly file?: string | undefined;
  readonly onStart?: (name: string) => void;
}

/** Failures listed per suite. The summary repeats them because CI may keep only the end of a long log. */
const maxListedFailures = 5;

/** Runs the parts in order, and returns the stored results followed by the new ones. */
export function runParts(parts: readonly Part[], { file, onStart }: RunOptions = {}): Result[] {
  const results: Result[] =
    file !== undefined && existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : [];
  const save = (all: readonly Result[]) => file !== undefined && writeFileSync(file, JSON.stringify(all));
  for (const { name, run } of parts) {
    if (results.some((result) => result.name === name)) continue;
    onStart?.(name);
    // This failure stays in the file if the process is killed during the part.
    save([...results, { name, counts: failed, failures: ['did not finish'], seconds: 0 }]);
    const startedAt = performance.now();
    const outcome = run();
    results.push({ name, ...outcome, seconds: (performance.now() - startedAt) / 1000 });
    save(results);
  }
  return results;
}

/** Returns a line for each part, its first failures, and the total as the last line. */
export function formatSummary(results: readonly Result[]): string {
  const lines = results.flatMap(({ name, counts, failures, seconds }) => [
    `${counts.failed === 0 ? 'ok    ' : 'FAILED'} ${name}: ${formatCounts(counts)} (${seconds.toFixed(1)} s)`,
    ...failures.slice(0, maxListedFailures).map((failure) => `         ${failure}`),
  ]);
  return [...lines, formatCounts(results.map(({ counts }) => counts).reduce(addCounts))].join('\n');
}
