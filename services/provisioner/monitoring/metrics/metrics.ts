// Defines the provisioner's Prometheus metrics.

import { helperFailures, runFailures, upgradeFailures } from '../../../../shared/model/causes.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { HelperObservation } from '../../content/helper/site-helper.ts';
import type { AttemptObserver, NodeRpc } from '../../cycle/node-client/node-client.ts';
import { hostStates } from '../../cycle/queue/admission.ts';
import type { SchedulerStatus } from '../../cycle/queue/scheduler.ts';
import type { EventSink, ProvisioningEvent } from '../../model/event.ts';
import type { CallCode } from '../../model/node-agent.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import type { FailureReason, OutcomeKind, UpgradeFailureReason } from '../../model/outcome.ts';
import { type RefusalReason, refusalReason } from '../../model/outcome.ts';
import type { EventLogStatus } from '../status/status.ts';

/** Updates the counters and histograms from events and calls. */
export interface Meters extends EventSink, AttemptObserver {
  sighted(type: NodeEvent['type'] | 'INVALID'): void;
  helperRan(observation: HelperObservation): void;
}

/** The values that are read at each scrape. */
export interface GaugeSources {
  scheduler(): SchedulerStatus;
  paused(): boolean;
  /** The number of connected discovery watches. */
  discoveriesConnected(): number;
  /** Undefined if there is no event log. */
  eventLog(): EventLogStatus | undefined;
  /** Seconds until each credential expires. Omits credentials that are not configured or never expire. */
  credentialExpiry(): Partial<Record<CredentialName, number>>;
}

const credentialNames = ['tls', 'signing_token', 'node_ca'] as const;

/** The `name` label of credential_expiry_seconds. */
export type CredentialName = (typeof credentialNames)[number];

const rpcSeconds = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120];
const runSeconds = [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600];

/** Registers the counters and histograms, with every series initialised to zero. */
export function createMeters(metrics: Metrics): Meters {
  const sightings = metrics.counter({
    name: 'sightings_total',
    help: 'Node events received from discovery services, by type. INVALID counts malformed events.',
    labels: { type: [...keys(eventTypes), 'INVALID'] },
  });
  const dropped = metrics.counter({
    name: 'dropped_total',
    help: 'Sightings dropped because the queue was full.',
  });
  const runs = metrics.counter({
    name: 'runs_total',
    help: 'Finished runs by outcome. FAILED, UPGRADE_FAILED and REFUSED runs also have a reason.',
    labels: {
      outcome: keys(outcomes),
      reason: ['', refusalReason, ...keys(runFailures), ...keys(upgradeFailures)],
    },
    only: runSeries,
  });
  const runDuration = metrics.histogram({
    name: 'run_duration_seconds',
    help: 'Duration of runs.',
    buckets: runSeconds,
  });
  const rpcDuration = metrics.histogram({
    name: 'rpc_duration_seconds',
    help: 'Latency of node RPC attempts.',
    labels: { rpc: keys(rpcs) },
    buckets: rpcSeconds,
  });
  const rpcErrors = metrics.counter({
    name: 'rpc_errors_total',
    help: 'Failed node RPC attempts, by gRPC status.',
    labels: { rpc: keys(rpcs), code: keys(codes) },
  });
  const helperDuration = metrics.histogram({
    name: 'helper_duration_seconds',
    help: 'Duration of helper calls, excluding the wait for a free slot.',
    buckets: rpcSeconds,
  });
  const helperErrors = metrics.counter({
    name: 'helper_errors_total',
    help: 'Helper calls without a usable reply, by reason.',
    labels: { reason: keys(helperFailures) },
  });
  const confirmed = metrics.counter({
    name: 'confirmed_total',
    help: 'Runs whose node confirmed that it started with the configuration.',
  });
  const missed = metrics.counter({
    name: 'confirmations_missed_total',
    help: 'Runs that were not confirmed within confirm_timeout.',
  });
  const activationFailures = metrics.counter({
    name: 'activation_failures_total',
    help: 'Runs whose configuration the node could not activate, and rolled back.',
  });
  const rollbackFailures = metrics.counter({
    name: 'rollback_failures_total',
    help: 'Activation failures after which the node could not restore its files or its workload.',
  });

  return {
    sighted: (type) => sightings.inc({ type }),
    observe: (rpc, code, durationMs) => {
      rpcDuration.observe({ rpc }, durationMs / 1000);
      if (code !== '' && code !== 'OK') rpcErrors.inc({ rpc, code });
    },
    helperRan: ({ durationMs, reason }) => {
      helperDuration.observe(durationMs / 1000);
      if (reason !== undefined) helperErrors.inc({ reason });
    },
    publish: (event: ProvisioningEvent) => {
      switch (event.type) {
        case 'HOST_DROPPED':
          dropped.inc(event.count);
          return;
        case 'RUN_FINISHED':
          runs.inc({ outcome: event.outcome, reason: event.reason });
          runDuration.observe(event.durationMs / 1000);
          return;
        case 'NODE_CONFIRMED':
          confirmed.inc();
          return;
        case 'CONFIRMATION_MISSED':
          missed.inc();
          return;
        case 'ACTIVATION_FAILED':
          activationFailures.inc();
          if (event.cause === 'ROLLBACK_FAILED') rollbackFailures.inc();
          return;
        default:
      }
    },
  };
}

