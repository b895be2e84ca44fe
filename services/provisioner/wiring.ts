// The provisioner's composition root: builds its components from the configuration and connects them.
// app.ts adds storage, listeners and shutdown; the fault simulation calls it with overrides.

import { randomBytes } from 'node:crypto';
import { type Clock, systemClock } from '../../shared/async/clock.js';
import { type Random, systemRandom } from '../../shared/async/random.js';
import { insecureNodeCredentials } from '../../shared/grpc/client/node-credentials.js';
import { serviceCredentials } from '../../shared/grpc/client/service-credentials.js';
import type { Identity } from '../../shared/model/identity.js';
import { parseCidr } from '../../shared/net/dial-policy.js';
import { systemLookup } from '../../shared/net/lookup.js';
import type { Logger } from '../../shared/telemetry/logger.js';
import type { Metrics } from '../../shared/telemetry/metrics.js';
import type { Readiness } from '../../shared/telemetry/monitor.js';
import { productVersion } from '../../shared/telemetry/version.js';
import { Fitness } from './cluster/fitness.js';
import { FleetWork, soleWork } from './cluster/fleet-work.js';
import type { Membership, MemberWork } from './cluster/membership.js';
import type { ProvisionerConfig } from './config.js';
import { createHelper, SiteHelper, type SiteHelperOptions } from './configuration/helper/site-helper.js';
import type { ProgramRunner } from './configuration/helper/spawner/client.js';
import { ProfileHelper } from './configuration/profiles/profile-helper.js';
import type { ProfileSource } from './configuration/profiles/profile-source.js';
import { Breaker } from './fleet/breaker.js';
import { Fleet } from './fleet/fleet.js';
import { IdleStreams } from './fleet/intake/idle-streams.js';
import type { IntakeOptions } from './fleet/intake/intake.js';
import { Intake } from './fleet/intake/intake.js';
import { Reports } from './fleet/intake/reports.js';
import { watchListener } from './fleet/intake/watch-listener.js';
import { OperatorPause } from './fleet/pause.js';
import { StalenessPolicy } from './fleet/staleness.js';
import { FanOut } from './history/events/fan-out.js';
import type { EventStore } from './history/events/log/event-store.js';
import { logLines } from './history/events/log-lines.js';
import { leftFleet } from './history/records/changes.js';
import { markReturns } from './history/records/mark-returns.js';
import { NodeRecords, type RecordedEventSource } from './history/records/node-records.js';
import { Adoption } from './identity/bindings/adoption.js';
import { BindingCommands } from './identity/bindings/commands.js';
import { guarded } from './identity/bindings/guard.js';
import { NodeKeys } from './identity/bindings/node-keys.js';
import type { EventSink } from './model/event.js';
import type { Dial, FirstContact } from './model/node-agent.js';
import type { NodeEvent } from './model/node-event.js';
import { isCheckIn } from './model/node-event.js';
import { upgradedFrom } from './model/node-past.js';
import { partitionOf } from './model/partition.js';
import { isOwnRunId, newMarkedRunId } from './model/run-id.js';
import type { Tracer } from './model/trace.js';
import { registerDatabaseMetrics } from './monitoring/metrics/database.js';
import { createMeters, registerGauges } from './monitoring/metrics/metrics.js';
import { createNodeMetrics } from './monitoring/metrics/nodes.js';
import { credentialStates } from './monitoring/status/credentials.js';
import { Overview } from './monitoring/status/overview.js';
import { readinessOf } from './monitoring/status/readiness.js';
import { ByteBudget } from './operator/dry-run/byte-budget.js';
import { LastInputs } from './operator/dry-run/last-inputs.js';
import { OperatorControl } from './operator/operator-control.js';
import { Confirmations, confirmTimeoutMs } from './run/confirmations.js';
import { Fences } from './run/fences.js';
import { createConfirmationPoller, createIncumbentCheck } from './run/probe.js';
import type { RunnerDependencies } from './run/runner.js';
import { createRunner, createUpdateRunner } from './run/runner.js';
import { secondsToExpiry, type Trust } from './startup/trust.js';
import type { DatabaseHealth } from './store/database-health.js';
import type { KeyedStore } from './store/keyed-store.js';
import type { NodeRecordStore } from './store/node-record-store.js';
import type { PauseStore } from './store/pause-store.js';
import { createDialer, createFirstContact, type DialerOptions } from './transport/node-client/dialer.js';
import { DiscoveryClient } from './transport/sightings/discovery-client.js';
import { Sightings } from './transport/sightings/sightings.js';
import { SiteRefusals } from './transport/sightings/site-refusals.js';
import type { ConnectDiscovery } from './transport/sightings/watch.js';
import { Tunnels } from './transport/tunnels.js';
import { StoredDeliveries } from './updates/deliveries/deliveries.js';
import { Planner } from './updates/plan/planner.js';
import { CaDistribution } from './updates/site-ca/distribution.js';
import { Updater } from './updates/updater.js';

