// Provides the metrics about the nodes that this process owns, and warns while some have expired credentials.

import type { Clock, Timer } from '../../../../shared/async/clock.js';
import { isWithdrawn } from '../../../../shared/model/withdrawn-update.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { Metrics } from '../../../../shared/telemetry/metrics.js';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.js';
import type { Diagnose } from '../../diagnosis/diagnose.js';
import { driftOf, driftReasons } from '../../diagnosis/problems.js';
import { type FindingCode, findingCodes } from '../../diagnosis/rules.js';
import type { SiteWatch } from '../../diagnosis/site-watch.js';
import type { EventSink } from '../../model/event.js';
import { healths } from '../../model/finding.js';
import { type NodeRecord, nodeConditions, nodeStates } from '../../model/node-record.js';

export interface NodeMetricsOptions {
  readonly metrics: Metrics;
  readonly records: { all(): Iterable<NodeRecord> };
  readonly site: Pick<SiteWatch, 'cached'>;
  readonly clock: Clock;
  readonly log: Pick<Logger, 'warn'>;
}

export interface NodeMetrics extends EventSink {
  /** Counts the nodes with overdue and expired credentials, unless the last count is younger than `maxAgeMs`. */
  alarms(maxAgeMs: number): Readonly<Record<'EXPIRING' | 'EXPIRED', number>>;
  close(): void;
}

/** The gauges of one scrape share one pass over the records. */
const cacheMs = 1_000;
const checkIntervalMs = 60_000;

/** Registers the metrics, and checks for expired credentials until it is closed. */
export function createNodeMetrics({ metrics, records, site, clock, log }: NodeMetricsOptions): NodeMetrics {
  const warning = new ThrottledWarning(clock, (message) =>
    log.warn({ event: 'node_credentials_expired', count: cached?.findings.CREDENTIALS_EXPIRED }, message),
  );
  let cached: Tally | undefined;
  let cachedAt = 0;
  const current = (maxAgeMs = cacheMs): Tally => {
    if (cached !== undefined && clock.monotonic() - cachedAt < maxAgeMs) return cached;
    cached = tally(records.all(), site.cached());
    cachedAt = clock.monotonic();
    if (cached.findings.CREDENTIALS_EXPIRED > 0)
      warning.record(() => 'nodes have expired credentials; slipway fleet --expires-within 0s lists them');
    return cached;
  };
  metrics.gauge({
    name: 'nodes',
    help: 'Nodes that this provisioner owns, by state.',
    labels: { state: nodeStates },
    read: (set) => {
      for (const state of nodeStates) set({ state }, current().states[state]);
    },
  });
  metrics.gauge({
    name: 'nodes_by_health',
    help: 'Nodes that this provisioner owns, by health.',
    labels: { health: healths },
    read: (set) => {
      for (const health of healths) set({ health }, current().healths[health]);
    },
  });
  metrics.gauge({
    name: 'nodes_with_finding',
    help: 'Nodes that have a finding, by its code.',
    labels: { code: findingCodes },
    read: (set) => {
      for (const code of findingCodes) set({ code }, current().findings[code]);
    },
  });
  metrics.gauge({
    name: 'node_credential_expiry_seconds',
    help: 'Seconds until the first credential of a node expires; negative if expired, +Inf if there is none.',
    read: () => (current().earliest - clock.now()) / 1000,
  });
  metrics.gauge({
    name: 'nodes_expiring',
    help: 'Nodes whose credentials are past five sixths of their lifetime and have not expired.',
    read: () => current().findings.CREDENTIALS_EXPIRING,
  });
  metrics.gauge({
    name: 'nodes_expired',
    help: 'Nodes whose credentials have expired.',
    read: () => current().findings.CREDENTIALS_EXPIRED,
  });
  metrics.gauge({
    name: 'nodes_by_condition',
    help: 'Confirmed nodes that check in, by how their installation compares with what the site would deliver.',
    labels: { condition: nodeConditions },
    read: (set) => {
      for (const condition of nodeConditions) set({ condition }, current().conditions[condition]);
    },
  });
  metrics.gauge({
    name: 'nodes_not_current',
    help: 'Outdated and unknown nodes that have checked in within two hours, by reason.',
    labels: { reason: driftReasons },
    read: (set) => {
      for (const reason of driftReasons) set({ reason }, current().drift[reason]);
    },
  });
  metrics.gauge({
    name: 'nodes_cloned',
    help: 'Confirmed nodes whose name a second machine has used in the last 16 minutes.',
    read: () => current().findings.CLONE_RUNNING,
  });
  metrics.gauge({
    name: 'nodes_with_unusable_credentials',
    help: 'Nodes with a credential that is missing, for another key or not yet valid.',
    read: () => current().findings.CREDENTIALS_UNUSABLE,
  });
  const schedule = (): Timer =>
    clock.setTimer(checkIntervalMs, () => {
      current();
      timer = schedule();
    });
  let timer = schedule();
  const alarms = (maxAgeMs: number) => {
    const { findings } = current(maxAgeMs);
    return { EXPIRING: findings.CREDENTIALS_EXPIRING, EXPIRED: findings.CREDENTIALS_EXPIRED };
  };
  return { publish: updateCounter(metrics), alarms, close: () => timer.cancel() };
}

function updateCounter(metrics: Metrics): EventSink['publish'] {
  const updates = metrics.counter({
    name: 'updates_total',
    help: 'Updates and renewals that have ended, by result.',
    labels: {
      kind: ['UPDATE', 'RENEWAL'],
      result: ['CONFIRMED', 'UNCHANGED', 'FAILED', 'ROLLBACK_FAILED', 'WITHDRAWN'],
    },
  });
  return (event) => {
    if (!('renewal' in event)) return;
    const kind = event.renewal ? 'RENEWAL' : 'UPDATE';
    if (event.type === 'UPDATE_CONFIRMED') updates.inc({ kind, result: 'CONFIRMED' });
    if (event.type === 'UPDATE_FINISHED' && event.state !== 'SENT')
      updates.inc({ kind, result: isWithdrawn(event.reason) ? 'WITHDRAWN' : event.state });
    if (event.type === 'UPDATE_FAILED')
      updates.inc({ kind, result: event.reason === 'ROLLBACK_FAILED' ? event.reason : 'FAILED' });
  };
}

type Tally = ReturnType<typeof tally>;

function tally(records: Iterable<NodeRecord>, diagnose: Diagnose) {
  const totals = {
    states: zeroCounts(nodeStates),
    healths: zeroCounts(healths),
    findings: zeroCounts(findingCodes),
    conditions: zeroCounts(nodeConditions),
    drift: zeroCounts(driftReasons),
    earliest: Infinity,
  };
  for (const record of records) {
    const { state, credentialExpiresAt = Infinity } = record;
    const { health, findings, condition } = diagnose(record);
    totals.states[state] += 1;
    totals.healths[health] += 1;
    if (condition !== undefined) totals.conditions[condition.condition] += 1;
    // Retired nodes have this state too.
    if (state !== 'SHUT_DOWN') totals.earliest = Math.min(totals.earliest, credentialExpiresAt);
    if (findings.length === 0) continue;
    const codes = new Set<FindingCode>(findings.map(({ code }) => code));
    for (const code of codes) totals.findings[code] += 1;
    const drift = driftOf(findings);
    if (drift !== undefined && !codes.has('NOT_CHECKING_IN')) totals.drift[drift] += 1;
  }
  return totals;
}

function zeroCounts<Key extends string>(keys: readonly Key[]): Record<Key, number> {
  return Object.fromEntries(keys.map((key) => [key, 0])) as Record<Key, number>;
}