/** Registers the metrics that are read at each scrape. */
export function registerGauges(metrics: Metrics, state: GaugeSources): void {
  metrics.gauge({
    name: 'paused',
    help: '1 if an operator has paused the provisioner, otherwise 0.',
    read: () => Number(state.paused()),
  });
  metrics.gauge({
    name: 'hosts',
    help: 'Hosts by state: QUEUED, RUNNING, HELD or BACKING_OFF.',
    labels: { state: hostStates },
    read: (set) => {
      const { hosts } = state.scheduler();
      for (const name of hostStates) set({ state: name }, hosts[name]);
    },
  });
  metrics.gauge({ name: 'queue_entries', help: 'Queued hosts.', read: () => state.scheduler().queued });
  metrics.gauge({
    name: 'oldest_queued_seconds',
    help: 'Wait time of the oldest queued host; 0 if the queue is empty.',
    read: () => state.scheduler().oldestQueuedMs / 1000,
  });
  metrics.gauge({
    name: 'busy_workers',
    help: 'Runs in progress.',
    read: () => state.scheduler().busyWorkers,
  });
  metrics.gauge({
    name: 'discovery_connected',
    help: 'Discovery services with a connected watch.',
    read: () => state.discoveriesConnected(),
  });
  registerEventLogMetrics(metrics, () => state.eventLog());
  metrics.gauge({
    name: 'credential_expiry_seconds',
    help: 'Seconds until tls, signing_token or node_ca expires; negative if expired, +Inf if not configured or without expiry.',
    labels: { name: credentialNames },
    read: (set) => {
      const expiry = state.credentialExpiry();
      for (const name of credentialNames) set({ name }, expiry[name] ?? Number.POSITIVE_INFINITY);
    },
  });
}

function registerEventLogMetrics(metrics: Metrics, log: GaugeSources['eventLog']): void {
  metrics.gauge({
    name: 'events_subscribers',
    help: 'Open WatchEvents streams.',
    read: () => log()?.subscribers ?? 0,
  });
  metrics.gauge({
    name: 'events_log_sequence',
    help: 'Sequence number of the last committed event; 0 if there is none.',
    read: () => log()?.last ?? 0,
  });
  metrics.counter({
    name: 'events_lost_total',
    help: 'Events that could not be written to the event log.',
    read: () => log()?.lost ?? 0,
  });
}

// Label values. They are records so that a missing value is a compile error.

const eventTypes: Readonly<Record<NodeEvent['type'], true>> = {
  STARTUP: true,
  SIGHTED: true,
  UPGRADED: true,
  PROVISIONED: true,
  SHUTDOWN: true,
  EXPIRED: true,
  CONFLICT: true,
};

const outcomes: Readonly<Record<OutcomeKind, true>> = {
  PROVISIONED: true,
  UPGRADED: true,
  UPGRADE_FAILED: true,
  SHUT_DOWN: true,
  DEFERRED: true,
  REFUSED: true,
  FAILED: true,
  SKIPPED_STALE: true,
  SUPERSEDED: true,
  CANCELLED: true,
};

const rpcs: Readonly<Record<NodeRpc, true>> = {
  Identify: true,
  GetJwt: true,
  GetJoinJwt: true,
  GetTpmKeys: true,
  ActivateCredential: true,
  GenerateEd25519Key: true,
  GetInventory: true,
  GenerateCsr: true,
  PrepareCertificates: true,
  UpdateRelease: true,
  DownloadRelease: true,
  Configure: true,
  Restart: true,
  Shutdown: true,
  Reprovision: true,
  GetRunStatus: true,
  ApplyCaStatements: true,
  GetHookOutput: true,
};

const codes: Readonly<Record<CallCode, true>> = {
  CANCELLED: true,
  UNKNOWN: true,
  INVALID_ARGUMENT: true,
  DEADLINE_EXCEEDED: true,
  NOT_FOUND: true,
  ALREADY_EXISTS: true,
  PERMISSION_DENIED: true,
  RESOURCE_EXHAUSTED: true,
  FAILED_PRECONDITION: true,
  ABORTED: true,
  OUT_OF_RANGE: true,
  UNIMPLEMENTED: true,
  INTERNAL: true,
  UNAVAILABLE: true,
  DATA_LOSS: true,
  UNAUTHENTICATED: true,
};

/** Only FAILED, UPGRADE_FAILED and REFUSED runs have a reason. */
const runSeries: readonly {
  outcome: OutcomeKind;
  reason: FailureReason | UpgradeFailureReason | RefusalReason | '';
}[] = [
  ...keys(outcomes)
    .filter((outcome) => outcome !== 'FAILED' && outcome !== 'UPGRADE_FAILED')
    .map((outcome) => ({ outcome, reason: outcome === 'REFUSED' ? refusalReason : '' }) as const),
  ...keys(upgradeFailures).map((reason) => ({ outcome: 'UPGRADE_FAILED' as const, reason })),
  ...keys(runFailures).map((reason) => ({ outcome: 'FAILED' as const, reason })),
];

function keys<K extends string>(record: Readonly<Record<K, unknown>>): K[] {
  return Object.keys(record) as K[];
}
