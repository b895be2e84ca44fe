// Entry point of `npm run soak`: runs both services for hours under node churn to find leaks. Exits with 0 if all
// figures are flat, 1 if not or if the result is inconclusive, and 2 on a usage error.

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { optionsOrExit } from '../command-line.ts';
import { killDescendantsOf } from '../process/usage.ts';
import { newStamp } from '../stamp.ts';
import { tmpfsDirectory } from './fleet/tmpfs.ts';
import { checkFile, parseSoakOptions, usage } from './options.ts';
import { planOf } from './plan.ts';
import type { Sample } from './samples/sample.ts';
import { soak } from './soak.ts';
import { rulesOf } from './verdict/rules.ts';
import { formatTable, isFlat, verdictsOf } from './verdict/verdicts.ts';

const options = optionsOrExit((args) => {
  const parsed = parseSoakOptions(args);
  if (parsed?.file !== undefined) checkFile(parsed.file);
  return parsed;
}, usage);
const plan = planOf(options);
const root = mkdtempSync(join(tmpdir(), 'slipway-soak-'));
const nodeDisks = mkdtempSync(join(tmpfsDirectory() ?? root, 'slipway-soak-'));
// Child processes inherit TMPDIR, so the temporary files of killed processes are removed with this directory.
process.env.TMPDIR = nodeDisks;
const directory = join(root, 'site');
const file = options.file === undefined ? join(root, 'samples.jsonl') : resolve(options.file);
mkdirSync(directory);
process.exit(await main());

async function main(): Promise<number> {
  const print = (text: string) => void process.stderr.write(`${text}\n`);
  print(`${JSON.stringify({ plan, stamp: await newStamp() })}\nwriting samples to ${file}`);
  const samples: Sample[] = [];
  const stop = stopOnSignals();
  let problem: unknown;
  try {
    await soak(plan, { directory, nodeDisks, file }, (sample) => samples.push(sample), stop);
  } catch (error) {
    problem = error;
  }
  await killDescendantsOf(process.pid);
  const elapsedMs = problem === undefined ? plan.durationMs : (samples.at(-1)?.atMs ?? 0);
  const results = verdictsOf(samples, elapsedMs, rulesOf({ ...plan, durationMs: elapsedMs }));
  process.stdout.write(formatTable(results));
  if (problem !== undefined) {
    const reason = stop.aborted
      ? 'interrupted'
      : problem instanceof Error
        ? problem.message
        : String(problem);
    print(`stopped after ${Math.round(elapsedMs / 1000)} s of ${plan.durationMs / 1000}: ${reason}`);
  }
  const failed = problem !== undefined && !stop.aborted;
  rmSync(nodeDisks, { recursive: true, force: true, maxRetries: 10 });
  if (options.keep || failed) print(`kept: ${directory}`);
  else rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  if (options.file !== undefined && !options.keep && !failed) rmSync(root, { recursive: true, force: true });
  return problem === undefined && isFlat(results) ? 0 : 1;
}

/** The first signal stops the test and prints the results so far. The second exits immediately. */
function stopOnSignals(): AbortSignal {
  const stop = new AbortController();
  const onSignal = () => {
    if (stop.signal.aborted) void killDescendantsOf(process.pid).finally(() => process.exit(1));
    stop.abort();
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onSignal);
  return stop.signal;
}
