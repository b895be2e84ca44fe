// Runs the demo with its dashboard.

import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { connect } from '../../client/index.js';
import { messageOf } from '../../shared/errors.js';
import { serveDashboard } from '../ui/serve.js';
import { ServiceEndedError } from './launch/service-process.js';
import type { Stack } from './launch/stack.js';
import { type DemoOptions, hasTour } from './options.js';
import { runTour } from './tour.js';

const timeoutMs = 10_000;
const pollIntervalMs = 200;

/**
 * Starts the stack, and serves the dashboard as an operator until the signal is aborted.
 *
 * @throws ServiceEndedError if a service fails; CommandError if the port cannot be used
 */
export async function showDashboard(
  stack: Stack,
  demo: Required<DemoOptions>,
  stop: AbortSignal,
): Promise<void> {
  await stack.start('discovery', { signal: stop });
  await stack.start('provisioner', { signal: stop });
  const certificates = stack.trust?.certificates;
  const identity =
    certificates === undefined
      ? ({ insecure: true } as const)
      : {
          tlsCert: join(certificates, 'operator.pem'),
          tlsKey: join(certificates, 'operator-key.pem'),
          tlsCa: join(certificates, 'ca.pem'),
        };
  const terminal = {
    out: (text: string) => void process.stdout.write(text),
    err: (text: string) => void process.stderr.write(text),
    env: process.env,
  };
  const connection = { ...identity, provisioner: `127.0.0.1:${stack.ports.provisioner}` };
  const tour = async (signal: AbortSignal) => {
    const client = connect({ ...connection, env: {} });
    signal.addEventListener('abort', () => client.close());
    await runTour(stack, demo.nodes, client, (line) => terminal.out(`${line}\n`), signal).catch(
      (error: unknown) => {
        if (!signal.aborted) terminal.err(`slipway: cannot show the rollout: ${messageOf(error)}\n`);
      },
    );
  };
  await serveDashboard({ ...demo.ui, ...connection, timeout: timeoutMs }, terminal, async () => {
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

async function watchServices(stack: Stack, stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    const { exitedService } = stack;
    // A swarm exits normally once all its nodes have been shut down.
    if (exitedService !== undefined && exitedService.exit?.code !== 0)
      throw new ServiceEndedError(exitedService);
    await wait(pollIntervalMs);
  }
}
