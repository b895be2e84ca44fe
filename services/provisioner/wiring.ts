// The provisioner's composition root: builds its components from the configuration and connects them.
// app.ts adds storage, listeners and shutdown; the fault simulation calls it with overrides.

import type { Identity } from '../../shared/model/identity.ts';
import { sharedAbortController } from '../../shared/process/shutdown.ts';
import type { Readiness } from '../../shared/telemetry/monitor.ts';
import type { MemberWork } from './cluster/membership.ts';
import { type PartitionWork, soleWork } from './cluster/partition-work.ts';
import type { ProvisionerConfig } from './config.ts';
import type { PresenceProbe } from './cycle/node-client/presence.ts';
import type { OperatorPause } from './cycle/queue/pause.ts';
import type { Scheduler } from './cycle/queue/scheduler.ts';
import type { DiscoveryCas } from './cycle/sightings/discovery-cas.ts';
import type { SiteRefusals } from './cycle/sightings/site-refusals.ts';
import type { BindingCommands } from './identity/bindings/commands.ts';
import type { NodeKeys } from './identity/bindings/node-keys.ts';
import { recordedRetirements } from './identity/bindings/recorded-retirements.ts';
import type { IssuedTokens } from './identity/tokens/issued-tokens.ts';
import type { EventSink } from './model/event.ts';
import { isCheckIn } from './model/node-event.ts';
import type { RevocationKind } from './model/revocation.ts';
import type { SiteWatch } from './monitoring/diagnosis/site-watch.ts';
import { createNodeMetrics } from './monitoring/metrics/nodes.ts';
import { HealthCache } from './monitoring/selection/health-cache.ts';
import { NodeSelector } from './monitoring/selection/selector.ts';
import type { Overview } from './monitoring/status/overview.ts';
import type { OperatorDirectory } from './operator/certificates/operator-directory.ts';
import type { OperatorControl } from './operator/operator-control.ts';
import type { Revocations } from './operator/revocations.ts';
import { createBase, type Dependencies, type Later, type Overrides } from './startup/wiring/base.ts';
import { createCredentialLists } from './startup/wiring/credential-lists.ts';
import { createStatus } from './startup/wiring/monitoring.ts';
import { createBindingWork, createControl, createEphemeralNames } from './startup/wiring/operator.ts';
import { createPlanners, type Planners } from './startup/wiring/plan.ts';
import { createIntake, createPause, createScheduler, createWork } from './startup/wiring/queue.ts';
import { createRuns } from './startup/wiring/run.ts';
import { createNetwork } from './startup/wiring/transport.ts';
import {
  createCaApproval,
  createCaDistribution,
  createContentResults,
  createPendingUpdates,
  createRolloutSite,
  createSiteWatch,
  createTracking,
  createUpdater,
} from './startup/wiring/updates.ts';
import { logLines } from './state/events/log-lines.ts';
import { Announcer } from './state/records/announcer.ts';
import type { NodeRecords } from './state/records/node-records.ts';
import type { ContentResults } from './updates/changes/content-results.ts';
import type { StoredDeliveries } from './updates/deliveries/deliveries.ts';
import type { Planner } from './updates/plan/planner.ts';
import type { RolloutSite } from './updates/rollouts/context.ts';
import type { CaApproval } from './updates/site-ca/ca-approval.ts';
import type { Updater } from './updates/updater.ts';

export type { Dependencies, Overrides };

export interface Provisioner {
  readonly pause: OperatorPause;
  readonly overview: Overview;
  readonly control: OperatorControl;
  readonly updater: Updater;
  readonly deliveries: StoredDeliveries;
  readonly planner: Planner;
  readonly plannerFor: Planners['plannerFor'];
  readonly site: SiteWatch;
  readonly nodes: NodeSelector;
  readonly health: HealthCache;
  readonly caApproval: CaApproval;
  readonly rolloutSite: RolloutSite & { readonly presence: PresenceProbe };
  readonly results: ContentResults;
  readonly refusals: SiteRefusals;
  readonly discoveryCas: DiscoveryCas;
  readonly nodeKeys: NodeKeys;
  readonly bindingCommands: BindingCommands;
  readonly revocations: Readonly<Record<RevocationKind, Revocations>>;
  readonly issuedTokens: IssuedTokens;
  /** Undefined if tls.mode is insecure. */
  readonly operatorDirectory: OperatorDirectory | undefined;
  /** Publishes an event to the log and every other sink. */
  readonly events: EventSink;
  /** The caller closes them, after the API and before the stores. */
  readonly records: NodeRecords;
  /** Starts and stops the work on partitions as the membership gains and loses them. */
  readonly work: MemberWork;
  readiness(): Readiness;
  /** Takes over the nodes of the partitions: loads their bindings and records, and resumes their pending confirmations. */
  restore(partitions: readonly number[]): Promise<void>;
  /** Starts watching discovery. Restore the stored pause and the partitions first. */
  start(): void;
  /** Reports not ready, starts no more runs, and gives active runs `graceMs` to finish. */
  stopRuns(graceMs: number): Promise<void>;
  /** Stops the discovery watches, helper processes and timers. */
  close(): Promise<void>;
}

