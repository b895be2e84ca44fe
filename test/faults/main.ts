// Runs the simulated and real-process fault tests, then prints the result of each step and fault. Arguments
// are passed to vitest, including the path of a JSON report.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatTable, missingCells, readResults } from './results.ts';

const reportOption = '--outputFile.json=';

function run(options: readonly string[], report: string): boolean {
  const projects = options.includes('--project') ? [] : ['--project', 'matrix', '--project', 'faults'];
  const { status } = spawnSync('npx', ['vitest', 'run', ...projects, ...options], {
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  const results = readResults(readFileSync(report, 'utf8'));
  process.stdout.write(`\n${formatTable(results)}\n`);
  const missing = missingCells(results.matrix);
  if (missing.length > 0) process.stdout.write(`\ncells without a test: ${missing.join('; ')}\n`);
  return status === 0 && missing.length === 0;
}

function main(options: readonly string[]): void {
  const given = options.find((option) => option.startsWith(reportOption));
  if (given !== undefined) {
    process.exitCode = run(options, given.slice(reportOption.length)) ? 0 : 1;
    return;
  }
  const folder = mkdtempSync(join(tmpdir(), 'slipway-faults-'));
  const report = join(folder, 'report.json');
  try {
    const reporting = ['--reporter=default', '--reporter=json', `${reportOption}${report}`];
    process.exitCode = run([...reporting, ...options], report) ? 0 : 1;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

main(process.argv.slice(2));
