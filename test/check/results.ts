// Runs the parts of a check, saves their results for a later invocation, and formats the summary.

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { addCounts, type Counts, failed, formatCounts } from './counts.ts';
import type { FileTime } from './file-times.ts';

/** A static check or a test suite. */
export interface Part {
  readonly name: string;
  readonly run: () => Omit<Result, 'name' | 'seconds'>;
}

export interface Result {
  readonly name: string;
  readonly counts: Counts;
  /** One line for each distinct error. */
  readonly failures: readonly string[];
  readonly seconds: number;
  readonly fileTimes?: readonly FileTime[];
}

interface RunOptions {
  /** Stores the results across invocations. A part that already has a result there is skipped. */
  readonly file?: string | undefined;
  /** Omits the stored results. A process that runs at the same time has stored its current part as failed. */
  readonly onlyNew?: boolean | undefined;
  readonly onStart?: (name: string) => void;
}

/** Failures listed per suite. The summary repeats them because CI may keep only the end of a long log. */
const maxListedFailures = 5;
const maxListedFiles = 15;

/** Runs the parts in order, and returns the stored results followed by the new ones. */
export function runParts(parts: readonly Part[], { file, onlyNew, onStart }: RunOptions = {}): Result[] {
  const stored = new Map(readResults(file).map((result) => [result.name, result]));
  const results = new Map(onlyNew ? [] : stored);
  const save = (result: Result) => {
    results.set(result.name, result);
    if (file !== undefined) appendFileSync(file, `${JSON.stringify(result)}\n`);
  };
  for (const { name, run } of parts) {
    if (stored.has(name)) continue;
    onStart?.(name);
    // This failure counts if the process is killed during the part.
    save({ name, counts: failed, failures: ['did not finish'], seconds: 0 });
    const startedAt = performance.now();
    const outcome = run();
    save({ name, ...outcome, seconds: (performance.now() - startedAt) / 1000 });
  }
  return [...results.values()];
}

/** The file is only appended to, so that several processes can share it. A part's last line counts. */
function readResults(file: string | undefined): Result[] {
  const text = file !== undefined && existsSync(file) ? readFileSync(file, 'utf8') : '';
  return text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]));
}

/** Returns the slowest files, a line for each part with its first failures, and the total as the last line. */
export function formatSummary(results: readonly Result[]): string {
  const lines = results.flatMap(({ name, counts, failures, seconds }) => [
    `${counts.failed === 0 ? 'ok    ' : 'FAILED'} ${name}: ${formatCounts(counts)} (${seconds.toFixed(1)} s)`,
    ...failures.slice(0, maxListedFailures).map((failure) => `         ${failure}`),
  ]);
  const total = results.map(({ counts }) => counts).reduce(addCounts, { passed: 0, failed: 0, skipped: 0 });
  return [...slowestFiles(results), ...lines, formatCounts(total)].join('\n');
}

function slowestFiles(results: readonly Result[]): string[] {
  const lines = results
    .flatMap(({ fileTimes = [] }) => fileTimes)
    .sort((a, b) => b.seconds - a.seconds)
    .slice(0, maxListedFiles)
    .map(({ file, seconds }) => `${seconds.toFixed(1).padStart(8)} s  ${file}`);
  return lines.length === 0 ? [] : ['Slowest files:', ...lines, ''];
}
