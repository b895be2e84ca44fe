import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { addCounts, countSuite, formatCounts, listFailures } from './counts.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-counts-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

function report(
  passed: number,
  failed: number,
  pending: number,
  testResults: readonly object[] = [],
): string {
  const path = join(folder, 'report.json');
  const counts = {
    numPassedTests: passed,
    numFailedTests: failed,
    numPendingTests: pending,
    numTodoTests: 0,
    testResults,
  };
  writeFileSync(path, JSON.stringify(counts));
  return path;
}

test('counts the tests in the report', () => {
  expect(countSuite(report(7, 2, 1), false)).toEqual({ passed: 7, failed: 2, skipped: 1 });
});

test('does not count the tests with an excluded tag as skipped', () => {
  const assertionResults = [[], ['extended']].map((tags) => ({ fullName: 'a', failureMessages: [], tags }));
  const path = report(0, 0, 2, [{ name: 'file', message: '', assertionResults }]);
  expect([countSuite(path, true).skipped, countSuite(path, true, 'extended').skipped]).toEqual([2, 1]);
});

test('a suite that exited with an error but without a failed test counts as one failure', () => {
  expect(countSuite(report(7, 0, 0), false)).toEqual({ passed: 7, failed: 1, skipped: 0 });
});

test('a suite that wrote no report counts as one failure', () => {
  expect(countSuite(join(folder, 'none.json'), false)).toEqual({ passed: 0, failed: 1, skipped: 0 });
});

test('shows the skipped count only if it is not zero', () => {
  const some = { passed: 2, failed: 0, skipped: 0 };
  expect(formatCounts(some)).toBe('2 passed, 0 failed');
  expect(formatCounts(addCounts(some, { passed: 1, failed: 1, skipped: 3 }))).toBe(
    '3 passed, 1 failed, 3 skipped',
  );
});

test('lists each error once, with the first test or file that hit it', () => {
  const assertionResults = [
    { fullName: 'one', failureMessages: [] },
    { fullName: 'two', failureMessages: ['Error: no port\n    at listen'] },
    { fullName: 'three', failureMessages: ['Error: no port\n    at listen'] },
  ];
  const path = report(1, 2, 0, [
    { name: 'a.test.ts', message: '', assertionResults },
    { name: 'b.test.ts', message: 'cannot be loaded', assertionResults: [] },
  ]);
  expect(listFailures(path)).toEqual(['two: Error: no port at listen', 'b.test.ts: cannot be loaded']);
});