/** Resources that the caller opens and closes. */
export interface Dependencies {
  /** This provisioner's instance ID. */
  readonly instance: string;
  /** The environment that helpers inherit. */
  readonly env: NodeJS.ProcessEnv;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly trust: Trust;
  readonly profiles?: ProfileSource | undefined;
  readonly tracer?: Tracer | undefined;
  readonly eventLog: Pick<EventStore, 'publish' | 'status'>;
  readonly pauseStore: PauseStore;
  readonly database?: DatabaseHealth | undefined;
  readonly recordStore: NodeRecordStore;
  readonly keyedStore: KeyedStore;
  readonly recordedEvents: RecordedEventSource;
  /** Set in a cluster. Without it, this provisioner is responsible for every node. */
  readonly membership?: Membership | undefined;
  /** Returns the number of open WatchEvents streams. */
  readonly subscribers: () => number;
  /** Called when readiness may have changed. */
  readonly onReadinessChange: () => void;
}

/** Replacements for tests. Each defaults to the real implementation. */
export interface Overrides {
  readonly clock?: Clock;
  readonly random?: Random;
  /** Connects to a sighted node. */
  readonly dial?: Dial;
  /** Connects to an address whose certificate is unknown. */
  readonly firstContact?: FirstContact;
  readonly helperRunner?: ProgramRunner;
  readonly connectDiscovery?: ConnectDiscovery;
  /** Resolves the names of discovery services. By default, a replaced `connectDiscovery` gets them unresolved. */
  readonly lookupDiscovery?: typeof systemLookup;
}

