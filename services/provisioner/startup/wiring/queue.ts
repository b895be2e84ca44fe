// Builds the fleet and its inputs: the intake, the pause and, in a cluster, the work on partitions.

import { Fitness } from '../../cluster/fitness.js';
import { FleetWork } from '../../cluster/partition-work.js';
import { FailureMasker } from '../../cycle/intake/failure-masker.js';
import { Intake, type IntakeOptions } from '../../cycle/intake/intake.js';
import { Reports } from '../../cycle/intake/reports.js';
import { OperatorPause } from '../../cycle/queue/pause.js';
import { Fleet } from '../../cycle/queue/scheduler.js';
import { createIncumbentCheck } from '../../cycle/run/probe.js';
import { createRunner } from '../../cycle/run/runner.js';
import type { Readmission } from '../../identity/bindings/readmission.js';
import { needsProof } from '../../model/binding.js';
import { partitionOf } from '../../model/partition.js';
import { isOwnRunId } from '../../model/run-id.js';
import { leftFleet } from '../../state/records/changes.js';
import { markReturns } from '../../state/records/mark-returns.js';
import { BackoffRetries } from '../../updates/changes/backoff-retries.js';
import type { Updater } from '../../updates/updater.js';
import type { Base, Later } from './base.js';
import type { Runs } from './run.js';
import type { Network } from './transport.js';

export function createFleet(
  base: Base,
  { idleStreams }: Network,
  { breaker, runner }: Runs,
  later: Later,
): Fleet {
  const { config, staleness, records, events, membership, database, clock, random, log } = base;
  database?.onOutageChange(() => {
    if (database.outage === undefined) later().fleet.leaseChanged();
  });
  base.profiles?.onChange(() => later().fleet.profilesChanged());
  const retries = new BackoffRetries({
    recordOf: records.get,
    planner: () => later().planner,
    revision: () => base.profiles?.current.revision ?? '',
  });
  return new Fleet({
    workers: config.workers,
    queueLimit: config.queue_limit,
    holdMs: config.hold,
    backoffMaxMs: config.backoff_max,
    staleness,
    breaker,
    startRun: createRunner(runner),
    recordOf: records.get,
    hasNewContent: (identity) => retries.hasNewContent(identity),
    // A lease outlasts the start of an outage, and does not show that events can be written.
    hasLease: () => (later().work?.mayStartRuns ?? true) && database?.outage === undefined,
    isAssigned: (identity) => membership?.isAssigned(partitionOf(identity)) ?? true,
    onRelease: (host, cause) => {
      records.update(host.identity, (record) => leftFleet(record, host));
      if (cause === 'OPERATOR') idleStreams.needed(host.node);
    },
    sink: markReturns(events, records, log, clock),
    clock,
    random,
  });
}

export function createIntake(
  { records, recordedEvents, profiles, events, clock, log }: Base,
  { dial, timeouts, idleStreams, nodeKeys }: Network,
  { confirmations, deliveries, owns }: Runs,
  fleet: Fleet,
  readmission: Readmission,
  followers: NonNullable<IntakeOptions['followers']>,
): { readonly reports: Reports; readonly intake: FailureMasker } {
  const reports = new Reports({
    confirmations,
    recordOf: records.get,
    updateRecord: (identity, change) => records.update(identity, change),
    bindingOf: (identity) => {
      const binding = nodeKeys.bindings.get(identity);
      return needsProof(binding, identity, nodeKeys) ? undefined : binding;
    },
    findLoggedRun: (identity, runId) => recordedEvents.findRun(identity, runId),
    isOwnRun: (identity, runId) => isOwnRunId(recordedEvents.position().logId, identity, runId),
    owns,
    events,
    clock,
    log,
  });
  const intake = new Intake({
    fleet,
    reports,
    records,
    idleStreams,
    isStillThere: createIncumbentCheck({ dial, ...timeouts }),
    gate: nodeKeys.gate,
    readmission,
    followers,
    events,
    clock,
    log,
  });
  const masker = new FailureMasker({
    intake,
    recordOf: records.get,
    secretsOf: deliveries.isEnabled
      ? (record, runId) => deliveries.secretsOf(record, runId, profiles?.current)
      : undefined,
    owns,
    clock,
    log,
  });
  return { reports, intake: masker };
}

export function createPause(
  { pauseStore, events, clock }: Base,
  { sightings }: Network,
  fleet: Fleet,
  updater: Updater,
): OperatorPause {
  return new OperatorPause({
    store: pauseStore,
    paused: () => {
      fleet.pause();
      updater.pause();
    },
    resumed: () => {
      fleet.resume();
      // Admit the nodes that were ignored during the pause without waiting for the next cycle.
      void sightings.discover();
    },
    sink: events,
    clock,
  });
}

/** Returns undefined outside a cluster. */
export function createWork(
  base: Base,
  { sightings, nodeKeys }: Network,
  { confirmations, breaker }: Runs,
  parts: {
    readonly fleet: Fleet;
    readonly intake: FailureMasker;
    readonly updater: Updater;
    readonly pause: OperatorPause;
    readonly restore: (partitions: readonly number[]) => Promise<void>;
  },
): FleetWork | undefined {
  const { membership, records, recordedEvents, eventLog, staleness, onReadinessChange, clock } = base;
  const { fleet, intake, updater, pause, restore } = parts;
  if (membership === undefined) return undefined;
  const { tls, signing } = base.trust;
  const fitness = new Fitness({ sightings, breaker, certificate: tls?.files, signer: signing, clock });
  return new FleetWork({
    membership,
    fleet,
    intake,
    confirmations,
    updater,
    staleness,
    state: {
      restore,
      flush: () => recordedEvents.committed().then(() => records.flushForHandover()),
      forget: (partitions) => {
        records.forget(partitions);
        nodeKeys.bindings.forget(partitions);
      },
    },
    eventLog: {
      hasUnwritten: () => eventLog.status.uncommittedBytes > 0,
      appendGap: () => eventLog.appendGap?.(),
    },
    canWork: () => fitness.canWork(),
    refreshPause: () => pause.refresh(),
    onLeaseChange: onReadinessChange,
    clock,
  });
}
