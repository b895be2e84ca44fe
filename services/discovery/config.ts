// Discovery's configuration schema and defaults.

import { z } from 'zod';
import { commonFields, insecureWarnings } from '../../shared/config/common.js';
import {
  duration,
  flag,
  hostPortOrFile,
  listenAddress,
  listOf,
  network,
  path,
  verificationKey,
  wholeNumber,
} from '../../shared/config/fields.js';
import type { DeepReadonly } from '../../shared/config/freeze.js';
import { type ConfigSource, type Loaded, loadConfig } from '../../shared/config/load.js';

export const discoverySchema = z.object({
  ...commonFields({ listen: '0.0.0.0:7412', monitorPort: 7411 }),
  /** The address on which nodes report. */
  listen_nodes: listenAddress().default('0.0.0.0:7410'),
  /** Each live node is sighted, and each static target probed, once per interval. */
  interval: duration({ min: '1s', max: '1d' }).prefault('1m'),
  /** How often a node reports. Large fleets get a longer interval to stay within the rate limit. */
  report_interval: duration({ min: '1s', max: '1d' }).prefault('10s'),
  /** How often an enrolled, configured node reports if nothing changes. Large fleets get a longer interval. */
  check_in_interval: duration({ min: '1s', max: '1h' }).prefault('5m'),
  /** The global rate limit. Report intervals are lengthened so that the fleet stays within it. */
  max_reports_per_second: wholeNumber(1).default(500),
  /** Applies separately to nodes in provisioning mode and to configured nodes. */
  max_nodes: wholeNumber(1).default(200_000),
  /** The node limit per source, which is an IPv4 address or an IPv6 /64. 0 means no limit. */
  max_nodes_per_source: wholeNumber().default(0),
  /** The rate limit per source, in reports per second. 0 means no limit. */
  max_reports_per_source: wholeNumber().default(0),
  /** The number of events that are buffered so that a disconnected watcher can resume. */
  event_ring: wholeNumber(1, 10_000_000).default(100_000),
  /** How long a PROVISIONED event is included in the snapshot for new watchers. */
  provisioned_retention: duration({ max: '1d' }).prefault('10m'),
  /** Agents that cannot report. Each entry is host:port, or a file of such lines that is reread every interval. */
  targets: listOf(hostPortOrFile()).default([]),
  probe_timeout: duration({ min: '10ms', max: '1m' }).prefault('2s'),
  /** Concurrent probes of static targets. Probes that resolve identity conflicts have eight times this limit. */
  probe_concurrency: wholeNumber(1, 10_000).default(64),
  /** The most streams held for call-home nodes in provisioning mode. The others wait for their turn. */
  max_streams: wholeNumber(1, 200_000).default(2000),
  /** The most streams held for configured nodes with call_home_keep_open. 0 holds none. */
  max_keep_open_streams: wholeNumber(0, 200_000).default(5000),
  /** A stream that no provisioner has used for this long gives way to a waiting node. */
  stream_idle_timeout: duration({ min: '1s', max: '1d' }).prefault('5m'),
  /** The time between heartbeats on a call-home stream. Keep it below the idle timeout of every proxy. */
  heartbeat_interval: duration({ min: '1s', max: '10m' }).prefault('15s'),
  /** Whether to dial the host named in a report instead of the address that the report came from. */
  trust_advertised_host: flag().default(false),
  /** The networks in which nodes may be dialled. An empty list allows any network except loopback. */
  node_networks: listOf(network()).default([]),
  /** The public key that verifies provisioning tokens. If unset, any client of listen_nodes can report. */
  jwt_verify_cert: verificationKey().optional(),
  /** The file that lists revoked provisioning tokens. Reloaded when it changes. */
  revoked_tokens: path().optional(),
  /** The CA statements for nodes that cannot verify discovery. Reloaded when it changes. */
  ca_statements: path().optional(),
});

export type DiscoveryConfig = DeepReadonly<z.output<typeof discoverySchema>>;

/** @throws ConfigError listing every problem */
export function loadDiscoveryConfig(source: ConfigSource): Loaded<DiscoveryConfig> {
  return loadConfig({
    schema: discoverySchema,
    service: 'discovery',
    source,
    warn: (config) => [...insecureWarnings(config), ...tokenWarnings(config)],
  });
}

function tokenWarnings({ jwt_verify_cert, revoked_tokens }: DiscoveryConfig): string[] {
  if (jwt_verify_cert !== undefined) return [];
  return [
    'jwt_verify_cert is not set, so provisioning tokens are not checked: any client that reaches listen_nodes can ' +
      'report under any identity that is not in use',
    ...(revoked_tokens === undefined ? [] : ['revoked_tokens has no effect: jwt_verify_cert is not set']),
  ];
}
