// Runs the demo with its dashboard.

import { setTimeout as wait } from 'node:timers/promises';
import { connect } from '../../client/index.ts';
import { messageOf } from '../../shared/errors.ts';
import { serveDashboard } from '../ui/serve.ts';
import type { Stack } from './launch/stack.ts';
import { type DemoOptions, type DemoUi, hasTour } from './options.ts';
import { runTour } from './tour.ts';

const timeoutMs = 10_000;
const pollIntervalMs = 200;

const output = {
  out: (text: string) => void process.stdout.write(text),
  err: (text: string) => void process.stderr.write(text),
};

/**
 * Starts the stack, and serves the dashboard as an operator until the signal is aborted.
 *
 * @throws ServiceEndedError if a service fails; CommandError if the port cannot be used
 */
export async function showDashboard(
  stack: Stack,
  demo: DemoOptions & { readonly ui: DemoUi },
  stop: AbortSignal,
): Promise<void> {
  await stack.start('discovery', { signal: stop });
  await stack.start('provisioner', { signal: stop });
  const tour = async (signal: AbortSignal) => {
    const client = connect({ ...stack.operatorConnection, env: {} });
    signal.addEventListener('abort', () => client.close());
    await runTour(stack, demo.nodes, client, (line) => output.out(`${line}\n`), signal).catch(
      (error: unknown) => {
        if (!signal.aborted) output.err(`slipway: cannot show the rollout: ${messageOf(error)}\n`);
      },
    );
  };
  await serveStackDashboard(stack, demo.ui, process.env, async () => {
    // The swarm is ready only when its last node has booted, and the point is to watch them arrive.
    if (!stop.aborted) await stack.start('mock-node', { untilReady: false });
    const ending = new AbortController();
    const touring = hasTour(demo) && !stop.aborted ? tour(ending.signal) : undefined;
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
 * @throws CommandError if the port cannot be used
 */
export function serveStackDashboard(
  stack: Stack,
  ui: DemoUi,
  env: NodeJS.ProcessEnv,
  run: () => Promise<void>,
): Promise<void> {
  const options = {
    ...ui,
    ...stack.operatorConnection,
    timeout: timeoutMs,
    temporaryDirectory: stack.directory,
  };
  return serveDashboard(options, { ...output, env }, run);
}

/** Resolves when the signal is aborted. @throws ServiceEndedError if a service fails */
export async function watchServices(stack: Stack, stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    stack.throwIfFailed();
    await wait(pollIntervalMs);
  }
}
