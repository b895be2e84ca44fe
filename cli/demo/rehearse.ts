// Runs `slipway demo --profiles`: provisions managed mock nodes with a site's own profiles, and prints the report.

import { connect } from '../../client/index.ts';
import { ConfigError } from '../../shared/config-error.ts';
import { readTextStream } from '../../shared/files/text-file.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { UsageError } from '../command-error.ts';
import type { Terminal } from '../terminal.ts';
import { stallTimeoutMs } from './demo.ts';
import { ProgressDisplay } from './display.ts';
import type { Stack } from './launch/stack.ts';
import type { DemoUi } from './options.ts';
import { readProgress } from './progress.ts';
import { brokenNodeLines } from './rehearsal/broken-profiles.ts';
import { type Rehearsal, type RehearsalOptions, readFleet, readRehearsal } from './rehearsal/inputs.ts';
import { reportLines } from './rehearsal/report.ts';
import { followNodes, isDeferredByProfile } from './rehearsal/results.ts';
import { firstProfilesOf, startNodes } from './rehearsal/site.ts';
import { startSite } from './site.ts';

const callTimeoutMs = 60_000;

const input: Pick<Terminal, 'env' | 'readInput'> = {
  env: process.env,
  readInput: (maxBytes, options) => readTextStream(process.stdin, maxBytes, options),
};

/** @returns the rehearsal, or the exit code after printing why it cannot start: 1 if a node's profile is broken, else 2 */
export async function loadRehearsal(path: string, options: RehearsalOptions): Promise<Rehearsal | 1 | 2> {
  try {
    const fleet = await readFleet(options, input);
    return await readRehearsal(path, fleet).catch(async (error: unknown) => {
      if (!(error instanceof ConfigError)) throw error;
      const lines = await brokenNodeLines(path, fleet, error);
      printErrors([...error.message.split('\n'), ...lines]);
      return lines.length > 0 ? 1 : 2;
    });
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    printErrors([error.message]);
    return 2;
  }
}

/**
 * Starts the stack and the nodes, and prints the report. With `ui`, it then serves the dashboard until the signal is aborted.
 *
 * @param path that of the profiles
 * @returns true if every node was confirmed, or was deferred and may be
 * @throws ServiceEndedError, CommandError, SlipwayError
 */
export async function rehearse(
  stack: Stack,
  rehearsal: Rehearsal,
  path: string,
  ui: DemoUi | undefined,
  stop: AbortSignal,
): Promise<boolean> {
  await startSite(stack, firstProfilesOf(rehearsal), stop);
  if (ui === undefined) return await provisionNodes(stack, rehearsal, stop);
  const { serveStackDashboard, watchServices } = await import('./dashboard.ts');
  let succeeded = false;
  await serveStackDashboard(stack, ui, path, async () => {
    succeeded = await provisionNodes(stack, rehearsal, stop);
    await watchServices(stack, stop);
  });
  return succeeded;
}

async function provisionNodes(stack: Stack, rehearsal: Rehearsal, signal: AbortSignal): Promise<boolean> {
  const { nodes, fleet } = rehearsal;
  const display = new ProgressDisplay(process.stdout, nodes.length);
  const start = performance.now();
  const showProgress = async (isLast = false) => {
    const samples = await stack.metrics('provisioner');
    if (samples !== undefined) display.show(readProgress(samples), performance.now() - start, isLast);
  };
  await startNodes(stack, rehearsal);
  const client = connect({ ...stack.operatorConnection, env: {}, timeoutMs: callTimeoutMs });
  const following = followNodes(nodes, { stack, client, stallTimeoutMs, onPoll: showProgress, signal });
  const results = await following.finally(() => client.close());
  await showProgress(true);
  const lines = reportLines(results, rehearsal, (performance.now() - start) / 1000);
  process.stdout.write(`${lines.join('\n')}\n`);
  return results.every(
    (each) => each.kind === 'CONFIRMED' || (fleet.allowsDeferred && isDeferredByProfile(each)),
  );
}

function printErrors(lines: readonly string[]): void {
  for (const line of lines) process.stderr.write(`${printable(line)}\n`);
}
