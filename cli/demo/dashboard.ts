// Runs the demo with its dashboard.

import { setTimeout as wait } from 'node:timers/promises';
import { messageOf } from '../../shared/errors.ts';
import { serveDashboard } from '../ui/serve.ts';
import type { Stack } from './launch/stack.ts';
import { type DemoOptions, type DemoUi, usesProfiles } from './options.ts';
import { profilesDirectory } from './profiles.ts';
import { showShellSetup } from './shell-setup.ts';
import { withClient, withoutSettings } from './site.ts';
import { runTour } from './tour.ts';

const timeoutMs = 10_000;
const pollIntervalMs = 200;

const output = {
  out: (text: string) => void process.stdout.write(text),
  err: (text: string) => void process.stderr.write(text),
};

/**
 * Starts the nodes of a started site, and serves the dashboard as an operator until the signal is aborted.
 *
 * @throws ServiceEndedError if a service fails; CommandError if the port cannot be used
 */
export async function showDashboard(
  stack: Stack,
  demo: DemoOptions & { readonly ui: DemoUi },
  stop: AbortSignal,
): Promise<void> {
  const profiles = usesProfiles(demo) ? profilesDirectory(stack.directory) : undefined;
  const tour = async (signal: AbortSignal): Promise<void> => {
    try {
      await withClient(stack, signal, (client) => runTour(stack, client, signal));
    } catch (error) {
      if (!signal.aborted) output.err(`slipway: cannot show the demo's changes: ${messageOf(error)}\n`);
    }
  };
  await serveStackDashboard(stack, demo.ui, profiles, async () => {
    // The swarm is ready only when its last node has booted, and the point is to watch them arrive.
    if (!stop.aborted) await stack.start('mock-node', { untilReady: false });
    const ending = new AbortController();
    const touring = profiles !== undefined && !stop.aborted ? tour(ending.signal) : undefined;
    try {
      await watchServices(stack, stop);
    } finally {
      ending.abort();
      await touring;
    }
  });
}

/**
 * Serves the dashboard of a started stack as its operator, until the promise from `run` settles.
 *
 * @param profiles as for {@link showShellSetup}
 * @throws CommandError if the port cannot be used
 */
export function serveStackDashboard(
  stack: Stack,
  ui: DemoUi,
  profiles: string | undefined,
  run: () => Promise<void>,
): Promise<void> {
  const options = {
    ...ui,
    ...stack.operatorConnection,
    timeout: timeoutMs,
    temporaryDirectory: stack.directory,
  };
  return serveDashboard(options, { ...output, env: withoutSettings(process.env) }, async () => {
    await showShellSetup(stack, profiles);
    await run();
  });
}

/** Resolves when the signal is aborted. @throws ServiceEndedError if a service fails */
export async function watchServices(stack: Stack, stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    stack.throwIfFailed();
    await wait(pollIntervalMs);
  }
}
