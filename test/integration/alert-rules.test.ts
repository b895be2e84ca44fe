// Evaluates the alert rules against sample series with promtool. Skipped if promtool is not installed.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { projectRoot } from '../../cli/files/project-root.ts';
import { alertRules } from '../support/queries/shipped.ts';

const promtool = spawnSync('promtool', ['--version']).error === undefined;
if (!promtool) process.stderr.write('promtool is not installed: skipping the alert rule tests.\n');

const provisioner = 'site="lab",job="slipway-provisioner",instance="p:7421"';
const discovery = 'site="lab",job="slipway-discovery",instance="d:7411"';

/** One value per minute, in promtool's notation: `0+1x300` rises by one, 300 times. */
type Values = string;

/** Five hours of metrics from a healthy site. */
const healthy: Readonly<Record<string, Values>> = {
  'up{job="slipway-provisioner",instance="p:7421"}': '1x300',
  'up{job="slipway-discovery",instance="d:7411"}': '1x300',
  [provisionerSeries('paused')]: '0x300',
  [provisionerSeries('cluster_partitions_owned')]: '256x300',
  [provisionerSeries('cluster_lease_valid')]: '1x300',
  [provisionerSeries('cluster_lease_lapses_total')]: '0x300',
  [provisionerSeries('cluster_members', 'state="DOWN"')]: '0x300',
  [provisionerSeries('cluster_members_differing')]: '0x290 1x10',
  [provisionerSeries('cluster_forwarded_total', 'result="UNREACHABLE"')]: '0x300',
  [provisionerSeries('hosts', 'state="BACKING_OFF"')]: '0x300',
  [provisionerSeries('oldest_queued_seconds')]: '20x300',
  [provisionerSeries('discovery_connected')]: '1x300',
  [provisionerSeries('dropped_total')]: '0x300',
  [provisionerSeries('sightings_total', 'type="CONFLICT"')]: '0x300',
  [provisionerSeries('sightings_total', 'type="INVALID"')]: '0x300',
  [provisionerSeries('runs_total', 'outcome="PROVISIONED",reason=""')]: '0+1x300',
  [provisionerSeries('runs_total', 'outcome="CANCELLED",reason=""')]: '0+5x300',
  [provisionerSeries('runs_total', 'outcome="FAILED",reason="UNREACHABLE"')]: '0x300',
  [provisionerSeries('runs_total', 'outcome="UPGRADE_FAILED",reason="UPGRADE_LOOP"')]: '0x300',
  [provisionerSeries('helper_errors_total', 'reason="HELPER_EXIT"')]: '0x300',
  [provisionerSeries('confirmations_missed_total')]: '0x300',
  [provisionerSeries('activation_failures_total')]: '0x300',
  [provisionerSeries('rollback_failures_total')]: '0x300',
  [provisionerSeries('events_lost_total')]: '0x300',
  [provisionerSeries('nodes_expiring')]: '0x300',
  [provisionerSeries('nodes_cloned')]: '0x283 1x17',
  [provisionerSeries('nodes_with_unusable_credentials')]: '0x290 1x10',
  [provisionerSeries('nodes_not_current', 'reason="OUTDATED"')]: '0x150 9x150',
  [provisionerSeries('nodes_not_current', 'reason="PROFILE_LOST"')]: '0x296 1x4',
  [provisionerSeries('nodes_not_current', 'reason="CONDITION_UNKNOWN"')]: '0x150 9x150',
  [provisionerSeries('nodes_with_finding', 'code="UPDATE_UNANSWERED"')]: '0x296 1x4',
  [provisionerSeries('nodes_with_finding', 'code="NAME_CLAIMED"')]: '1x300',
  [provisionerSeries('rollouts_stopped')]: '0x296 1x4',
  [provisionerSeries('problems', 'kind="FILE_INVALID",severity="WARNING"')]: '0x296 1x4',
  [provisionerSeries('rollouts_with_failed_profile')]: '0x296 1x4',
  [provisionerSeries('nodes_expired')]: '0x300',
  [provisionerSeries('updates_total', 'kind="RENEWAL",result="CONFIRMED"')]: '0+1x300',
  [provisionerSeries('updates_total', 'kind="RENEWAL",result="FAILED"')]: '0x295 1x5',
  [provisionerSeries('updates_total', 'kind="UPDATE",result="FAILED"')]: '0x295 9x5',
  [provisionerSeries('enrolment_closed')]: '0x300',
  [provisionerSeries('unknown_node_keys_total')]: '0x300',
  [provisionerSeries('webhook_delivering', 'webhook="cmdb"')]: '1x300',
  [provisionerSeries('webhook_lag_seconds', 'webhook="cmdb"')]: '2x300',
  [provisionerSeries('webhook_events_total', 'webhook="cmdb",result="DELIVERED"')]: '0+9x300',
  [provisionerSeries('webhook_events_total', 'webhook="cmdb",result="GAP"')]: '0x300',
  [provisionerSeries('database_unavailable')]: '0x300',
  [provisionerSeries('database_outages_total')]: '0x300',
  [provisionerSeries('credential_expiry_seconds', 'name="tls"')]: '5000000-60x300',
  [provisionerSeries('credential_expiry_seconds', 'name="signing_token"')]: '1e12x300',
  [discoverySeries('credential_expiry_seconds', 'name="tls"')]: '5000000-60x300',
  [discoverySeries('watchers')]: '1x300',
  [discoverySeries('reports_refused_total', 'reason="TOKEN_INVALID"')]: '0x300',
  [discoverySeries('reports_refused_total', 'reason="RATE_LIMITED"')]: '0x300',
  [`slipway_build_info{version="1.0.0",${provisioner}}`]: '1x300',
  [`slipway_build_info{version="1.0.0",${discovery}}`]: '1x300',
};

