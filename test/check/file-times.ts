// A vitest reporter that saves the time of each test file. vitest's own reports leave out the time to load a file.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { Reporter, TestModule } from 'vitest/node';

export interface FileTime {
  readonly file: string;
  readonly seconds: number;
}

/** Returns no times if the suite wrote no report. */
export function readFileTimes(path: string): FileTime[] {
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : [];
}

/** Writes the report to the path in FILE_TIMES_REPORT. A skipped file has no time. */
// biome-ignore lint/style/noDefaultExport: vitest loads a reporter's default export.
export default class FileTimesReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const times = modules.filter((module) => module.state() !== 'skipped').map(timeOf);
    writeFileSync(process.env.FILE_TIMES_REPORT ?? process.stdout.fd, JSON.stringify(times));
  }
}

function timeOf(module: TestModule): FileTime {
  const { setupDuration, collectDuration, duration } = module.diagnostic();
  return { file: module.relativeModuleId, seconds: (setupDuration + collectDuration + duration) / 1000 };
}
