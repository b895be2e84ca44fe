// Reads the time that each test file took from vitest's JUnit report. The JSON report leaves out `beforeAll` hooks.

import { existsSync, readFileSync } from 'node:fs';

export interface FileTime {
  readonly file: string;
  readonly seconds: number;
}

/** Returns no times if the suite wrote no report. */
export function readFileTimes(path: string): FileTime[] {
  const report = existsSync(path) ? readFileSync(path, 'utf8') : '';
  const suites = report.matchAll(/<testsuite name="([^"]*)"[^>]* time="([^"]*)"/g);
  return [...suites].map(([, file = '', seconds]) => ({ file, seconds: Number(seconds) }));
}
