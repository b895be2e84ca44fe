// Parses the JSON logs of a stack's processes and waits for matching lines.

import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { ServiceName } from '../../../cli/demo/launch/programs.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';

export type LogLine = Readonly<Record<string, unknown>> & { readonly level: string; readonly msg: string };

/** Returns the log's lines so far, skipping those that are not JSON. */
export function linesOf(file: string): LogLine[] {
  return readFileSync(file, 'utf8')
    .split('\n')
    .flatMap((line) => (line.startsWith('{') && line.endsWith('}') ? [JSON.parse(line)] : []));
}

/** Waits for a matching line and returns the first one. */
export async function untilLine(
  file: string,
  matches: (line: LogLine) => boolean,
  timeoutMs = 30_000,
): Promise<LogLine> {
  let found: LogLine | undefined;
  await expect
    .poll(
      () => {
        found = linesOf(file).find(matches);
        return found;
      },
      { timeout: timeoutMs, interval: 50, message: `a line in ${file}` },
    )
    .toBeDefined();
  if (found === undefined) throw new Error('no matching log line');
  return found;
}

/** Waits for the provisioner's `run_finished` line for the node. */
export function untilRunEnded(stack: Stack, identity: string): Promise<LogLine> {
  const log = stack.logFile('provisioner' satisfies ServiceName);
  return untilLine(log, (line) => line.identity === identity && line.event === 'run_finished');
}

/** Returns the log lines of failed runs. */
export function failedRuns(stack: Stack): LogLine[] {
  return linesOf(stack.logFile('provisioner')).filter(
    ({ event, outcome }) => event === 'run_finished' && outcome === 'FAILED',
  );
}
