// Defines the mock node's Prometheus metrics.

import { type ServedRpc, servedRpcs } from '../../shared/agent/api/service.ts';
import type { StatusName } from '../../shared/grpc/errors.ts';
import { anyValue } from '../../shared/telemetry/metric-labels.ts';
import { Metrics } from '../../shared/telemetry/metrics.ts';
import { type EffectKind, effectKinds } from './faults/fault.ts';
import type { Phase } from './swarm/node.ts';
import { phases } from './swarm/swarm.ts';

export interface MockNodeMetrics {
  readonly metrics: Metrics;
  countConfiguration(): void;
  countCall(rpc: ServedRpc, code: StatusName): void;
  countFault(fault: EffectKind): void;
}

/** @param counts returns the current number of nodes in each phase */
export function createMetrics(counts: () => Readonly<Record<Phase, number>>): MockNodeMetrics {
  const metrics = new Metrics({ site: 'default', service: 'mock-node' });
  metrics.gauge({
    name: 'nodes',
    help: 'Nodes by current mode. stopping: a stop or restart is pending; down: between two boots.',
    labels: { mode: phases.map((phase) => phase.toLowerCase()) },
    read: (set) => {
      const now = counts();
      for (const phase of phases) set({ mode: phase.toLowerCase() }, now[phase]);
    },
  });
  const configurations = metrics.counter({
    name: 'configurations_total',
    help: 'Configurations committed, excluding repeats of the one that is already committed.',
  });
  const calls = metrics.counter({
    name: 'calls_total',
    help: 'Calls that nodes answered, by status code.',
    labels: { rpc: servedRpcs, code: anyValue },
  });
  const faults = metrics.counter({
    name: 'faults_total',
    help: 'Configured faults that triggered on a call or an activation, by kind.',
    labels: { fault: effectKinds },
  });
  return {
    metrics,
    countConfiguration: () => configurations.inc(),
    countCall: (rpc, code) => calls.inc({ rpc, code }),
    countFault: (fault) => faults.inc({ fault }),
  };
}
