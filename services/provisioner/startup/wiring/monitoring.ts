// Builds the status view and the readiness check, and registers the gauges.

import type { Readiness } from '../../../../shared/telemetry/monitor.ts';
import { productVersion } from '../../../../shared/telemetry/version.ts';
import type { OperatorPause } from '../../cycle/queue/pause.ts';
import type { Scheduler } from '../../cycle/queue/scheduler.ts';
import { registerDatabaseMetrics } from '../../monitoring/metrics/database.ts';
import { registerGauges } from '../../monitoring/metrics/metrics.ts';
import type { NodeMetrics } from '../../monitoring/metrics/nodes.ts';
import { registerProblemMetric } from '../../monitoring/metrics/problems.ts';
import { findProblems, readinessOf } from '../../monitoring/problems/problems.ts';
import { credentialStates } from '../../monitoring/status/credentials.ts';
import { Overview } from '../../monitoring/status/overview.ts';
import { secondsToExpiry } from '../trust.ts';
import type { Base } from './base.ts';
import type { Runs } from './run.ts';
import type { Network } from './transport.ts';

export function createStatus(
  base: Base,
  { sightings, nodeKeys }: Network,
  { confirmations, siteHelper, breaker }: Runs,
  scheduler: Scheduler,
  pause: OperatorPause,
  nodeMetrics: NodeMetrics,
  isStopping: () => boolean,
): { readonly overview: Overview; readonly readiness: () => Readiness } {
  const {
    config,
    instance,
    trust,
    records,
    eventLog,
    database,
    membership,
    staleness,
    metrics,
    subscribers,
    onReadinessChange,
    runtime,
  } = base;
  const { clock } = runtime;
  const { tls, signing } = trust;
  const hasSigningToken = config.jwt_signing_token !== undefined;
  const credentials = () =>
    credentialStates({
      certificate: tls?.files,
      signer: signing,
      hasSigningToken,
      staleFiles: trust.staleFiles(),
    }).concat(trust.authorities?.() ?? []);
  const sources = { sightings, eventLog, records, database, membership, breaker, profiles: base.profiles };
  const problems = () =>
    findProblems(
      {
        ...sources,
        ...base.problemSources?.(),
        certificate: tls?.files,
        credentials: credentials(),
        nodes: nodeMetrics.alarms(),
        enrolmentClosure: nodeKeys.enrolmentSwitch.closure,
        differences: {
          unbound: nodeKeys.unknownNodes.names.length,
          newer: nodeMetrics.count('CONTENT_UNKNOWN'),
          notSeen: nodeMetrics.count('NOT_SEEN_SINCE_RESTORE'),
        },
      },
      clock.now(),
    );
  const readiness = (): Readiness =>
    isStopping() ? { ready: false, why: 'stopping' } : readinessOf(problems());
  const logStatus = () => ({ ...eventLog.status, subscribers: subscribers() });
  const overview = new Overview({
    ...runtime,
    about: { site: config.site, provisioner: instance, version: productVersion(), startedAt: clock.now() },
    bounds: {
      workers: config.workers,
      queueLimit: config.queue_limit,
      breakerLimit: config.helper_breaker,
      helperSlots: config.helper_concurrency,
      helperTimeoutMs: config.helper_timeout,
    },
    scheduler,
    records,
    freshness: staleness,
    confirmations,
    helper: siteHelper,
    profiles: base.profiles,
    breaker,
    sightings,
    pause,
    readiness,
    suspendedReason: () =>
      membership?.suspendedReason ??
      (database?.outage && `no runs start while the database is unavailable: ${database.outage}`),
    log: logStatus,
    credentials,
    problems,
  });
  registerGauges(metrics, {
    scheduler: () => scheduler.status,
    paused: () => pause.record !== undefined,
    discoveriesConnected: () => sightings.connected,
    eventLog: logStatus,
    credentialExpiry: () => secondsToExpiry(trust, clock.now()),
  });
  tls?.files.onExpiryChange(onReadinessChange);
  registerProblemMetric(metrics, problems);
  registerDatabaseMetrics(metrics, database);
  database?.onOutageChange(onReadinessChange);
  return { overview, readiness };
}
