// Checks the metrics that real processes expose, and that the shipped alerts and dashboard query them correctly.

import { expect, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { exampleHelper, prepareKeylessStack, prepareStack, testHelper } from '../support/e2e/workspace.ts';
import {
  type Exposition,
  metricOf,
  readExposition,
  type Series,
  selectedFrom,
} from '../support/queries/exposition.ts';
import { type Query, readQuery, type Selector } from '../support/queries/promql.ts';
import {
  alertRules,
  prometheusConfig,
  type ShippedQuery,
  shippedQueries,
} from '../support/queries/shipped.ts';
import { Receiver } from '../support/webhooks/receiver.ts';

/** The public metrics and their types. Each also has the label `site`. */
const expectedMetrics = {
  provisioner: {
    slipway_provisioner_paused: 'gauge',
    'slipway_provisioner_hosts{state}': 'gauge',
    'slipway_provisioner_nodes{state}': 'gauge',
    slipway_provisioner_nodes_expiring: 'gauge',
    'slipway_provisioner_nodes_by_health{health}': 'gauge',
    'slipway_provisioner_nodes_with_finding{code}': 'gauge',
    'slipway_provisioner_nodes_by_condition{condition}': 'gauge',
    'slipway_provisioner_nodes_not_current{reason}': 'gauge',
    'slipway_provisioner_problems{kind,severity}': 'gauge',
    slipway_provisioner_rollouts_stopped: 'gauge',
    slipway_provisioner_rollouts_with_failed_profile: 'gauge',
    slipway_provisioner_nodes_cloned: 'gauge',
    slipway_provisioner_nodes_with_unusable_credentials: 'gauge',
    slipway_provisioner_nodes_expired: 'gauge',
    slipway_provisioner_node_credential_expiry_seconds: 'gauge',
    'slipway_provisioner_updates_total{kind,result}': 'counter',
    slipway_provisioner_queue_entries: 'gauge',
    slipway_provisioner_oldest_queued_seconds: 'gauge',
    slipway_provisioner_busy_workers: 'gauge',
    'slipway_provisioner_sightings_total{type}': 'counter',
    slipway_provisioner_dropped_total: 'counter',
    slipway_provisioner_addresses_refused_total: 'counter',
    'slipway_provisioner_runs_total{outcome,reason}': 'counter',
    slipway_provisioner_run_duration_seconds: 'histogram',
    'slipway_provisioner_rpc_duration_seconds{rpc}': 'histogram',
    'slipway_provisioner_rpc_errors_total{code,rpc}': 'counter',
    slipway_provisioner_helper_duration_seconds: 'histogram',
    'slipway_provisioner_helper_errors_total{reason}': 'counter',
    slipway_provisioner_confirmed_total: 'counter',
    slipway_provisioner_confirmations_missed_total: 'counter',
    slipway_provisioner_activation_failures_total: 'counter',
    slipway_provisioner_rollback_failures_total: 'counter',
    slipway_provisioner_bindings: 'gauge',
    slipway_provisioner_enrolment_closed: 'gauge',
    'slipway_provisioner_names_refused_total{reason}': 'counter',
    slipway_provisioner_unknown_node_keys_total: 'counter',
    slipway_provisioner_discovery_connected: 'gauge',
    slipway_provisioner_events_subscribers: 'gauge',
    slipway_provisioner_events_log_sequence: 'gauge',
    slipway_provisioner_events_lost_total: 'counter',
    slipway_provisioner_database_unavailable: 'gauge',
    slipway_provisioner_database_outages_total: 'counter',
    'slipway_provisioner_cluster_members{state}': 'gauge',
    slipway_provisioner_cluster_members_differing: 'gauge',
    slipway_provisioner_cluster_partitions_owned: 'gauge',
    slipway_provisioner_cluster_partitions_unowned: 'gauge',
    slipway_provisioner_cluster_lease_valid: 'gauge',
    slipway_provisioner_cluster_lease_lapses_total: 'counter',
    'slipway_provisioner_cluster_forwarded_total{result}': 'counter',
    'slipway_provisioner_credential_expiry_seconds{name}': 'gauge',
    'slipway_build_info{node,version}': 'gauge',
    slipway_log_lines_dropped_total: 'counter',
  },
  discovery: {
    'slipway_discovery_nodes{state}': 'gauge',
    'slipway_discovery_reports_total{type}': 'counter',
    'slipway_discovery_reports_refused_total{reason}': 'counter',
    slipway_discovery_cycles_total: 'counter',
    slipway_discovery_probe_errors_total: 'counter',
    slipway_discovery_watchers: 'gauge',
    'slipway_discovery_streams{pool}': 'gauge',
    slipway_discovery_streams_waiting: 'gauge',
    'slipway_discovery_streams_refused_total{pool}': 'counter',
    slipway_discovery_streams_evicted_total: 'counter',
    slipway_discovery_streams_lost_total: 'counter',
    slipway_discovery_tunnels: 'gauge',
    slipway_discovery_tunnels_opened_total: 'counter',
    'slipway_discovery_tunnels_refused_total{reason}': 'counter',
    'slipway_discovery_credential_expiry_seconds{name}': 'gauge',
    'slipway_build_info{node,version}': 'gauge',
    slipway_log_lines_dropped_total: 'counter',
  },
} as const;

/** The metrics that are non-zero once the services have started and connected. */
const notZero = [
  'slipway_build_info',
  'slipway_provisioner_cluster_members',
  'slipway_provisioner_cluster_partitions_owned',
  'slipway_provisioner_cluster_lease_valid',
  'slipway_provisioner_credential_expiry_seconds',
  'slipway_provisioner_node_credential_expiry_seconds',
  'slipway_provisioner_discovery_connected',
  'slipway_discovery_credential_expiry_seconds',
  'slipway_discovery_watchers',
  'slipway_discovery_cycles_total',
];

/** The metrics that may be zero after provisioning, because the queue is empty and nothing was lost. */
const mayBeZero = [
  'slipway_provisioner_paused',
  'slipway_provisioner_queue_entries',
  'slipway_provisioner_oldest_queued_seconds',
  'slipway_provisioner_busy_workers',
  'slipway_provisioner_dropped_total',
  'slipway_provisioner_confirmations_missed_total',
  'slipway_provisioner_activation_failures_total',
  'slipway_provisioner_rollback_failures_total',
  'slipway_provisioner_nodes_expiring',
  'slipway_provisioner_nodes_expired',
  'slipway_provisioner_nodes_cloned',
  'slipway_provisioner_nodes_not_current',
  'slipway_provisioner_problems',
  'slipway_provisioner_rollouts_stopped',
  'slipway_provisioner_rollouts_with_failed_profile',
  'slipway_provisioner_nodes_with_unusable_credentials',
  'slipway_provisioner_updates_total',
  'slipway_provisioner_enrolment_closed',
  'slipway_provisioner_unknown_node_keys_total',
  'slipway_provisioner_events_subscribers',
  'slipway_provisioner_events_lost_total',
  'slipway_provisioner_cluster_members',
  'slipway_provisioner_cluster_members_differing',
  'slipway_provisioner_database_unavailable',
  'slipway_provisioner_database_outages_total',
  'slipway_provisioner_cluster_lease_lapses_total',
  'slipway_provisioner_cluster_forwarded_total',
  'slipway_provisioner_names_refused_total',
  'slipway_discovery_reports_refused_total',
  // These nodes do not call home. Those in test/cluster/grafana.test.ts do.
  ...Object.keys(expectedMetrics.discovery).flatMap((name) => /^\w+_(?:streams|tunnels)\w*/.exec(name) ?? []),
];

test('exposes exactly the public metrics and labels at startup, initialised to zero', async () => {
  const stack = await prepareKeylessStack({ nodes: 0, helper: exampleHelper('minimal.sh') });
  await stack.start('discovery');
  await stack.start('provisioner');
  for (const service of ['discovery', 'provisioner'] as const) {
    const { types, series } = readExposition(await metricsOf(stack, service));
    const ours = series
      .map((one) => ({ ...one, metric: metricOf(one.name, types) }))
      .filter(({ metric }) => metric.startsWith('slipway_'));
    const served = ours.map((one) => [withLabels(one.metric, one), types.get(one.metric)]);
    expect(Object.fromEntries(served)).toEqual(expectedMetrics[service]);
    expect(ours.filter(({ metric, value }) => value !== 0 && !notZero.includes(metric))).toEqual([]);
    expect(ours.filter(({ labels }) => labels.site !== 'demo')).toEqual([]);
  }
});

test('the alerts and the dashboard use only series and labels that exist', async () => {
  const receiver = await Receiver.start();
  // Only a webhook that cannot deliver always has a lag.
  const unreachable = { ...receiver.settings('down'), url: 'http://127.0.0.1:1/' };
  const stack = await prepareStack({
    nodes: 10,
    helper: `${testHelper('nothing-for.sh')} 7`,
    discovery: { interval: '2s', targets: ['127.0.0.1:1'] },
    provisioner: { interval: '2s', webhooks: [receiver.settings('cmdb'), unreachable] },
    swarm: ['--fault', 'identify:error:UNAVAILABLE:x1'],
  });
  await stack.startAll();
  await untilConfirmed(stack, 9, 60_000);
  const after = await until(
    async () => {
      const now = await scrapedAsPrometheusDoes(stack);
      const failed = { metric: 'slipway_provisioner_helper_errors_total', matchers: [], function: '' };
      return selectedFrom(now.series, failed).some(({ value }) => value > 0) && now;
    },
    { what: 'the helper returned an empty reply for one node', timeoutMs: 30_000 },
  );
  expect(shippedQueries().flatMap((query) => faultsOf(query, after))).toEqual([]);
});

async function metricsOf(stack: Stack, service: 'discovery' | 'provisioner'): Promise<string> {
  const { discoveryMonitor, provisionerMonitor } = stack.ports;
  const port = service === 'discovery' ? discoveryMonitor : provisionerMonitor;
  const response = await fetch(`http://127.0.0.1:${port}/metrics`);
  expect(response.status).toBe(200);
  return response.text();
}

/** Scrapes both services and adds the labels and series that Prometheus generates. */
async function scrapedAsPrometheusDoes(stack: Stack): Promise<Exposition> {
  const types = new Map<string, string>([
    ['up', 'gauge'],
    ['ALERTS', 'gauge'],
  ]);
  const series: Series[] = alertRules().map(({ alert, labels }) => ({
    name: 'ALERTS',
    labels: { alertname: alert, alertstate: 'firing', ...labels },
    value: 1,
  }));
  for (const { job_name: job, static_configs: configs } of prometheusConfig().scrape_configs) {
    for (const instance of configs.flatMap(({ targets }) => targets)) {
      const service = instance.startsWith('discovery') ? 'discovery' : 'provisioner';
      const scraped = readExposition(await metricsOf(stack, service), { job, instance });
      for (const [name, type] of scraped.types) types.set(name, type);
      series.push(...scraped.series, { name: 'up', labels: { job, instance }, value: 1 });
    }
  }
  return { types, series };
}

/** Returns a message for each problem with the query. */
function faultsOf({ where, expr, named }: ShippedQuery, scraped: Exposition): string[] {
  const query = readQuery(expr);
  const faults = [
    ...query.selectors.flatMap((selector) => faultsOfSelector(selector, scraped)),
    ...query.groupings.flatMap(({ labels, selectors }) =>
      selectors.flatMap((selector) => missingLabels(labels, selector, scraped)),
    ),
    ...named
      .filter((label) => !resultLabels(query, scraped).has(label))
      .map((label) => `its result has no label ${label}`),
  ];
  return faults.map((fault) => `${where}: ${fault}`);
}

function faultsOfSelector(selector: Selector, { types, series }: Exposition): string[] {
  const { metric, matchers, function: by } = selector;
  const all = series.filter(({ name }) => name === metric);
  if (all.length === 0) return [`${metric} does not exist`];
  if (selectedFrom(series, selector).length === 0) return [`the selector matches no series of ${metric}`];
  const type = types.get(metricOf(metric, types));
  const counts = type === 'counter' || type === 'histogram';
  return [
    ...(counts === ['rate', 'increase'].includes(by) || by === 'absent'
      ? []
      : [`${metric} is a ${type}, but is passed to ${by === '' ? 'no function' : by}`]),
    ...(mayBeZero.includes(metric) || all.some(({ value }) => value !== 0) ? [] : [`${metric} stays at 0`]),
    ...matchers.flatMap(({ label, value }) =>
      value
        .split('|')
        .filter((one) => !all.some(({ labels }) => new RegExp(`^(?:${one})$`).test(labels[label] ?? '')))
        .map((one) => `no ${metric} has ${label} ${one}`),
    ),
  ];
}

function missingLabels(labels: readonly string[], { metric }: Selector, { series }: Exposition): string[] {
  const all = series.filter(({ name }) => name === metric);
  return labels
    .filter((label) => !all.every((one) => one.labels[label] !== undefined))
    .map((label) => `${metric} has no label ${label}`);
}

/** Returns the labels that a query's result can have: its grouping labels, or else those of the selected series. */
function resultLabels({ selectors, groupings }: Query, { series }: Exposition): Set<string> {
  if (groupings.length > 0) return new Set(groupings.flatMap(({ labels }) => labels));
  const selected = selectors.flatMap((selector) => selectedFrom(series, selector));
  return new Set(selected.flatMap(({ labels }) => Object.keys(labels)));
}

function withLabels(metric: string, { labels }: Series): string {
  const names = Object.keys(labels)
    .filter((label) => label !== 'site' && label !== 'le')
    .sort();
  return names.length === 0 ? metric : `${metric}{${names.join(',')}}`;
}
