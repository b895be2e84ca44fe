// Builds the updater, the tracking of installations and rollouts, and the delivery of CA statements.

import { messageOf } from '../../../../shared/errors.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { PresenceProbe } from '../../cycle/node-client/presence.ts';
import type { RenewalSite } from '../../model/renewal-cause.ts';
import { SiteWatch } from '../../monitoring/diagnosis/site-watch.ts';
import { SelectionError } from '../../monitoring/selection/selector.ts';
import { Acknowledger } from '../../updates/acknowledger.ts';
import { ContentResults } from '../../updates/changes/content-results.ts';
import { Assessor } from '../../updates/installations/assessor.ts';
import { Inspector } from '../../updates/installations/inspector.ts';
import { InstallationTracker } from '../../updates/installations/tracker.ts';
import { recheckHelper } from '../../updates/plan/helper-change.ts';
import type { Planner } from '../../updates/plan/planner.ts';
import type { RolloutSite } from '../../updates/rollouts/context.ts';
import { LateFailures } from '../../updates/rollouts/late-failures.ts';
import { PendingUpdates } from '../../updates/rollouts/pending-updates.ts';
import { CaApproval } from '../../updates/site-ca/ca-approval.ts';
import { readApprovalFiles } from '../../updates/site-ca/ca-approval-files.ts';
import { CaDistribution } from '../../updates/site-ca/distribution.ts';
import { createUpdateRunner } from '../../updates/steps/sequences.ts';
import { Updater } from '../../updates/updater.ts';
import type { Base, Later } from './base.ts';
import type { Planners } from './plan.ts';
import type { Runs } from './run.ts';
import type { Network } from './transport.ts';

export function createUpdater(
  base: Base,
  { nodeKeys, sightings }: Network,
  runs: Runs,
  {
    tracker,
    planner,
    caApproval,
    pending,
  }: {
    readonly tracker: InstallationTracker;
    readonly planner: Planner;
    readonly caApproval: CaApproval;
    readonly pending: PendingUpdates;
  },
  isPaused: () => boolean,
): Updater {
  const { rollouts, runtime, runsRuntime } = base;
  const renewalSite = (): RenewalSite => ({
    approvedCas: caApproval.current,
    isEnrolmentClosed: nodeKeys.enrolmentSwitch.isClosed,
    hasRestoredRevision: base.profiles?.status.publication?.isRestored,
    endsWithCa: (credential) => runs.runner.enrolment.issuer?.endsWithCa(credential) ?? false,
  });
  const startRun = createUpdateRunner({
    ...runs.runner,
    deliveries: runs.deliveries,
    mayBegin: (id, identity) => rollouts.mayBegin(id, identity, base.logId()),
    namesNodes: async (id) => (await rollouts.get(id))?.isNamed === true,
    recheckHelper: (record, fingerprint) =>
      recheckHelper(planner.evaluator, runtime.clock, record, fingerprint),
    isEnrolmentOpen: () => nodeKeys.enrolmentSwitch.allows(),
    profilesRevision: () => base.profiles?.current.revision,
    renewalSite,
  });
  const acknowledger = new Acknowledger({
    ...runsRuntime,
    records: base.records,
    eventLog: base.recordedEvents,
    sightings,
    loadAbsent: async () => (await pending.load()).missedUpdates,
    renewalSite,
    owns: runs.owns,
  });
  return new Updater({
    ...runtime,
    acknowledger,
    records: base.records,
    tracker,
    renewalSite,
    sightings,
    reconnectTimeoutMs: base.config.reconnect_timeout,
    lateFailures: new LateFailures(rollouts, runtime.log),
    owns: runs.owns,
    startRun,
    profilesLoadedAt: () => base.profiles?.status.loadedAt ?? 0,
    receivesReports: () => sightings.connected > 0,
    bindingOf: (identity) => nodeKeys.bindings.get(identity),
    confirmTimeoutMs: runs.resultTimeoutMs,
    concurrency: Math.ceil(base.config.workers / 2),
    isPaused,
  });
}

/** Returns the access to the nodes' records that rollouts and content results share. */
function recordAccess(
  { profiles, records }: Base,
  later: Later,
): Pick<RolloutSite, 'records' | 'ownRecord' | 'isGone' | 'revision'> {
  return {
    records: (identities) => later().nodes.list({ identities }, '', identities.length),
    ownRecord: (identity) => records.get(identity as Identity),
    isGone: (identity) => {
      const record = records.get(identity as Identity);
      return record === undefined ? records.holds(identity as Identity) : record.retiredAt !== undefined;
    },
    revision: () => profiles?.current.revision ?? '',
  };
}

async function storedRecords(
  { records }: Base,
  later: Later,
  identities: readonly string[],
): ReturnType<RolloutSite['storedRecords']> {
  try {
    await later().nodes.beginSnapshot();
  } catch (error) {
    return { reason: error instanceof SelectionError ? 'NO_OWNER' : 'NOT_READY', message: messageOf(error) };
  }
  return await records.list({ identities }, '', identities.length);
}

