// Entry point of `npm run bench`: runs one benchmark and prints a table and JSON, or only JSON. Exits with 2 on a usage
// error.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { useGroups } from '../../shared/tls/groups.ts';
import { benchmarks } from './benchmarks/benchmarks.ts';
import { optionsOrExit } from './command-line.ts';
import { directorySequence } from './fleet/stack.ts';
import { parseBenchOptions, usage } from './options.ts';
import { killDescendantsOf } from './process/usage.ts';
import { formatTable } from './report.ts';
import { formatStamp, newStamp } from './stamp.ts';

const options = optionsOrExit(parseBenchOptions, usage);
const root = mkdtempSync(join(tmpdir(), 'slipway-bench-'));
// Child processes inherit TMPDIR, so the temporary files of killed processes are removed with the root.
process.env.TMPDIR = root;
process.once('exit', () => {
  if (!options.keep) rmSync(root, { recursive: true, force: true, maxRetries: 10 });
});
const progress = (text: string) => void process.stderr.write(`${text}\n`);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, onInterrupt);

useGroups(options.fleet.groups);
const stamp = await newStamp();
const { measure, json, keep, ...reportedOptions } = options;
const figures = await benchmarks[measure](options, directorySequence(root), progress);
const result = { measure, ...figures, options: reportedOptions, stamp };
if (json) process.stdout.write(`${JSON.stringify(result)}\n`);
else process.stdout.write(`${formatTable(result)}\n${formatStamp(stamp)}\n\n${JSON.stringify(result)}\n`);
process.exit(0);

function onInterrupt(): void {
  progress('interrupted');
  // Killing the child processes makes the running benchmark throw. Ignore those errors.
  process.on('uncaughtException', () => {});
  // Kill the child processes first: a process that is still writing would make the cleanup fail.
  void killDescendantsOf(process.pid).finally(() => process.exit(1));
}
