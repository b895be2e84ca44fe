// Prepares the demo's services and simulated nodes on loopback, and follows their progress.

import { setTimeout as wait } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { quoteWord } from '../../shared/process/shell-words.ts';
import { projectRoot } from '../files/project-root.ts';
import { ProgressDisplay, type Screen } from './display.ts';
import { ServiceEndedError } from './launch/service-process.ts';
import { Stack } from './launch/stack.ts';
import { prepareMixedFleet } from './mixed-fleet.ts';
import { type DemoOptions, usesProfiles } from './options.ts';
import { profilesDirectory, writeProfiles } from './profiles.ts';
import { initialProgress, ProgressTracker, readProgress } from './progress.ts';
import { fleetSettings, preparePublishingSite } from './site.ts';
import type { DemoResult } from './summary.ts';

/** The demo gives up if progress does not change for this long. */
export const stallTimeoutMs = 60_000;
const pollIntervalMs = 200;

/** Returns a configured stack in `directory` that has not been started yet. */
export async function prepareDemo(options: DemoOptions, directory: string): Promise<Stack> {
  const { nodes, helper, insecure, ui } = options;
  const swarm = ui === undefined ? [] : await prepareMixedFleet(directory, nodes);
  if (usesProfiles(options)) {
    await writeProfiles(profilesDirectory(directory));
    return await preparePublishingSite({ directory, nodes, swarm });
  }
  const { discovery, provisioner } = fleetSettings(nodes);
  return await Stack.prepare({
    directory,
    nodes,
    tls: insecure ? 'insecure' : 'required',
    ...(!insecure && { nodeKeys: true, credentials: { maxUses: nodes } }),
    helper: helper ?? `sh ${quoteWord(`${projectRoot()}/examples/helpers/minimal.sh`)}`,
    discovery,
    // Effectively disables the circuit breaker, so that a failing helper is reported instead of stalling the demo.
    provisioner: { ...provisioner, helper_breaker: 1_000_000 },
    swarm,
  });
}

/**
 * Shows the progress of a started stack until it finishes, stalls or the signal is aborted.
 *
 * @throws ServiceEndedError if a service exits unexpectedly
 */
export async function followDemo(
  stack: Stack,
  nodes: number,
  screen: Screen,
  signal: AbortSignal,
): Promise<DemoResult> {
  const tracker = new ProgressTracker(nodes);
  const display = new ProgressDisplay(screen, nodes);
  const start = performance.now();
  let lastChange = start;
  let progress = initialProgress;
  let endedEarly: DemoResult['endedEarly'];
  while (endedEarly === undefined && !tracker.isFinished(progress)) {
    await wait(pollIntervalMs);
    const { exitedService } = stack;
    const samples = await stack.metrics('provisioner');
    const latest = samples === undefined ? progress : readProgress(samples);
    if (!isDeepStrictEqual(latest, progress)) lastChange = performance.now();
    progress = latest;
    display.show(progress, performance.now() - start);
    // The swarm exits normally once all its nodes have been shut down.
    if (exitedService?.service === 'mock-node' && exitedService.exit?.code === 0) break;
    if (exitedService !== undefined) throw new ServiceEndedError(exitedService);
    if (signal.aborted) endedEarly = 'INTERRUPTED';
    else if (performance.now() - lastChange > stallTimeoutMs) endedEarly = 'STUCK';
  }
  const elapsedMs = performance.now() - start;
  display.show(progress, elapsedMs, true);
  return { nodes, progress, seconds: elapsedMs / 1000, endedEarly };
}
