// Builds the scheduler and its inputs: the intake, the pause and, in a cluster, the work on partitions.

import { Fitness } from '../../cluster/fitness.ts';
import { PartitionWork } from '../../cluster/partition-work.ts';
import { Intake, type IntakeOptions } from '../../cycle/intake/intake.ts';
import { OutputFilter } from '../../cycle/intake/output-filter.ts';
import { Reports } from '../../cycle/intake/reports.ts';
import { OperatorPause } from '../../cycle/queue/pause.ts';
import { Scheduler } from '../../cycle/queue/scheduler.ts';
import { createIncumbentCheck } from '../../cycle/run/probe.ts';
import { createRunner } from '../../cycle/run/runner.ts';
import type { Readmission } from '../../identity/bindings/readmission.ts';
import { needsProof } from '../../model/binding.ts';
import { partitionOf } from '../../model/partition.ts';
import { isOwnRunId } from '../../model/run-id.ts';
import { released } from '../../state/records/changes.ts';
import { markReturns } from '../../state/records/mark-returns.ts';
import { BackoffRetries } from '../../updates/changes/backoff-retries.ts';
import type { Updater } from '../../updates/updater.ts';
import type { Base, Later } from './base.ts';
import type { Runs } from './run.ts';
import type { Network } from './transport.ts';

export function createScheduler(
  base: Base,
  { idleStreams }: Network,
  { breaker, runner }: Runs,
  later: Later,
): Scheduler {
  const { config, records, database, membership, staleness, runtime } = base;
  database?.onOutageChange(() => {
    if (database.outage === undefined) later().scheduler.leaseChanged();
  });
  base.profiles?.onChange(() => later().scheduler.profilesChanged());
  const retries = new BackoffRetries({
    recordOf: records.get,
    planner: () => later().planner,
    revision: () => base.profiles?.current.revision ?? '',
  });
  return new Scheduler({
    ...runtime,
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
      records.update(host.identity, (record) => released(record, host));
      if (cause === 'OPERATOR') idleStreams.needed(host.node);
    },
    events: markReturns(runtime, records),
  });
}

export function createIntake(
  { records, recordedEvents, logId, runtime, runsRuntime }: Base,
  { dial, timeouts, idleStreams, nodeKeys }: Network,
  { confirmations, deliveries, owns }: Runs,
  scheduler: Scheduler,
  readmission: Readmission,
  followers: NonNullable<IntakeOptions['followers']>,
): OutputFilter {
  const reports = new Reports({
    ...runtime,
    confirmations,
    recordOf: records.get,
    updateRecord: (identity, change) => records.update(identity, change),
    bindingOf: (identity) => {
      const binding = nodeKeys.bindings.get(identity);
      return needsProof(binding, identity, nodeKeys) ? undefined : binding;
    },
    findLoggedRun: (identity, runId) => recordedEvents.findRun(identity, runId),
    isOwnRun: (identity, runId) => isOwnRunId(logId(), identity, runId),
    onUnaccepted: (node) => nodeKeys.keyRefusals.recordUnaccepted(node),
    owns,
  });
  const intake = new Intake({
    ...runsRuntime,
    scheduler,
    reports,
    records,
    idleStreams,
    isStillThere: createIncumbentCheck({ dial, ...timeouts }),
    gate: nodeKeys.gate,
    readmission,
    followers,
  });
  return new OutputFilter({
    ...runsRuntime,
    intake,
    recordOf: records.get,
    mayHaveSecrets: (record, failure) => deliveries.mayHaveSecrets(record, failure),
    owns,
  });
}

export function createPause(
  { pauseStore, runtime }: Base,
  { sightings }: Network,
  scheduler: Scheduler,
  updater: Updater,
): OperatorPause {
  return new OperatorPause({
    ...runtime,
    store: pauseStore,
    paused: () => {
      scheduler.pause();
      updater.pause();
    },
    resumed: () => {
      scheduler.resume();
      // Admit the nodes that were ignored during the pause without waiting for the next cycle.
      void sightings.discover();
    },
  });
}

/** Returns undefined outside a cluster. */
export function createWork(
  base: Base,
  { sightings, nodeKeys }: Network,
  { confirmations, breaker }: Runs,
  parts: {
    readonly scheduler: Scheduler;
    readonly intake: OutputFilter;
    readonly updater: Updater;
    readonly pause: OperatorPause;
    readonly restore: (partitions: readonly number[]) => Promise<void>;
  },
): PartitionWork | undefined {
  const { records, recordedEvents, eventLog, membership, staleness, onReadinessChange, runtime } = base;
  const { scheduler, intake, updater, pause, restore } = parts;
  if (membership === undefined) return undefined;
  const { tls, signing } = base.trust;
  const fitness = new Fitness({ ...runtime, sightings, breaker, certificate: tls?.files, signer: signing });
  return new PartitionWork({
    ...runtime,
    membership,
    scheduler,
    intake,
    confirmations,
    updater,
    staleness,
    state: {
      restore,
      flush: () => recordedEvents.committed().then(() => records.flush()),
      forget: (partitions) => {
        records.forget(partitions);
        nodeKeys.bindings.forget(partitions);
      },
    },
    eventLog: {
      hasUnwritten: () => eventLog.hasUnwritten,
      appendGap: () => eventLog.appendGap(),
    },
    canWork: () => fitness.canWork(),
    refreshPause: () => pause.refresh(),
    onLeaseChange: onReadinessChange,
  });
}
