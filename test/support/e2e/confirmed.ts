// Waits for provisioning progress by polling the metrics of the provisioner and the swarm.

import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';

/** Resolves when the provisioner has confirmed at least `nodes` nodes. */
export async function untilConfirmed(stack: Stack, nodes: number, timeoutMs: number): Promise<void> {
  let last = 'no answer';
  await until(
    async () => {
      const samples = await stack.metrics('provisioner');
      const confirmed = samples?.sum('slipway_provisioner_confirmed_total');
      last = `${confirmed ?? 'no answer'} of ${nodes}`;
      return confirmed !== undefined && confirmed >= nodes;
    },
    { what: `${nodes} nodes confirmed in ${stack.directory}`, timeoutMs, everyMs: 200 },
  ).catch((error: Error) => {
    throw new Error(`${error.message}; ${last}`);
  });
}

/** Resolves when the swarm has at least `nodes` nodes in configured mode. */
export async function untilConfigured(stack: Stack, nodes: number, timeoutMs: number): Promise<void> {
  await until(
    async () => {
      const samples = await stack.metrics('mock-node');
      return (samples?.sum('slipway_mock_node_nodes', { mode: 'configured' }) ?? 0) >= nodes;
    },
    { what: `${nodes} nodes configured in ${stack.directory}`, timeoutMs, everyMs: 200 },
  );
}

/** Resolves when the swarm has committed at least `count` configurations. */
export async function untilCommitted(stack: Stack, count: number): Promise<void> {
  await until(
    async () => {
      const samples = await stack.metrics('mock-node');
      return (samples?.sum('slipway_mock_node_configurations_total') ?? 0) >= count;
    },
    { what: `${count} configurations committed in ${stack.directory}`, timeoutMs: 120_000 },
  );
}