interface Case {
  readonly title: string;
  /** Replaces series of the healthy site. An empty string removes the series. */
  readonly overrides: Readonly<Record<string, Values>>;
  /** Alert names without the `Slipway` prefix. */
  readonly fires: readonly string[];
}

const cases: readonly Case[] = [
  { title: 'the site is healthy', overrides: {}, fires: [] },
  {
    title: 'the provisioner is down',
    overrides: { 'up{job="slipway-provisioner",instance="p:7421"}': '0x300' },
    fires: ['InstanceDown'],
  },
  { title: 'there is no provisioner', overrides: { [provisionerSeries('paused')]: '' }, fires: ['Absent'] },
  { title: 'there is no discovery', overrides: { [discoverySeries('watchers')]: '' }, fires: ['Absent'] },
  {
    title: 'a webhook receiver has been failing for 20 minutes',
    overrides: { [provisionerSeries('webhook_lag_seconds', 'webhook="cmdb"')]: '0x279 0+60x20' },
    fires: ['WebhookBehind'],
  },
  {
    title: 'nobody delivers a webhook',
    overrides: { [provisionerSeries('webhook_delivering', 'webhook="cmdb"')]: '1x280 0x20' },
    fires: ['WebhookBehind'],
  },
  {
    title: 'another member delivers a webhook',
    overrides: {
      'slipway_provisioner_webhook_delivering{webhook="cmdb",site="lab",instance="q:7421"}': '0x300',
    },
    fires: [],
  },
  {
    title: 'a webhook received a gap',
    overrides: { [provisionerSeries('webhook_events_total', 'webhook="cmdb",result="GAP"')]: '0x295 1x5' },
    fires: ['WebhookGap'],
  },
  {
    title: 'the database is unavailable',
    overrides: { [provisionerSeries('database_unavailable')]: '0x290 1x10' },
    fires: ['DatabaseUnavailable'],
  },
  {
    title: 'the database is lost every minute',
    overrides: { [provisionerSeries('database_outages_total')]: '0+1x300' },
    fires: ['DatabaseUnstable'],
  },
  {
    title: 'the database is down',
    overrides: { [provisionerSeries('cluster_lease_valid')]: '1x290 0x10' },
    fires: ['PartitionsUnowned'],
  },
  {
    title: 'a member is down and another has taken over',
    overrides: { [provisionerSeries('cluster_members', 'state="DOWN"')]: '0x290 1x10' },
    fires: ['MemberDown'],
  },
  {
    title: "the members' settings differ for longer than a rolling restart",
    overrides: { [provisionerSeries('cluster_members_differing')]: '0x260 1x40' },
    fires: ['MemberSettingsDiffer'],
  },
  {
    title: 'the lease lapses every minute',
    overrides: { [provisionerSeries('cluster_lease_lapses_total')]: '0+1x300' },
    fires: ['LeaseLapses'],
  },
  {
    title: 'calls to a member keep failing',
    overrides: { [provisionerSeries('cluster_forwarded_total', 'result="UNREACHABLE"')]: '0+1x300' },
    fires: ['MemberUnreachable'],
  },
  {
    title: 'discovery has no watchers',
    overrides: { [discoverySeries('watchers')]: '0x300' },
    fires: ['NobodyWatchesDiscovery'],
  },
  {
    title: 'no discovery service is watched',
    overrides: { [provisionerSeries('discovery_connected')]: '0x300' },
    fires: ['NoDiscovery'],
  },
  {
    title: 'paused for five hours with queued hosts',
    overrides: {
      [provisionerSeries('paused')]: '1x300',
      [provisionerSeries('oldest_queued_seconds')]: '0+60x300',
    },
    fires: ['PausedLong'],
  },
  { title: 'paused for two hours', overrides: { [provisionerSeries('paused')]: '0x180 1x120' }, fires: [] },
  {
    title: 'hosts stay queued for hours',
    overrides: { [provisionerSeries('oldest_queued_seconds')]: '0+60x300' },
    fires: ['QueueOld'],
  },
  {
    title: 'the queue was full a minute ago',
    overrides: { [provisionerSeries('dropped_total')]: '0x298 7x2' },
    fires: ['QueueFull'],
  },
  {
    title: 'half of the runs fail',
    overrides: { [provisionerSeries('runs_total', 'outcome="FAILED",reason="UNREACHABLE"')]: '0+1x300' },
    fires: ['RunsFail'],
  },
  {
    title: 'one run in eleven fails',
    overrides: {
      [provisionerSeries('runs_total', 'outcome="PROVISIONED",reason=""')]: '0+10x300',
      [provisionerSeries('runs_total', 'outcome="FAILED",reason="UNREACHABLE"')]: '0+1x300',
    },
    fires: [],
  },
  {
    title: 'the only recent run failed',
    overrides: {
      [provisionerSeries('runs_total', 'outcome="PROVISIONED",reason=""')]: '7x300',
      [provisionerSeries('runs_total', 'outcome="FAILED",reason="UNREACHABLE"')]: '0x295 1x5',
    },
    fires: [],
  },
  {
    title: 'hosts back off',
    overrides: { [provisionerSeries('hosts', 'state="BACKING_OFF"')]: '2x300' },
    fires: ['HostsBackOff'],
  },
  {
    title: 'an upgrade that has no effect',
    overrides: {
      [provisionerSeries('runs_total', 'outcome="UPGRADE_FAILED",reason="UPGRADE_LOOP"')]: '0x270 1x30',
    },
    fires: ['NodesLoop'],
  },
  {
    title: 'a node missed its confirmation',
    overrides: { [provisionerSeries('confirmations_missed_total')]: '0x280 1x20' },
    fires: ['ConfirmationsMissed'],
  },
  {
    title: 'a node rolled back its configuration',
    overrides: { [provisionerSeries('activation_failures_total')]: '0x280 1x20' },
    fires: ['ActivationFails'],
  },
  {
    title: 'a node could not roll back',
    overrides: { [provisionerSeries('rollback_failures_total')]: '0x280 1x20' },
    fires: ['RollbackFails'],
  },
  {
    title: 'the helper fails once a minute',
    overrides: { [provisionerSeries('helper_errors_total', 'reason="HELPER_EXIT"')]: '0+1x300' },
    fires: ['HelperFails'],
  },
  {
    title: 'the helper has failed once',
    overrides: { [provisionerSeries('helper_errors_total', 'reason="HELPER_EXIT"')]: '0x295 1x5' },
    fires: [],
  },
  {
    title: 'the discovery certificate expires in ten days',
    overrides: { [discoverySeries('credential_expiry_seconds', 'name="tls"')]: '864000-60x300' },
    fires: ['CredentialExpires'],
  },
  {
    title: 'the signing token has expired',
    overrides: { [provisionerSeries('credential_expiry_seconds', 'name="signing_token"')]: '1000-60x300' },
    fires: ['CredentialExpires', 'CredentialExpiresSoon'],
  },
  {
    title: "a node's renewal is overdue",
    overrides: { [provisionerSeries('nodes_expiring')]: '0x295 1x5' },
    fires: ['NodeCredentialsExpiring'],
  },
  {
    title: "the credentials of another member's node have expired",
    overrides: { 'slipway_provisioner_nodes_expired{site="lab",instance="q:7421"}': '0x295 1x5' },
    fires: ['NodeCredentialsExpired'],
  },
  {
    title: 'a node could not roll back an update',
    overrides: {
      [provisionerSeries('updates_total', 'kind="UPDATE",result="ROLLBACK_FAILED"')]: '0x280 1x20',
    },
    fires: ['RollbackFails'],
  },
  {
    title: 'nodes that check in have been outdated for 4 hours',
    overrides: { [provisionerSeries('nodes_not_current', 'reason="OUTDATED"')]: '0x30 1x270' },
    fires: ['NodesOutdated'],
  },
  {
    title: 'nodes that check in have been without their profile for 15 minutes',
    overrides: { [provisionerSeries('nodes_not_current', 'reason="PROFILE_LOST"')]: '0x30 1x270' },
    fires: ['NodesLostProfile'],
  },
  {
    title: 'nodes that check in have been unknown for another reason for 4 hours',
    overrides: { [provisionerSeries('nodes_not_current', 'reason="CONDITION_UNKNOWN"')]: '0x30 1x270' },
    fires: ['NodesUnknown'],
  },
  {
    title: 'a stopped rollout has needed attention for 15 minutes',
    overrides: { [provisionerSeries('rollouts_stopped')]: '0x30 1x270' },
    fires: ['RolloutStopped'],
  },
  {
    title: 'a problem has lasted for 15 minutes',
    overrides: { [provisionerSeries('problems', 'kind="FILE_INVALID",severity="WARNING"')]: '0x30 1x270' },
    fires: ['SiteProblem'],
  },
  {
    title: 'the profile of a failed update has stayed in use for 5 minutes',
    overrides: { [provisionerSeries('rollouts_with_failed_profile')]: '0x30 1x270' },
    fires: ['FailedProfileServed'],
  },
  {
    title: 'an update stays unanswered',
    overrides: { [provisionerSeries('nodes_with_finding', 'code="UPDATE_UNANSWERED"')]: '0x260 1x40' },
    fires: ['NodeFinding'],
  },
  {
    title: 'a clone keeps running',
    overrides: { [provisionerSeries('nodes_cloned')]: '0x260 1x40' },
    fires: ['NodeCloned'],
  },
  {
    title: 'a credential stays unusable',
    overrides: { [provisionerSeries('nodes_with_unusable_credentials')]: '0x260 1x40' },
    fires: ['NodeCredentialsUnusable'],
  },
  {
    title: 'renewals keep failing',
    overrides: { [provisionerSeries('updates_total', 'kind="RENEWAL",result="FAILED"')]: '0x290 1+1x9' },
    fires: ['RenewalsFail'],
  },
  {
    title: 'events were lost',
    overrides: { [provisionerSeries('events_lost_total')]: '0x295 9x5' },
    fires: ['EventsLost'],
  },
  {
    title: 'a node with a wrong token reports every ten seconds',
    overrides: { [discoverySeries('reports_refused_total', 'reason="TOKEN_INVALID"')]: '0+6x300' },
    fires: ['ReportsRefused'],
  },
  {
    title: 'enrolment is closed',
    overrides: { [provisionerSeries('enrolment_closed')]: '0x295 1x5' },
    fires: ['EnrolmentClosed'],
  },
  {
    title: 'an enrolled node reports a key that the store does not know',
    overrides: { [provisionerSeries('unknown_node_keys_total')]: '0x295 1x5' },
    fires: ['NodeKeysUnknown'],
  },
  {
    title: 'a restarted discovery service refused enrolled nodes for two minutes',
    overrides: { [discoverySeries('reports_refused_total', 'reason="KEY_UNKNOWN"')]: '0x286 500 900x13' },
    fires: [],
  },
  {
    title: 'discovery has refused an enrolled node for ten minutes',
    overrides: { [discoverySeries('reports_refused_total', 'reason="KEY_UNKNOWN"')]: '0x289 1+1x10' },
    fires: ['NodeKeysRefused'],
  },
  {
    title: 'reports are rate limited for ten minutes',
    overrides: { [discoverySeries('reports_refused_total', 'reason="RATE_LIMITED"')]: '0x290 0+600x10' },
    fires: [],
  },
  {
    title: 'reports are rate limited for five hours',
    overrides: { [discoverySeries('reports_refused_total', 'reason="RATE_LIMITED"')]: '0+600x300' },
    fires: ['DiscoveryOverloaded'],
  },
  {
    title: 'two machines use one identity',
    overrides: { [provisionerSeries('sightings_total', 'type="CONFLICT"')]: '0x295 1x5' },
    fires: ['NodeConflict'],
  },
  {
    title: 'discovery sends an invalid sighting',
    overrides: { [provisionerSeries('sightings_total', 'type="INVALID"')]: '0x295 1x5' },
    fires: ['SightingsInvalid'],
  },
  {
    title: 'discovery was not upgraded',
    overrides: {
      [`slipway_build_info{version="1.0.0",${discovery}}`]: '',
      [`slipway_build_info{version="0.9.0",${discovery}}`]: '1x300',
    },
    fires: ['VersionsDiffer'],
  },
];

