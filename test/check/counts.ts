// Counts what ran, and names what failed. Reading a report of vitest is all it knows of any runner.

import { readFileSync } from 'node:fs';
import { z } from 'zod';

export interface Counts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** A check that passed. */
export const passed: Counts = { passed: 1, failed: 0, skipped: 0 };

/** A check that failed. */
export const failed: Counts = { passed: 0, failed: 1, skipped: 0 };

const reportSchema = z.object({
  numPassedTests: z.number(),
  numFailedTests: z.number(),
  numPendingTests: z.number(),
  numTodoTests: z.number(),
  testResults: z.array(
    z.object({
      name: z.string(),
      /** Of a file that failed outside its tests. */
      message: z.string(),
      assertionResults: z.array(
        z.object({ fullName: z.string(), failureMessages: z.array(z.string()).nullable() }),
      ),
    }),
  ),
});

const longestLine = 300;

/** @returns the sums */
export function addCounts(a: Counts, b: Counts): Counts {
  return { passed: a.passed + b.passed, failed: a.failed + b.failed, skipped: a.skipped + b.skipped };
}

/** @returns "N passed, N failed", with ", N skipped" where any was */
export function formatCounts(counts: Counts): string {
  const skipped = counts.skipped === 0 ? '' : `, ${counts.skipped} skipped`;
  return `${counts.passed} passed, ${counts.failed} failed${skipped}`;
}

/**
 * Counts a suite from its JSON report at `path`. A suite that did not end well has at least one failure,
 * also where no test says so (a file that does not load, an error outside tests) or no report was written.
 */
export function countSuite(path: string, endedWell: boolean): Counts {
  const report = readReport(path);
  const counts = {
    passed: report?.numPassedTests ?? 0,
    failed: report?.numFailedTests ?? 0,
    skipped: (report?.numPendingTests ?? 0) + (report?.numTodoTests ?? 0),
  };
  return endedWell || counts.failed > 0 ? counts : { ...counts, failed: 1 };
}

/** @returns a line for each error in the JSON report at `path`: the first test that failed by it, and its beginning */
export function failuresOf(path: string): string[] {
  const failures = (readReport(path)?.testResults ?? []).flatMap(({ name, message, assertionResults }) => [
    { what: name, error: message },
    ...assertionResults.map((test) => ({ what: test.fullName, error: test.failureMessages?.[0] ?? '' })),
  ]);
  return failures
    .filter(({ error }, index) => error !== '' && failures.findIndex((one) => one.error === error) === index)
    .map(({ what, error }) => `${what}: ${error.replace(/\s+/g, ' ')}`.slice(0, longestLine));
}

function readReport(path: string): z.infer<typeof reportSchema> | undefined {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
  return reportSchema.parse(JSON.parse(text));
}
