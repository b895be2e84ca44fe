// Prometheus metrics for call-home streams and tunnels.

import type { Metrics } from '../../../shared/telemetry/metrics.ts';
import { type TunnelRefusal, tunnelRefusals } from '../../../shared/tunnel/protocol.ts';

const pools = ['PROVISIONING', 'KEEP_OPEN'] as const;

export type PoolName = (typeof pools)[number];

/** The values that the gauges read on each scrape. */
export interface CallHomeReadings {
  readonly streams: Readonly<Record<PoolName, number>>;
  readonly waiting: number;
  readonly tunnels: number;
}

export interface CallHomeMetrics {
  streamRefused(pool: PoolName): void;
  streamEvicted(): void;
  streamLost(): void;
  tunnelOpened(): void;
  tunnelRefused(reason: TunnelRefusal): void;
}

/** Registers the metrics, starting at zero. */
export function callHomeMetrics(metrics: Metrics, read: () => CallHomeReadings): CallHomeMetrics {
  metrics.gauge({
    name: 'streams',
    help: 'Call-home streams that have a place, by pool: PROVISIONING or KEEP_OPEN.',
    labels: { pool: pools },
    read: (set) => {
      const { streams } = read();
      for (const pool of pools) set({ pool }, streams[pool]);
    },
  });
  metrics.gauge({
    name: 'streams_waiting',
    help: 'Call-home nodes that wait for a place in a full pool.',
    read: () => read().waiting,
  });
  metrics.gauge({ name: 'tunnels', help: 'Open tunnels to call-home nodes.', read: () => read().tunnels });
  const refused = metrics.counter({
    name: 'streams_refused_total',
    help: 'Call-home streams that were not held because their pool was full, by pool.',
    labels: { pool: pools },
  });
  const evicted = metrics.counter({
    name: 'streams_evicted_total',
    help: 'Idle call-home streams that gave way to waiting nodes.',
  });
  const lost = metrics.counter({
    name: 'streams_lost_total',
    help: 'Call-home streams that broke or missed their heartbeats. A steady rise means that a NAT or proxy closes idle connections, so lower heartbeat_interval.',
  });
  const opened = metrics.counter({
    name: 'tunnels_opened_total',
    help: 'Tunnels opened to call-home nodes.',
  });
  const tunnelsRefused = metrics.counter({
    name: 'tunnels_refused_total',
    help: 'Refused requests for a tunnel, by reason. A provisioner repeats its request while a node reconnects.',
    labels: { reason: tunnelRefusals },
  });
  return {
    streamRefused: (pool) => refused.inc({ pool }),
    streamEvicted: () => evicted.inc(),
    streamLost: () => lost.inc(),
    tunnelOpened: () => opened.inc(),
    tunnelRefused: (reason) => tunnelsRefused.inc({ reason }),
  };
}