export interface Provisioner {
  readonly pause: OperatorPause;
  readonly overview: Overview;
  readonly control: OperatorControl;
  readonly updater: Updater;
  readonly deliveries: StoredDeliveries;
  readonly planner: Planner;
  readonly refusals: SiteRefusals;
  readonly nodeKeys: NodeKeys;
  readonly bindingCommands: BindingCommands;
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

/** The components that most others need. */
interface Base extends Dependencies {
  readonly config: ProvisionerConfig;
  readonly overrides: Overrides;
  readonly clock: Clock;
  readonly random: Random;
  readonly meters: ReturnType<typeof createMeters>;
  readonly staleness: StalenessPolicy;
  readonly events: FanOut;
  readonly records: NodeRecords;
}

/** The components that earlier ones call back into. They exist before the first callback. */
type Later = () => { readonly fleet: Fleet; readonly work: FleetWork | undefined };

type Network = ReturnType<typeof createNetwork>;
type Runs = ReturnType<typeof createRuns>;

/** Builds a provisioner. It opens no connection until it is started. */
export function createProvisioner(
  config: ProvisionerConfig,
  dependencies: Dependencies,
  overrides: Overrides = {},
): Provisioner {
  const base = createBase(config, dependencies, overrides);
  const { events, records, meters, log, eventLog, onReadinessChange } = base;
  const later: Later = () => ({ fleet, work });
  const network = createNetwork(base, later, (event) => {
    if (!isCheckIn(event)) overview.recordNodeEvent(event.type);
    (work ?? intake).handle(event);
  });
  const runs = createRuns(base, network, later);
  const fleet: Fleet = createFleet(base, network, runs, later);
  const updater = createUpdater(base, network, runs, () => pause.record !== undefined);
  const pause: OperatorPause = createPause(base, network, fleet, updater);
  const { nodeKeys } = network;
  const { adoption, caDistribution, bindingCommands } = createBindingWork(base, network, runs, fleet, pause);
  const { intake, reports } = createIntake(base, network, runs, fleet, [adoption, caDistribution, updater]);
  let stopping = false;
  const { overview, readiness } = createStatus(base, network, runs, fleet, pause, () => stopping);
  const control = createControl(base, network, runs, fleet, overview);
  const nodeMetrics = createNodeMetrics(base);
  const restore = async (partitions: readonly number[]) => {
    // The records come first, because their replay must read the log before retention shortens it.
    const restored = await records.restore(partitions);
    nodeKeys.publisher.restored(await nodeKeys.bindings.restore(partitions));
    for (const record of restored) {
      runs.confirmations.resume(record);
      control.recover(record);
      updater.resume(record);
      bindingCommands.markRetired(record.identity);
    }
    caDistribution.sweep();
  };
  const work: FleetWork | undefined = createWork(base, network, runs, {
    fleet,
    intake,
    updater,
    pause,
    restore,
  });
  // The records come first, because the other sinks and the publisher read them.
  for (const sink of [records, logLines(log), meters, nodeMetrics, eventLog, overview, network.idleStreams])
    events.add(sink);

  return {
    work: work ?? soleWork,
    pause,
    overview,
    control,
    deliveries: runs.deliveries,
    planner: new Planner({ ...base, ...runs }),
    updater,
    refusals: network.refusals,
    nodeKeys,
    bindingCommands,
    events,
    records,
    readiness,
    restore,
    start: () => {
      nodeKeys.start();
      network.sightings.start();
      caDistribution.start();
    },
    stopRuns: async (graceMs) => {
      stopping = true;
      onReadinessChange();
      intake.stop();
      await Promise.all([fleet.stop(graceMs), updater.stop(graceMs)]);
    },
    close: async () => {
      for (const each of [
        reports,
        adoption,
        caDistribution,
        nodeKeys,
        runs.confirmations,
        network.refusals,
        pause,
        network.tunnels,
        nodeMetrics,
      ])
        each.close();
      await Promise.all([network.sightings.stop(), runs.siteHelper?.close()]);
    },
  };
}

function createBase(config: ProvisionerConfig, dependencies: Dependencies, overrides: Overrides): Base {
  const { log, metrics } = dependencies;
  const { clock = systemClock, random = systemRandom } = overrides;
  const meters = createMeters(metrics);
  const staleness = new StalenessPolicy(clock, config.interval);
  const events = new FanOut((err, event) =>
    log.error(
      { event: 'event_sink_failed', err, event_type: event.type },
      'an event sink failed to handle an event',
    ),
  );

  const records = new NodeRecords({
    store: dependencies.recordStore,
    events: dependencies.recordedEvents,
    maxCount: config.records.max_count,
    isShared: config.member !== undefined,
    clock,
    log,
  });
  return { ...dependencies, config, overrides, clock, random, meters, staleness, events, records };
}

/** The connections to discovery and to nodes. */
function createNetwork(base: Base, later: Later, onEvent: (event: NodeEvent) => void) {
  const { config, overrides, instance, trust, staleness, meters, metrics, clock, random, log } = base;
  const credentials = discoveryCredentials(trust, clock);
  const watches = () => sightings.statuses;
  const refusals = new SiteRefusals({
    clock,
    metrics,
    credentials: discoveryCredentials(trust, clock),
    watches,
  });
  const nodeKeys = new NodeKeys({
    ...base,
    mode: config.node_keys,
    tpms: trust.tpms,
    store: base.keyedStore,
    maxCount: config.records.max_count,
    membership: base.membership,
    eventLog: base.recordedEvents,
    trust: { enrolment: trust.enrolment, tokens: trust.tokens, clock },
    recordOf: base.records.get,
    refusals,
  });
  const sightings: Sightings = new Sightings({
    bindings: nodeKeys.publisher,
    discoveries: config.discovery,
    components: config.lifecycle_component,
    connect:
      overrides.connectDiscovery ?? ((address, name) => new DiscoveryClient(address, credentials, name)),
    lookup: overrides.lookupDiscovery ?? (overrides.connectDiscovery ? undefined : systemLookup),
    listener: watchListener({ ...base, onEvent }),
    clock,
    random,
    log,
  });
  const tunnels = new Tunnels({
    instances: watches,
    credentials: discoveryCredentials(trust, clock),
    // Shorter than the timeout, so that the error names the cause.
    reconnectWaitMs: config.identify_timeout * 0.75,
    clock,
  });
  const idleStreams = new IdleStreams({
    tunnels,
    hostOf: (identity) => later().fleet.hostReader.get(identity),
    intervalMs: () => staleness.intervalMs,
    clock,
  });
  const dialing: DialerOptions = {
    openTunnel: (node, signal) => tunnels.open(node, signal),
    site: config.site,
    provisioner: instance,
    maxInventoryBytes: config.max_inventory,
    networks: config.node_networks.map(parseCidr),
    tlsMode: config.tls.mode,
    clientCertificate: trust.tls?.files,
    handshakeMs: Math.max(config.identify_timeout, config.rpc_timeout),
    clock,
    observer: meters,
    onAddressRefused: (identity, ip, message) => refusals.addressRefused(identity, ip, message),
  };
  const guard = { ...nodeKeys, clock };
  const connect = overrides.dial ?? createDialer(dialing);
  const contact = overrides.firstContact ?? createFirstContact(dialing);
  const dial: Dial = (node) => guarded(connect(node), guard);
  const firstContact: FirstContact = (address) => {
    const { agent, certificateSha256 } = contact(address);
    return { agent: guarded(agent, guard), certificateSha256 };
  };
  const timeouts = { identifyTimeoutMs: config.identify_timeout, rpcTimeoutMs: config.rpc_timeout };
  return { sightings, refusals, nodeKeys, tunnels, idleStreams, dialing, dial, firstContact, timeouts };
}

/** The helper, the runner and the confirmations. */
function createRuns(base: Base, { dial, timeouts, nodeKeys }: Network, later: Later) {
  const { config, overrides, env, staleness, events, meters, membership, clock, random, log } = base;
  const { tokens, enrolment } = base.trust;
  const fences = new Fences(clock);
  const owns = (identity: Identity) => later().work?.isCurrent(identity) ?? true;
  const resultTimeoutMs = () =>
    config.confirm_timeout ?? confirmTimeoutMs(staleness.intervalMs, config.restart_splay);
  const confirmations = new Confirmations({
    clock,
    events,
    pollConfirmation: createConfirmationPoller({ ...timeouts, dial, tokens, clock, random }),
    timeoutMs: resultTimeoutMs,
    owns,
  });
  const helperOptions: SiteHelperOptions | undefined = config.helper && {
    command: config.helper,
    mode: config.helper_mode,
    timeoutMs: config.helper_timeout,
    concurrency: config.helper_concurrency,
    filesEnabled: config.features.files,
    env,
    clock,
    log,
    observe: (observation) => meters.helperRan(observation),
  };
  const siteHelper =
    helperOptions &&
    (overrides.helperRunner
      ? new SiteHelper(helperOptions, {}, overrides.helperRunner)
      : createHelper(helperOptions));
  const labelsOf = (identity: Identity) => base.records.get(identity)?.labels ?? {};
  const helper = new ProfileHelper({ profiles: base.profiles, helper: siteHelper, labelsOf, clock });
  const inputs = new LastInputs();
  const breaker = new Breaker({ limit: config.helper_breaker, clock, random, sink: events });
  const deliveries = new StoredDeliveries(base);
  const runner: RunnerDependencies = {
    settings: {
      ...timeouts,
      runTimeoutMs: config.run_timeout,
      restartSplayMs: config.restart_splay,
      upgrades: {
        repository: config.upgrades_repository,
        optional: config.upgrades_optional,
        timeoutMs: config.upgrade_timeout,
      },
      features: config.features,
    },
    helper: inputs.recording(helper),
    breaker,
    dial,
    fences,
    confirmations,
    deliveries,
    profilesRevision: () => base.profiles?.current.revision,
    bindings: nodeKeys.enroller,
    enrolment,
    tokens,
    tracer: base.tracer,
    newRunId: (identity) => newMarkedRunId(base.recordedEvents.position().logId, identity),
    hasLease: () => membership?.hasLease ?? true,
    newNonce: () => randomBytes(32),
    intervalMs: () => staleness.intervalMs,
    events,
    clock,
    random,
    log,
  };
  const startRun = createRunner(runner);
  return {
    fences,
    owns,
    confirmations,
    resultTimeoutMs,
    helper,
    siteHelper,
    inputs,
    breaker,
    deliveries,
    runner,
    startRun,
  };
}

function createUpdater(base: Base, { nodeKeys }: Network, runs: Runs, isPaused: () => boolean): Updater {
  return new Updater({
    ...base,
    ...runs,
    startRun: createUpdateRunner(runs.runner),
    bindingOf: (identity) => nodeKeys.bindings.get(identity),
    confirmTimeoutMs: runs.resultTimeoutMs,
    concurrency: Math.ceil(base.config.workers / 2),
    isPaused,
  });
}

function createFleet(base: Base, { idleStreams }: Network, { breaker, startRun }: Runs, later: Later): Fleet {
  const { config, staleness, records, events, membership, database, clock, random, log } = base;
  database?.onOutageChange(() => {
    if (database.outage === undefined) later().fleet.leaseChanged();
  });
  base.profiles?.onChange(() => later().fleet.profilesChanged());
  return new Fleet({
    workers: config.workers,
    queueLimit: config.queue_limit,
    holdMs: config.hold,
    backoffMaxMs: config.backoff_max,
    staleness,
    breaker,
    startRun,
    recordOf: records.get,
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

/** Adoption, the delivery of CA statements, and the operator's commands for names. */
function createBindingWork(base: Base, network: Network, runs: Runs, fleet: Fleet, pause: OperatorPause) {
  const { nodeKeys, dial, timeouts, refusals } = network;
  const options = {
    ...base,
    ...nodeKeys,
    ...timeouts,
    dial,
    recordOf: base.records.get,
    tokens: base.trust.tokens,
    fences: runs.fences,
    isPaused: () => pause.record !== undefined,
  };
  const adoption = new Adoption(options);
  return {
    adoption,
    caDistribution: new CaDistribution(options),
    bindingCommands: new BindingCommands({ ...base, ...nodeKeys, ...runs, adoption, fleet, refusals }),
  };
}

function createIntake(
  base: Base,
  network: Network,
  runs: Runs,
  fleet: Fleet,
  followers: IntakeOptions['followers'] = [],
) {
  const { dial, timeouts, idleStreams, nodeKeys } = network;
  const { records, recordedEvents } = base;
  const reports = new Reports({
    ...base,
    ...runs,
    recordOf: records.get,
    findLoggedRun: (identity, runId) => recordedEvents.findRun(identity, runId),
    isOwnRun: (identity, runId) => isOwnRunId(recordedEvents.position().logId, identity, runId),
  });
  const isStillThere = createIncumbentCheck({ dial, ...timeouts });
  return {
    reports,
    intake: new Intake({
      ...base,
      fleet,
      reports,
      idleStreams,
      isStillThere,
      gate: nodeKeys.gate,
      followers,
    }),
  };
}

function createPause(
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

function createControl(
  base: Base,
  network: Network,
  runs: Runs,
  fleet: Fleet,
  overview: Overview,
): OperatorControl {
  const { config, records, events, clock, random } = base;
  const { tokens, enrolment } = base.trust;
  const { dial, firstContact, dialing, timeouts, nodeKeys } = network;
  const { fences, helper, inputs } = runs;
  return new OperatorControl({
    ...timeouts,
    operatorRequests: fleet.requests,
    hostReader: fleet.hostReader,
    records,
    events,
    getHost: (identity) => overview.hosts.of(identity)?.host,
    dial,
    firstContact,
    bindingOf: (identity) => nodeKeys.bindings.get(identity),
    networks: dialing.networks,
    lookup: systemLookup,
    tokens,
    fences,
    clock,
    random,
    dryRuns: {
      helper,
      budget: new ByteBudget(),
      inputs,
      storedInput: (identity) => runs.deliveries.lastInput(identity),
      hasRefusedRestart: (identity) =>
        overview.hosts.of(identity)?.runs.some(({ reason }) => reason === 'PROVISIONING_ENABLED') === true,
      upgradedFrom: (identity) => upgradedFrom(records.get(identity), clock.now()),
      features: config.features,
      upgradesRepository: config.upgrades_repository,
      upgradesOptional: config.upgrades_optional,
      serverJwtValidityMs: enrolment.serverJwtValidityMs,
      signing: enrolment.signing,
      certificateGuard: enrolment.certificateGuard,
      issuer: enrolment.issuer,
      clock,
    },
  });
}

/** The status, readiness and gauges. */
function createStatus(
  base: Base,
  { sightings }: Network,
  { confirmations, siteHelper, breaker }: Runs,
  fleet: Fleet,
  pause: OperatorPause,
  isStopping: () => boolean,
) {
  const { config, instance, trust, records, staleness, eventLog, database, membership, metrics, clock } =
    base;
  const { subscribers, onReadinessChange } = base;
  const { tls, signing } = trust;
  const readiness = () =>
    readinessOf({
      stopping: isStopping(),
      certificate: tls?.files,
      signer: signing,
      staleFiles: trust.staleFiles(),
      sightings,
      eventLog,
      database,
      membership,
      breaker,
      profiles: base.profiles,
    });
  const logStatus = () => ({ ...eventLog.status, subscribers: subscribers() });
  const hasSigningToken = config.jwt_signing_token !== undefined;
  const overview = new Overview({
    about: { site: config.site, provisioner: instance, version: productVersion(), startedAt: clock.now() },
    bounds: {
      workers: config.workers,
      queueLimit: config.queue_limit,
      breakerLimit: config.helper_breaker,
      helperSlots: config.helper_concurrency,
      helperTimeoutMs: config.helper_timeout,
    },
    fleet,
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
    credentials: () =>
      credentialStates({
        certificate: tls?.files,
        signer: signing,
        hasSigningToken,
        staleFiles: trust.staleFiles(),
      }).concat(trust.authorities?.() ?? []),
    clock,
  });
  registerGauges(metrics, {
    fleet: () => fleet.status,
    paused: () => pause.record !== undefined,
    discoveriesConnected: () => sightings.connected,
    eventLog: logStatus,
    credentialExpiry: () => secondsToExpiry(trust, clock.now()),
  });
  tls?.files.onExpiryChange(onReadinessChange);
  registerDatabaseMetrics(metrics, database);
  database?.onOutageChange(onReadinessChange);
  return { overview, readiness };
}

/** Returns undefined outside a cluster. */
function createWork(
  base: Base,
  { sightings, nodeKeys }: Network,
  { confirmations, breaker }: Runs,
  parts: Pick<Provisioner, 'pause' | 'restore' | 'updater'> & {
    readonly fleet: Fleet;
    readonly intake: Intake;
  },
): FleetWork | undefined {
  const { membership, records, recordedEvents, staleness, onReadinessChange, clock } = base;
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
      flush: () => recordedEvents.committed().then(() => records.flush()),
      forget: (partitions) => {
        records.forget(partitions);
        nodeKeys.bindings.forget(partitions);
      },
    },
    canWork: () => fitness.canWork(),
    refreshPause: () => pause.refresh(),
    onLeaseChange: onReadinessChange,
    clock,
  });
}

function discoveryCredentials({ tls }: Trust, clock: Clock) {
  return tls === undefined
    ? insecureNodeCredentials(clock)
    : serviceCredentials(tls.files, 'discovery', clock);
}
