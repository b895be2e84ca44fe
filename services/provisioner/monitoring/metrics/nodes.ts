// Provides the metrics about the nodes that this process owns, and warns while some have expired credentials.

import type { Clock, Timer } from '../../../../shared/async/clock.js';
import { isWithdrawn } from '../../../../shared/model/withdrawn-update.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import type { Metrics } from '../../../../shared/telemetry/metrics.js';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.js';
import { credentialAlarm, unusableCredentials } from '../../model/credential-lifetime.js';
import type { EventSink } from '../../model/event.js';
import { conditionOf, runningClone } from '../../model/node-condition.js';
import { type NodeRecord, type NodeState, nodeConditions, nodeStates } from '../../model/node-record.js';
import { driftOf, driftReasons, isSilent } from '../status/node-problems.js';

export interface NodeMetricsOptions {
  readonly metrics: Metrics;
  readonly records: { all(): Iterable<NodeRecord> };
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
export function createNodeMetrics({ metrics, records, clock, log }: NodeMetricsOptions): NodeMetrics {
  const warning = new ThrottledWarning(clock, (message) =>
    log.warn({ event: 'node_credentials_expired', count: cached?.EXPIRED }, message),
  );
  let cached: Tally | undefined;
  let cachedAt = 0;
  const current = (maxAgeMs = cacheMs): Tally => {
    if (cached !== undefined && clock.monotonic() - cachedAt < maxAgeMs) return cached;
    cached = tally(records.all(), clock.now());
    cachedAt = clock.monotonic();
    if (cached.EXPIRED > 0)
      warning.record(() => 'nodes have expired credentials; slipway fleet --expires-within 0s lists them');
    return cached;
  };
  metrics.gauge({
    name: 'nodes',
    help: 'Nodes that this provisioner owns, by state.',
    labels: { state: nodeStates },
    read: (set) => {
      for (const [state, count] of current().states) set({ state }, count);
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
    read: () => current().EXPIRING,
  });
  metrics.gauge({
    name: 'nodes_expired',
    help: 'Nodes whose credentials have expired.',
    read: () => current().EXPIRED,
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
    read: () => current().cloned,
  });
  metrics.gauge({
    name: 'nodes_with_unusable_credentials',
    help: 'Nodes with a credential that is missing, for another key or not yet valid.',
    read: () => current().unusable,
  });
  const schedule = (): Timer =>
    clock.setTimer(checkIntervalMs, () => {
      current();
      timer = schedule();
    });
  let timer = schedule();
  return { publish: updateCounter(metrics), alarms: current, close: () => timer.cancel() };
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

function tally(records: Iterable<NodeRecord>, now: number) {
  const totals = {
    states: new Map<NodeState, number>(),
    earliest: Infinity,
    EXPIRING: 0,
    EXPIRED: 0,
    conditions: { CURRENT: 0, OUTDATED: 0, MODIFIED: 0, UNKNOWN: 0 },
    drift: { OUTDATED: 0, PROFILE_LOST: 0, CONDITION_UNKNOWN: 0 },
    cloned: 0,
    unusable: 0,
  };
  for (const record of records) {
    const { state, credentialExpiresAt } = record;
    totals.states.set(state, (totals.states.get(state) ?? 0) + 1);
    const condition = conditionOf(record, now)?.condition;
    if (condition !== undefined) totals.conditions[condition] += 1;
    const drift = driftOf(record, now);
    if (drift !== undefined && !isSilent(record, now)) totals.drift[drift] += 1;
    if (runningClone(record, now) !== undefined) totals.cloned += 1;
    if (unusableCredentials(record, now).length > 0) totals.unusable += 1;
    // Retired nodes have this state too.
    if (state === 'SHUT_DOWN' || credentialExpiresAt === undefined) continue;
    totals.earliest = Math.min(totals.earliest, credentialExpiresAt);
    const alarm = credentialAlarm(record, now);
    if (alarm !== undefined) totals[alarm] += 1;
  }
  return totals;
}