export function createContentResults(base: Base, later: Later): ContentResults {
  const { rollouts } = base;
  return new ContentResults({
    ...recordAccess(base, later),
    store: base.keyedStore,
    rollouts,
    planner: () => later().planner,
  });
}

export function createRolloutSite(
  base: Base,
  { dial, tunnels, timeouts, nodeKeys }: Network,
  planner: Planner,
  results: ContentResults,
  later: Later,
): RolloutSite & { readonly presence: PresenceProbe } {
  const { config, records, rollouts, runtime } = base;
  return {
    ...recordAccess(base, later),
    storedRecords: (identities) => storedRecords(base, later, identities),
    store: rollouts,
    noteMissed: (identity, missedUpdate) => records.update(identity as Identity, () => ({ missedUpdate })),
    publishedBy: (revision) => {
      const latest = base.profiles?.status.publication?.latest;
      return latest?.revision === withoutSecrets(revision) ? latest.change : undefined;
    },
    failedProfiles: () => results.failedProfiles(),
    noteFailure: (identity, runId) => results.noteUpdate(identity, runId),
    presence: new PresenceProbe({ ...runtime, ...timeouts, dial, tunnels }),
    evaluator: planner.evaluator,
    storeId: base.logId,
    isStoreRestored: () => nodeKeys.isStoreRestored(),
    catchUpMs: config.update_catch_up,
    events: runtime.events,
    clock: runtime.clock,
  };
}

export function createTracking(
  { overrides, profiles, records, logId, runsRuntime }: Base,
  { dial, timeouts }: Network,
  { deliveries, owns }: Runs,
  { planner, basis }: Planners,
  onChange: (identity: Identity) => void,
): { readonly tracker: InstallationTracker; readonly assessor: Assessor } {
  const inspector = new Inspector({ ...runsRuntime, ...timeouts, dial, deliveries });
  const assessor = new Assessor({
    ...runsRuntime,
    records,
    evaluator: planner.evaluator,
    basis,
    profiles,
    onChange,
    pollIntervalMs: overrides.assessmentPollMs,
  });
  const tracker = new InstallationTracker({
    ...runsRuntime,
    records,
    deliveries,
    inspector,
    assessor,
    logId,
    owns,
  });
  return { tracker, assessor };
}

export function createPendingUpdates(base: Base): PendingUpdates {
  const { config, rollouts, runtime } = base;
  return new PendingUpdates({
    ...runtime,
    store: rollouts,
    storeId: base.logId,
    catchUpMs: config.update_catch_up,
  });
}

export function createSiteWatch(
  base: Base,
  { refusals, nodeKeys }: Network,
  { breaker }: Runs,
  { pending, results }: { readonly pending: PendingUpdates; readonly results: ContentResults },
  isPaused: () => boolean,
  assessor: () => Assessor,
  onChange: (identity: Identity) => void,
): SiteWatch {
  const { config, profiles, runtime } = base;
  return new SiteWatch({
    ...runtime,
    listRefusals: (query) => refusals.list(query),
    ownRefusals: () => refusals.own.list({ identity: '', limit: Number.POSITIVE_INFINITY }).refusals,
    assessor,
    onChange,
    loadRollouts: async () => ({ ...(await pending.load()), failedProfiles: await results.failedProfiles() }),
    isEnrolmentClosed: () => nodeKeys.enrolmentSwitch.isClosed,
    hasRestoredRevision: () => profiles?.status.publication?.isRestored,
    enrolmentClosure: () => nodeKeys.enrolmentSwitch.closure,
    traits: {
      hasProfiles: profiles !== undefined,
      hasHelper: config.helper !== undefined,
      hasUpgrades: config.features.upgrades,
      isCluster: base.membership !== undefined,
      isPublishing: config.publish,
    },
    isHelperFailing: () => breaker.status.open !== undefined,
    lacksRevision: () => profiles?.current.whyNone !== undefined,
    areProfilesInvalid: () => Boolean(profiles?.status.problem),
    isPaused,
    logId: base.logId,
  });
}

export function createCaApproval({
  config,
  overrides,
  trust,
  runsRuntime,
  keyedStore: store,
}: Base): CaApproval {
  const { issuer } = trust.enrolment;
  const readCopies = () => readApprovalFiles(config.certificates);
  return new CaApproval({
    ...runsRuntime,
    store,
    issuer,
    readCopies,
    pollIntervalMs: overrides.assessmentPollMs,
  });
}

export function createCaDistribution(base: Base, network: Network, isPaused: () => boolean): CaDistribution {
  const { trust, runtime } = base;
  const { dial, timeouts } = network;
  const { bindings } = network.nodeKeys;
  const recordOf = base.records.get;
  return new CaDistribution({ ...runtime, ...timeouts, trust, bindings, recordOf, dial, isPaused });
}
