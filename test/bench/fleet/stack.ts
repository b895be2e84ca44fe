// Prepares the stack under test: a normal configuration with relaxed report pacing and larger event buffers.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Stack } from '../../../cli/demo/launch/stack.ts';
import type { FleetOptions } from '../options.ts';
import { helperSettings } from './helper.ts';

/** High enough for discovery to accept every report when a whole fleet starts at once. */
const reportsPerSecond = 100_000;

/** Events per node, with headroom, in discovery and in the provisioner. */
const nodeEvents = 8;
const provisioningEvents = 40;

/** Size of discovery's event buffer: the default, or large enough to read all of the fleet's events afterwards. */
export type EventRetention = 'DEFAULT' | 'ALL';

/** Writes the configuration and certificates to the directory. Does not start the services. */
export function prepareStack(
  directory: string,
  fleet: FleetOptions,
  retention: EventRetention = 'ALL',
): Promise<Stack> {
  const { nodes, workers, tls, groups, features, helper, paceMs } = fleet;
  const pace = { report_interval: `${paceMs}ms`, max_reports_per_second: reportsPerSecond };
  return Stack.prepare({
    directory,
    nodes,
    ...helperSettings(helper),
    tls: tls ? 'required' : 'insecure',
    groups,
    features,
    discovery: retention === 'ALL' ? { ...pace, event_ring: Math.max(100_000, nodeEvents * nodes) } : pace,
    provisioner: {
      ...helperSettings(helper),
      workers,
      // One process simulates thousands of nodes on a shared core, so Identify can be slow.
      identify_timeout: '10s',
      events: { max_count: Math.max(1_000_000, provisioningEvents * nodes) },
    },
  });
}

/** Kills the stack's processes and removes its directory unless `keep` is set. */
export function dispose(stack: Stack, keep: boolean): void {
  stack.killAll();
  if (keep) process.stderr.write(`kept: ${stack.directory}\n`);
  else rmSync(stack.directory, { recursive: true, force: true, maxRetries: 10 });
}

/** Returns a function that yields a new numbered path under `root` on each call. */
export function directorySequence(root: string): () => string {
  let last = 0;
  return () => join(root, String(++last));
}
