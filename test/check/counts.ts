// Reads test counts and failures from vitest's JSON report.

import { readFileSync } from 'node:fs';
import * as z from 'zod';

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
      /** The error of a file that failed outside its tests. */
      message: z.string(),
      assertionResults: z.array(
        z.object({
          fullName: z.string(),
          failureMessages: z.array(z.string()).nullable(),
          tags: z.array(z.string()).default([]),
        }),
      ),
    }),
  ),
});

const maxLineLength = 300;

export function addCounts(a: Counts, b: Counts): Counts {
  return { passed: a.passed + b.passed, failed: a.failed + b.failed, skipped: a.skipped + b.skipped };
}

/** Returns "N passed, N failed", followed by ", N skipped" if any test was skipped. */
export function formatCounts(counts: Counts): string {
  const skipped = counts.skipped === 0 ? '' : `, ${counts.skipped} skipped`;
  return `${counts.passed} passed, ${counts.failed} failed${skipped}`;
}

/**
 * Counts a suite from its JSON report at `path`. A suite that exited with an error counts at least one
 * failure, even if no test failed (an import error, an unhandled rejection) or no report was written.
 *
 * @param excludedTag tests with this tag were left out on purpose, and do not count as skipped
 */
export function countSuite(path: string, succeeded: boolean, excludedTag = ''): Counts {
  const report = readReport(path);
  const tests = report?.testResults.flatMap(({ assertionResults }) => assertionResults) ?? [];
  const excluded = tests.filter(({ tags }) => tags.includes(excludedTag)).length;
  const counts = {
    passed: report?.numPassedTests ?? 0,
    failed: report?.numFailedTests ?? 0,
    skipped: (report?.numPendingTests ?? 0) + (report?.numTodoTests ?? 0) - excluded,
  };
  return succeeded || counts.failed > 0 ? counts : { ...counts, failed: 1 };
}

/** Returns one truncated line for each distinct error in the report at `path`, with the first test that hit it. */
export function listFailures(path: string): string[] {
  const failures = (readReport(path)?.testResults ?? []).flatMap(({ name, message, assertionResults }) => [
    { source: name, error: message },
    ...assertionResults.map((test) => ({ source: test.fullName, error: test.failureMessages?.[0] ?? '' })),
  ]);
  return failures
    .filter(({ error }, index) => error !== '' && failures.findIndex((one) => one.error === error) === index)
    .map(({ source, error }) => `${source}: ${error.replace(/\s+/g, ' ')}`.slice(0, maxLineLength));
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
