// Runs the checks and test suites in order, continues after failures, and ends with "N passed, N failed".
//
//   --quick          Run only the quick tier (`npm test`).
//   --faults, --fleets, --browser, --cluster, --package, --containers, --machine
//                    Also run these suites, which are slow or need Chromium or a container engine.
//   --results FILE   Save the results in FILE. Parts that it already lists are counted but not run again.
//   --only-new       Count only the parts that this invocation runs.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { countSuite, failed, listFailures, passed } from './counts.js';
import { formatSummary, type Part, type Result, runParts } from './results.js';

/** An npm script that passes or fails as a whole. */
function check(script: string): Part {
  return {
    name: script,
    run: () => ({ counts: succeeds(['npm', 'run', '--silent', script]) ? passed : failed, failures: [] }),
  };
}

/** A command that accepts vitest's options. Its tests are counted individually. */
function suite(name: string, command: Command = ['vitest', 'run', '--project', name]): Part {
  return { name: `test:${name}`, run: () => runSuite(command) };
}

type Command = readonly [program: string, ...args: string[]];

function succeeds([program, ...args]: Command): boolean {
  return spawnSync(program, args, { stdio: ['ignore', 'inherit', 'inherit'] }).status === 0;
}

function runSuite(command: Command): Pick<Result, 'counts' | 'failures'> {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-check-'));
  const report = join(folder, 'report.json');
  try {
    const ok = succeeds([...command, '--reporter=default', '--reporter=json', `--outputFile.json=${report}`]);
    return { counts: countSuite(report, ok), failures: listFailures(report) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const quickParts = [
  ...['format', 'types', 'contracts:lint', 'contracts:breaking', 'contracts:fresh', 'unused'].map(check),
  suite('unit'),
  // The wrapper also fails if a cell of the matrix was not run.
  suite('matrix', ['node', '--import', 'tsx', 'test/faults/main.ts', '--project', 'matrix']),
  suite('contract'),
  // The smoke test runs `npm run demo`, which builds dist/. All later suites use that build.
  suite('smoke'),
];
const fullParts = ['integration', 'e2e', 'e2e-serial'].map((name) => suite(name));
const optionalSuites = ['faults', 'fleets', 'browser', 'cluster', 'package', 'containers', 'machine'];

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    results: { type: 'string' },
    'only-new': { type: 'boolean' },
    ...Object.fromEntries(optionalSuites.map((name) => [name, { type: 'boolean' } as const])),
  },
});
const results = runParts(
  [
    ...quickParts,
    ...(values.quick ? [] : fullParts),
    ...optionalSuites.filter((name) => name in values).map((name) => suite(name)),
  ],
  {
    file: values.results,
    onlyNew: values['only-new'],
    onStart: (name) => process.stdout.write(`\n== ${name}\n`),
  },
);
process.stdout.write(`\n${formatSummary(results)}\n`);
process.exitCode = results.some(({ counts }) => counts.failed > 0) ? 1 : 0;
