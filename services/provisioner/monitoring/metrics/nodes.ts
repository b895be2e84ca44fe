// Provides the metrics about the nodes that this process owns, and warns while some have expired credentials.

import { repeat } from '../../../../shared/async/repeat.ts';
import { isWithdrawn } from '../../../../shared/model/causes.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.ts';
import type { EventSink } from '../../model/event.ts';
import { healths } from '../../model/finding.ts';
import { nodeConditions, nodeStates } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import { driftReasons } from '../diagnosis/problems.ts';
import { type FindingCode, findingCodes } from '../diagnosis/rules.ts';
import type { HealthCache } from '../selection/health-cache.ts';
import { sumByKey, type Tally } from '../selection/tally.ts';

export interface NodeMetricsOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly metrics: Metrics;
  readonly health: Pick<HealthCache, 'currentSync' | 'recent'>;
}

export interface NodeMetrics extends EventSink {
  /** Counts the nodes with overdue and expired credentials. */
  alarms(): Readonly<Record<'EXPIRING' | 'EXPIRED', number>>;
  /** Counts the nodes that have the finding. */
  count(code: FindingCode): number;
}

const checkIntervalMs = 60_000;

/** Registers the metrics, and checks for expired credentials every minute. */
export function createNodeMetrics(options: NodeMetricsOptions): NodeMetrics {
  const { metrics, health: cache, clock, log } = options;
  let expired = 0;
  const warning = new ThrottledWarning(clock, (message) =>
    log.warn({ event: 'node_credentials_expired', count: expired }, message),
  );
  const warnOfExpired = (tally: Tally): Tally => {
    expired = nodesWith('CREDENTIALS_EXPIRED', tally);
    if (expired > 0)
      warning.record(() => 'nodes have expired credentials; slipway fleet --expires-within 0s lists them');
    return tally;
  };
  const current = () => warnOfExpired(cache.currentSync());
  metrics.gauge({
    name: 'nodes',
    help: 'Nodes that this provisioner owns, by state.',
    labels: { state: nodeStates },
    read: (set) => {
      const counts = sumByKey(current().summary.cells.map(({ state, count }) => [state, count]));
      for (const state of nodeStates) set({ state }, counts.get(state) ?? 0);
    },
  });
  metrics.gauge({
    name: 'nodes_by_health',
    help: 'Nodes that this provisioner owns, by health.',
    labels: { health: healths },
    read: (set) => {
      const counts = sumByKey(current().summary.cells.map(({ health, count }) => [health, count]));
      for (const health of healths) set({ health }, counts.get(health) ?? 0);
    },
  });
  metrics.gauge({
    name: 'nodes_with_finding',
    help: 'Nodes that have a finding, by its code.',
    labels: { code: findingCodes },
    read: (set) => {
      const tally = current();
      for (const code of findingCodes) set({ code }, nodesWith(code, tally));
    },
  });
  metrics.gauge({
    name: 'node_credential_expiry_seconds',
    help: 'Seconds until the first credential of a node expires; negative if expired, +Inf if there is none.',
    read: () => (current().firstExpiryAt - clock.now()) / 1000,
  });
  metrics.gauge({
    name: 'nodes_expiring',
    help: 'Nodes whose credentials are past five sixths of their lifetime and have not expired.',
    read: () => nodesWith('CREDENTIALS_EXPIRING', current()),
  });
  metrics.gauge({
    name: 'nodes_expired',
    help: 'Nodes whose credentials have expired.',
    read: () => nodesWith('CREDENTIALS_EXPIRED', current()),
  });
  metrics.gauge({
    name: 'nodes_by_condition',
    help: 'Confirmed nodes that check in, by how their installation compares with what the site would deliver: CURRENT, OUTDATED, MODIFIED or UNKNOWN.',
    labels: { condition: nodeConditions },
    read: (set) => {
      const counts = current().conditions;
      for (const condition of nodeConditions) set({ condition }, counts.get(condition) ?? 0);
    },
  });
  metrics.gauge({
    name: 'nodes_not_current',
    help: 'Nodes that have checked in within two hours and are not current, by reason: OUTDATED, PROFILE_LOST or CONDITION_UNKNOWN.',
    labels: { reason: driftReasons },
    read: (set) => {
      const counts = current().drift;
      for (const reason of driftReasons) set({ reason }, counts.get(reason) ?? 0);
    },
  });
  metrics.gauge({
    name: 'nodes_cloned',
    help: 'Confirmed nodes whose name a second machine has used in the last 16 minutes.',
    read: () => nodesWith('CLONE_RUNNING', current()),
  });
  metrics.gauge({
    name: 'nodes_with_unusable_credentials',
    help: 'Nodes with a credential that is missing, for another key or not yet valid.',
    read: () => nodesWith('CREDENTIALS_UNUSABLE', current()),
  });
  const alarms = () => {
    const tally = warnOfExpired(cache.recent());
    return { EXPIRING: nodesWith('CREDENTIALS_EXPIRING', tally), EXPIRED: expired };
  };
  void repeat(options, { everyMs: checkIntervalMs, waitsFirst: true }, alarms);
  return { publish: updateCounter(metrics), alarms, count: (code) => nodesWith(code, cache.recent()) };
}

function updateCounter(metrics: Metrics): EventSink['publish'] {
  const updates = metrics.counter({
    name: 'updates_total',
    help: 'Each UPDATE or RENEWAL that has ended, by result: CONFIRMED, UNCHANGED, FAILED, ROLLBACK_FAILED, or WITHDRAWN if the cause lay with the site or an operator.',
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

function nodesWith(code: FindingCode, { summary }: Tally): number {
  return summary.groups.find(({ first }) => first.code === code)?.count ?? 0;
}
