// Discovery's configuration schema and defaults.

import * as z from 'zod';
import {
  commonFields,
  insecureWarnings,
  jwtVerifyCertField,
  nodeNetworksField,
  revokedTokensField,
} from '../../shared/config/common.ts';
import {
  duration,
  flag,
  hostPortOrFile,
  listenAddress,
  listOf,
  path,
  wholeNumber,
} from '../../shared/config/fields.ts';
import type { DeepReadonly } from '../../shared/config/freeze.ts';
import { type ConfigSource, type Loaded, loadConfig } from '../../shared/config/load.ts';

const common = commonFields({ listen: '0.0.0.0:7412', monitorPort: 7411 });

export const discoverySchema = z.object({
  ...common,
  listen: common.listen.describe('The listener for provisioners and operators.'),
  listen_nodes: listenAddress().default('0.0.0.0:7410').describe('The listener for node reports.'),
  interval: duration({ min: '1s', max: '1d' })
    .prefault('1m')
    .describe('How often each live node is sighted and each static target is probed.'),
  report_interval: duration({ min: '1s', max: '1d' })
    .prefault('10s')
    .describe(
      "The shortest interval between a node's reports. For an enrolled, configured node that repeats " +
        'its report, the interval doubles up to `check_in_interval`. As soon as the provisioner has ' +
        'stored the report, the node uses `check_in_interval`. A lease lasts three report intervals, and ' +
        'at least 30 s.',
    ),
  check_in_interval: duration({ min: '1s', max: '1h' })
    .prefault('5m')
    .describe(
      'The shortest interval between the reports of an enrolled, configured node. It applies once the ' +
        "provisioner has stored the node's state, or that state has not changed for ten minutes. " +
        'Discovery lengthens the interval to keep these check-ins within 100 per second and within its ' +
        'measured capacity. It spreads a burst of check-ins over up to twice the interval.',
    ),
  max_reports_per_second: wholeNumber(1)
    .default(500)
    .describe(
      'The rate limit for reports. Discovery lengthens the report interval to fit, and further under ' +
        'overload.',
    ),
  max_nodes: wholeNumber(1)
    .default(200_000)
    .describe('The limit on nodes in provisioning mode, and separately on configured nodes.'),
  max_nodes_per_source: wholeNumber()
    .default(0)
    .describe('The limit on nodes per IPv4 address or IPv6 /64. 0 means no limit.'),
  max_reports_per_source: wholeNumber()
    .default(0)
    .describe('The limit on reports per second from one IPv4 address or IPv6 /64. 0 means no limit.'),
  event_ring: wholeNumber(1, 10_000_000)
    .default(100_000)
    .describe(
      'The number of events that are buffered so that a provisioner can resume its watch. A provisioner ' +
        'that is further behind receives a snapshot.',
    ),
  provisioned_retention: duration({ max: '1d' })
    .prefault('10m')
    .describe("How long discovery keeps a node's confirmation for a provisioner that is down."),
  targets: listOf(hostPortOrFile())
    .default([])
    .describe('The static targets: addresses of agents that cannot report, or files of such addresses.'),
  probe_timeout: duration({ min: '10ms', max: '1m' })
    .prefault('2s')
    .describe('The timeout for probing a static target, or the current holder of a conflicting identity.'),
  probe_concurrency: wholeNumber(1, 10_000)
    .default(64)
    .describe('The limit on concurrent target probes. Conflict probes get eight times as many.'),
  max_streams: wholeNumber(1, 200_000)
    .default(2000)
    .describe(
      'The limit on streams from call-home nodes in provisioning mode. Other nodes wait for their turn.',
    ),
  max_keep_open_streams: wholeNumber(0, 200_000)
    .default(5000)
    .describe(
      'The limit on streams from configured nodes with `call_home_keep_open`. With 0, discovery keeps ' +
        'no such stream open.',
    ),
  stream_idle_timeout: duration({ min: '1s', max: '1d' })
    .prefault('5m')
    .describe('A stream that no provisioner has used for this long gives way to a waiting node.'),
  heartbeat_interval: duration({ min: '1s', max: '10m' })
    .prefault('15s')
    .describe(
      'The time between heartbeats on a call-home stream. Keep it below the idle timeout of every proxy and NAT. ' +
        'A longer one saves traffic and CPU, but a dead stream is noticed later. `slipway init` writes `45s` for a new site.',
    ),
  trust_advertised_host: flag()
    .default(false)
    .describe('Dial a node at the host that it advertises instead of the source address of its reports.'),
  node_networks: nodeNetworksField,
  jwt_verify_cert: jwtVerifyCertField,
  revoked_tokens: revokedTokensField,
  ca_statements: path()
    .optional()
    .describe(
      "The provisioner's file of CA statements, which discovery serves without authentication to nodes " +
        'that missed them. If the file becomes invalid, the previous content stays in use.',
    ),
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
