// Runs the checks and test suites in order, continues after failures, and ends with "N passed, N failed".
//
//   --quick          Run only the quick tier (`npm test`).
//   --gate           Beyond the quick tier, run only the files in gate.txt, without their tests that are tagged "extended".
//   --faults, --fleets, --browser, --cluster, --package, --containers, --machine
//                    Also run these suites, which are slow or need Chromium or a container engine.
//   --postgres DIR   Also run the cluster's main tests with the PostgreSQL whose programs are in DIR.
//   --results FILE   Save the results in FILE. Parts that it already lists are counted but not run again.
//   --only-new       Count only the parts that this invocation runs.
//   --summary        Run nothing, and print the saved results.
//   --record         If nothing failed, write the files' times to gate.txt. Use it with --gate.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { mainClusterTests } from './core.ts';
import { countSuite, failed, listFailures, passed } from './counts.ts';
import { readFileTimes } from './file-times.ts';
import { budgetProblem, gatePath, readGate, withTimes } from './gate.ts';
import { formatSummary, type Part, type Result, runParts } from './results.ts';

const extendedTag = 'extended';

/** An npm script that passes or fails as a whole. */
function check(script: string): Part {
  return {
    name: script,
    run: () => ({ counts: succeeds(['npm', 'run', '--silent', script]) ? passed : failed, failures: [] }),
  };
}

/** A command that accepts vitest's options. Its tests are counted individually. */
function suite(name: string, command: Command = ['vitest', 'run', '--project', name]): Part {
  return { name: `test:${name}`, run: () => runSuite(command, values.gate === true && name !== 'unit') };
}

/** Runs the cluster's main tests with the PostgreSQL whose programs are in a directory. */
function clusterWith(directory: string): Part {
  const command = ['env', `POSTGRES_BIN=${directory}`, 'vitest', 'run', ...mainClusterTests] as const;
  return suite('cluster with another PostgreSQL', command);
}

type Command = readonly [program: string, ...args: string[]];

function succeeds([program, ...args]: Command, env = process.env): boolean {
  return spawnSync(program, args, { env, stdio: ['ignore', 'inherit', 'inherit'] }).status === 0;
}

function runSuite(command: Command, isGate: boolean): ReturnType<Part['run']> {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-check-'));
  const report = join(folder, 'report.json');
  const times = join(folder, 'times.json');
  try {
    const filter = isGate
      ? [...readGate().map(({ file }) => file), '--tags-filter', `!${extendedTag}`, '--passWithNoTests']
      : [];
    const reporters = ['default', 'json', './test/check/file-times.ts'].map((name) => `--reporter=${name}`);
    const env = { ...process.env, FILE_TIMES_REPORT: times };
    const ok = succeeds([...command, ...filter, ...reporters, `--outputFile.json=${report}`], env);
    return {
      counts: countSuite(report, ok, isGate ? extendedTag : undefined),
      failures: listFailures(report),
      fileTimes: readFileTimes(times),
    };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function recordTimes(results: readonly Result[]): void {
  const times = results.flatMap(({ fileTimes = [] }) => fileTimes);
  writeFileSync(gatePath, withTimes(readFileSync(gatePath, 'utf8'), times));
  process.stdout.write(`${budgetProblem(readGate()) ?? 'Recorded the times in test/check/gate.txt.'}\n`);
}

const quickParts = [...['format', 'types', 'contracts:lint', 'contracts:breaking'].map(check), suite('unit')];
const fullParts = [
  ...['contracts:fresh', 'unused'].map(check),
  // The smoke test runs `npm run demo`, which builds dist/ if it is stale. All later suites use that build.
  suite('smoke'),
  // The wrapper also fails if a cell of the matrix was not run.
  suite('matrix', ['node', 'test/faults/main.ts', '--project', 'matrix']),
  ...['slow-unit', 'contract', 'integration', 'e2e'].map((name) => suite(name)),
];
const optionalSuites = ['faults', 'fleets', 'browser', 'cluster', 'package', 'containers', 'machine'];

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    gate: { type: 'boolean' },
    record: { type: 'boolean' },
    summary: { type: 'boolean' },
    postgres: { type: 'string' },
    results: { type: 'string' },
    'only-new': { type: 'boolean' },
    ...Object.fromEntries(optionalSuites.map((name) => [name, { type: 'boolean' } as const])),
  },
});
const parts = [
  ...quickParts,
  ...(values.quick ? [] : fullParts),
  ...optionalSuites.filter((name) => name in values).map((name) => suite(name)),
  ...(values.postgres === undefined ? [] : [clusterWith(values.postgres)]),
];
const results = runParts(values.summary ? [] : parts, {
  file: values.results,
  onlyNew: values['only-new'],
  onStart: (name) => process.stdout.write(`\n== ${name}\n`),
});
const hasFailed = results.some(({ counts }) => counts.failed > 0);
if (values.record && !hasFailed) recordTimes(results);
process.stdout.write(`\n${formatSummary(results)}\n`);
process.exitCode = hasFailed ? 1 : 0;