test('there is a case for every alert', () => {
  const fired = new Set(cases.flatMap(({ fires }) => fires.map((name) => `Slipway${name}`)));
  expect([...fired].sort()).toEqual(
    alertRules()
      .map(({ alert }) => alert)
      .sort(),
  );
});

describe.skipIf(!promtool)('after five hours', () => {
  const check = ({ overrides, fires }: Case) => {
    const series = Object.entries({ ...healthy, ...overrides }).filter(([, values]) => values !== '');
    const firing = fires.map((name) => ({ labels: `{alertname="Slipway${name}"}`, value: 1 }));
    expect(runPromtool(series, firing)).toBe('');
  };
  // Each case takes seconds, and evaluates every rule.
  test.each(cases.slice(0, 2))('$title: $fires', check);
  test.each(cases.slice(2))('$title: $fires', { tags: 'extended' }, check);
});

/** Returns promtool's error output, or an empty string if exactly these alerts fire. */
function runPromtool(
  series: readonly (readonly [string, Values])[],
  firing: readonly { readonly labels: string; readonly value: number }[],
): string {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-alerts-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'case.yml');
  const expr = 'group by (alertname) (ALERTS{alertstate="firing"})';
  const written = {
    rule_files: [join(projectRoot(), 'deploy/prometheus/alerts.yml')],
    evaluation_interval: '1m',
    tests: [
      {
        interval: '1m',
        input_series: series.map(([name, values]) => ({ series: name, values })),
        promql_expr_test: [{ expr, eval_time: '299m', exp_samples: firing }],
      },
    ],
  };
  writeFileSync(file, stringify(written));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  return status === 0 ? '' : `${stdout}${stderr}`;
}

function provisionerSeries(name: string, labels = ''): string {
  return `slipway_provisioner_${name}{${[labels, provisioner].filter((text) => text !== '').join(',')}}`;
}

function discoverySeries(name: string, labels = ''): string {
  return `slipway_discovery_${name}{${[labels, discovery].filter((text) => text !== '').join(',')}}`;
}