/** Builds a provisioner. It opens no connection until it is started. */
export function createProvisioner(
  config: ProvisionerConfig,
  dependencies: Dependencies,
  overrides: Overrides = {},
): Provisioner {
  const runsStopped = sharedAbortController();
  const closed = sharedAbortController();
  const signals = { runsStopped: runsStopped.signal, closed: closed.signal };
  const base = createBase(config, dependencies, overrides, signals);
  const { records, meters, metrics, eventLog, onReadinessChange, runtime } = base;
  const { events, log } = runtime;
  const later: Later = () => ({ scheduler, work, planner, nodes });
  const network = createNetwork(base, later, (event) => {
    if (!isCheckIn(event)) overview.recordNodeEvent(event.type);
    ephemeralNames.observe(event);
    (work ?? intake).handle(event);
  });
  const runs = createRuns(base, network, later);
  const scheduler: Scheduler = createScheduler(base, network, runs, later);
  const isPaused = () => pause.record !== undefined;
  const pending = createPendingUpdates(base);
  const results = createContentResults(base, later);
  const recount = (identity: Identity): void => health.invalidate(identity);
  const site: SiteWatch = createSiteWatch(
    base,
    network,
    runs,
    { pending, results },
    isPaused,
    () => assessor,
    recount,
  );
  const health = new HealthCache({ ...runtime, records, site });
  const nodes: NodeSelector = new NodeSelector({
    ...runtime,
    records,
    site,
    profiles: base.profiles,
    health,
    assessor: () => assessor,
    surveyPeers: base.surveyPeers,
    logPosition: () => base.recordedEvents.position(),
  });
  const planners: Planners = createPlanners(base, network, runs, nodes, site);
  const { planner, plannerFor } = planners;
  const { tracker, assessor } = createTracking(base, network, runs, planners, recount);
  const caApproval = createCaApproval(base);
  const updater = createUpdater(base, network, runs, { tracker, planner, caApproval, pending }, isPaused);
  const pause: OperatorPause = createPause(base, network, scheduler, updater);
  const { nodeKeys } = network;
  const { adoption, readmission, bindingCommands } = createBindingWork(
    base,
    network,
    runs,
    scheduler,
    isPaused,
  );
  const ephemeralNames = createEphemeralNames(base, network, runs, scheduler, isPaused);
  const caDistribution = createCaDistribution(base, network, isPaused);
  const intake = createIntake(base, network, runs, scheduler, readmission, [
    adoption,
    caDistribution,
    updater,
    ephemeralNames,
  ]);
  const nodeMetrics = createNodeMetrics({ ...runtime, metrics, health });
  const { overview, readiness } = createStatus(
    base,
    network,
    runs,
    scheduler,
    pause,
    nodeMetrics,
    () => runsStopped.signal.aborted,
  );
  const control = createControl(base, network, runs, scheduler, overview);
  const load = async (partitions: readonly number[]) => {
    // The records come first, because their replay must read the log before retention shortens it.
    const restored = await records.restore(partitions);
    health.clear();
    const retired = await recordedRetirements(restored, base.membership ? undefined : base.recordedEvents);
    nodeKeys.publisher.restored(await nodeKeys.bindings.restore(partitions, retired));
    for (const record of restored) {
      runs.confirmations.resume(record);
      runs.targetChecks.resume(record);
      control.recover(record);
      updater.resume(record);
      bindingCommands.markRetired(record.identity);
    }
    caDistribution.sweep();
    void results.adopt(restored);
    return restored;
  };
  const restore = (partitions: readonly number[]) => assessor.takeOver(load(partitions));
  const parts = { scheduler, intake, updater, pause, restore };
  const work: PartitionWork | undefined = createWork(base, network, runs, parts);
  const announcer = new Announcer({ ...runtime, records, owns: runs.owns, eventLog });
  // The records come first, because the other sinks and the publisher read them.
  for (const sink of [
    records,
    health,
    logLines(log),
    meters,
    nodeMetrics,
    announcer,
    overview,
    network.idleStreams,
    assessor,
    results,
  ])
    events.add(sink);

  return {
    work: work ?? soleWork,
    pause,
    overview,
    control,
    deliveries: runs.deliveries,
    planner,
    plannerFor,
    site,
    nodes,
    health,
    caApproval,
    rolloutSite: createRolloutSite(base, network, planner, results, later),
    results,
    updater,
    refusals: network.refusals,
    discoveryCas: network.discoveryCas,
    nodeKeys,
    bindingCommands,
    ...createCredentialLists(base, network),
    events,
    records,
    readiness,
    restore,
    start: () => {
      nodeKeys.start();
      if (nodeKeys.mode !== 'off') ephemeralNames.start();
      network.sightings.start();
      caDistribution.start();
      caApproval.start();
      assessor.start();
    },
    stopRuns: async (graceMs) => {
      runsStopped.abort();
      onReadinessChange();
      await Promise.all([scheduler.stop(graceMs), updater.stop(graceMs)]);
    },
    close: async () => {
      closed.abort();
      await Promise.all([network.sightings.stop(), runs.siteHelper?.close()]);
    },
  };
}
