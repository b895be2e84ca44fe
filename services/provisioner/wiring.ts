// The provisioner's composition root: builds its components from the configuration and connects them.
// app.ts adds storage, listeners and shutdown; the fault simulation calls it with overrides.

import { randomBytes } from 'node:crypto';
import { type Clock, systemClock } from '../../shared/async/clock.js';
import { type Random, systemRandom } from '../../shared/async/random.js';
import { insecureNodeCredentials } from '../../shared/grpc/client/node-credentials.js';
import { serviceCredentials } from '../../shared/grpc/client/service-credentials.js';
import { parseCidr } from '../../shared/net/dial-policy.js';
import { systemLookup } from '../../shared/net/lookup.js';
import type { Logger } from '../../shared/telemetry/logger.js';
import type { Metrics } from '../../shared/telemetry/metrics.js';
import type { Readiness } from '../../shared/telemetry/monitor.js';
import { productVersion } from '../../shared/telemetry/version.js';
import { IdleStreams } from './call-home/idle-streams.js';
import { Tunnels } from './call-home/tunnels.js';
import { FleetWork, soleWork } from './cluster/fleet-work.js';
import type { Membership, MemberWork } from './cluster/membership.js';
import type { ProvisionerConfig } from './config.js';
import { FanOut } from './events/fan-out.js';
import type { EventStore } from './events/log/event-store.js';
import { PastRuns } from './events/log/past-runs.js';
import { logLines } from './events/log-lines.js';
import { Breaker } from './fleet/breaker.js';
import { Fleet } from './fleet/fleet.js';
import { OperatorPause } from './fleet/pause.js';
import { StalenessPolicy } from './fleet/staleness.js';
import { createHelper, SiteHelper, type SiteHelperOptions } from './helper/site-helper.js';
import type { ProgramRunner } from './helper/spawner/client.js';
import { registerDatabaseMetrics } from './metrics/database.js';
import { createMeters, registerGauges } from './metrics/metrics.js';
import type { Dial } from './model/node-agent.js';
import type { ProvisionedEvent } from './model/node-event.js';
import { isSettled } from './model/node-record.js';
import { partitionOf } from './model/partition.js';
import type { Tracer } from './model/trace.js';
import { createDialer, createFirstContact, type DialerOptions } from './node-client/dialer.js';
import { ByteBudget } from './operator/dry-run/byte-budget.js';
import { LastInputs } from './operator/dry-run/last-inputs.js';
import { OperatorControl } from './operator/operator-control.js';
import { NodeRecords, type RecordedEventSource } from './records/node-records.js';
import { RecordFeed } from './records/record-feed.js';
import { restorePartitions } from './records/restore.js';
import { markUnexpectedReturns } from './records/unexpected-returns.js';
import { Confirmations, confirmTimeoutMs } from './run/confirmations.js';
import { Fences } from './run/fences.js';
import { orderedDelivery } from './run/ordered-delivery.js';
import { createConfirmationPoller, createIncumbentCheck } from './run/probe.js';
import { createRunner } from './run/runner.js';
import { DiscoveryClient } from './sightings/discovery-client.js';
import { Sightings } from './sightings/sightings.js';
import { SiteRefusals } from './sightings/site-refusals.js';
import type { ConnectDiscovery } from './sightings/watch.js';
import { watchLog } from './sightings/watch-log.js';
import { secondsToExpiry, type Trust } from './startup/trust.js';
import { credentialStates } from './status/credentials.js';
import { Overview } from './status/overview.js';
import { readinessOf } from './status/readiness.js';
import type { DatabaseHealth } from './store/database-health.js';
import type { NodeRecordStore } from './store/node-record-store.js';
import type { PauseStore } from './store/pause-store.js';

/** Resources that the caller opens and closes. */
export interface Dependencies {
  /** This provisioner's instance ID. */
  readonly instance: string;
  /** The environment that helpers inherit. */
  readonly env: NodeJS.ProcessEnv;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly trust: Trust;
  readonly tracer?: Tracer | undefined;
  readonly eventLog: Pick<EventStore, 'publish' | 'status' | 'newest'>;
  readonly pauseStore: PauseStore;
  readonly database?: DatabaseHealth | undefined;
  readonly recordStore: NodeRecordStore;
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
  readonly helperRunner?: ProgramRunner;
  readonly connectDiscovery?: ConnectDiscovery;
  /** Resolves the names of discovery services. By default, a replaced `connectDiscovery` gets them unresolved. */
  readonly lookupDiscovery?: typeof systemLookup;
}

export interface Provisioner {
  readonly pause: OperatorPause;
  readonly overview: Overview;
  readonly control: OperatorControl;
  readonly refusals: SiteRefusals;
  /** The caller closes them, after the API and before the stores. */
  readonly records: NodeRecords;
  /** Starts and stops the work on partitions as the membership gains and loses them. */
  readonly work: MemberWork;
  readiness(): Readiness;
  /** Takes over the nodes of the partitions: loads their records, backoff, holds and pending confirmations. */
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
  const { instance, env, log, metrics, trust, eventLog, subscribers, onReadinessChange } = dependencies;
  const { membership, database } = dependencies;
  const { clock = systemClock, random = systemRandom } = overrides;
  const { tls, tokens, enrolment, signing } = trust;
  const timeouts = { identifyTimeoutMs: config.identify_timeout, rpcTimeoutMs: config.rpc_timeout };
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

  // Node connections and confirmations.
  const tunnels = new Tunnels({
    instances: () => sightings.statuses,
    credentials: discoveryCredentials(trust, clock),
    // Shorter than the timeout, so that the error names the cause.
    reconnectWaitMs: config.identify_timeout * 0.75,
    clock,
  });
  const idleStreams = new IdleStreams({
    tunnels,
    hostOf: (identity) => fleet.hostReader.get(identity),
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
    clientCertificate: tls?.files,
    handshakeMs: Math.max(config.identify_timeout, config.rpc_timeout),
    clock,
    observer: meters,
    onAddressRefused: (identity, ip, message) => refusals.addressRefused(identity, ip, message),
  };
  const dial = overrides.dial ?? createDialer(dialing);
  const fences = new Fences(clock);
  const confirmations = new Confirmations({
    clock,
    events,
    pollConfirmation: createConfirmationPoller({ ...timeouts, dial, tokens, clock, random }),
    timeoutMs: () => config.confirm_timeout ?? confirmTimeoutMs(staleness.intervalMs, config.restart_splay),
    owns: (identity) => work?.isCurrent(identity) ?? true,
    pastRuns: new PastRuns(eventLog),
    isRecordedAsSettled: (identity, runId) => isSettled(records.get(identity), runId),
  });
  const confirm = ({ node, runId, configurationDigest }: ProvisionedEvent, acceptUnknownRun: boolean) => {
    if (runId === undefined) return;
    confirmations.handleReport({ identity: node.identity, runId, configurationDigest }, acceptUnknownRun);
  };

  // The helper.
  const helperOptions: SiteHelperOptions = {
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
  const helper = overrides.helperRunner
    ? new SiteHelper(helperOptions, {}, overrides.helperRunner)
    : createHelper(helperOptions);
  const inputs = new LastInputs();
  const breaker = new Breaker({ limit: config.helper_breaker, clock, random, sink: events });

  // Runs, and the fleet that schedules them.
  const startRun = createRunner({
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
    enrolment,
    tokens,
    tracer: dependencies.tracer,
    hasLease: () => membership?.hasLease ?? true,
    newNonce: () => randomBytes(32),
    intervalMs: () => staleness.intervalMs,
    events,
    clock,
    random,
    log,
  });
  const fleet: Fleet = new Fleet({
    workers: config.workers,
    queueLimit: config.queue_limit,
    holdMs: config.hold,
    backoffMaxMs: config.backoff_max,
    staleness,
    breaker,
    startRun: (task) => startRun({ ...task, previous: records.get(task.node.identity)?.confirmed }),
    isStillThere: createIncumbentCheck({ dial, identifyTimeoutMs: config.identify_timeout }),
    // A lease outlasts the start of an outage, and does not show that events can be written.
    hasLease: () => (work?.mayStartRuns ?? true) && database?.outage === undefined,
    isAssigned: (identity) => membership?.isAssigned(partitionOf(identity)) ?? true,
    onProvisioned: (event) => {
      confirm(event, true);
      // After a liveness check, the fleet accepts an event that the feed has already rejected.
      recordFeed.handleNodeEvent(event);
    },
    rolledBack: (identity, runId) => confirmations.rolledBack(identity, runId),
    onRelease: (host, cause) => {
      recordFeed.handleRelease(host);
      if (cause === 'OPERATOR') idleStreams.needed(host.node);
    },
    sink: markUnexpectedReturns(events, records, log, clock),
    clock,
    random,
  });
  const recordFeed = new RecordFeed(records, fleet.hostReader, clock);

  const handleNodeEvent = orderedDelivery(
    (event) =>
      'activationFailure' in event && event.activationFailure !== undefined
        ? confirmations.lookUpRollback(event.node.identity, event.activationFailure.runId)
        : undefined,
    (event) => {
      fleet.handle(event);
      idleStreams.sighted(event);
      // The fleet withholds `onProvisioned` while another machine may own the identity. A matching run ID and
      // digest prove the run even then, so confirm known runs here too. A run is confirmed only once.
      if (event.type === 'PROVISIONED') confirm(event, false);
      recordFeed.handleNodeEvent(event);
    },
    (err) => log.error({ event: 'node_event_failed', err }, 'cannot handle an event from discovery'),
  );

  // Discovery watches.
  const discoveryLog = watchLog(log, clock);
  const sightings: Sightings = new Sightings({
    discoveries: config.discovery,
    components: config.lifecycle_component,
    connect: overrides.connectDiscovery ?? discoveryConnector(trust, clock),
    lookup: overrides.lookupDiscovery ?? (overrides.connectDiscovery ? undefined : systemLookup),
    listener: {
      event: (event) => {
        meters.sighted(event.type);
        overview.recordNodeEvent(event.type);
        if (work === undefined) handleNodeEvent(event);
        else work.handle(event);
      },
      skipped: (discovery, why) => {
        meters.sighted('INVALID');
        discoveryLog.skipped(discovery, why);
      },
      synced: (discovery, intervalMs, address) => {
        staleness.synced(address ?? discovery, intervalMs);
        discoveryLog.synced(discovery, intervalMs, address);
        onReadinessChange();
      },
      lost: (discovery, why, wasSynced, address) => {
        staleness.lost(address ?? discovery);
        discoveryLog.lost(discovery, why, wasSynced, address);
        onReadinessChange();
      },
      removed: (discovery, address) => {
        staleness.removed(address);
        discoveryLog.removed(discovery, address);
        onReadinessChange();
      },
    },
    clock,
    random,
    log,
  });
  const refusals = new SiteRefusals({
    clock,
    metrics,
    credentials: discoveryCredentials(trust, clock),
    watches: () => sightings.statuses,
  });

  // Operator commands.
  const pause = new OperatorPause({
    store: dependencies.pauseStore,
    paused: () => fleet.pause(),
    resumed: () => {
      fleet.resume();
      // Admit the nodes that were ignored during the pause without waiting for the next cycle.
      void sightings.discover();
    },
    sink: events,
    clock,
  });
  const control = new OperatorControl({
    ...timeouts,
    operatorRequests: fleet.requests,
    hostReader: fleet.hostReader,
    records,
    getHost: (identity) => overview.hosts.of(identity)?.host,
    dial,
    firstContact: createFirstContact(dialing),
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
      hasRefusedRestart: (identity) =>
        overview.hosts.of(identity)?.runs.some(({ reason }) => reason === 'PROVISIONING_ENABLED') === true,
      upgradedFrom: (identity) => fleet.hostReader.upgradedFrom(identity),
      features: config.features,
      upgradesRepository: config.upgrades_repository,
      upgradesOptional: config.upgrades_optional,
      serverJwtValidityMs: enrolment.serverJwtValidityMs,
      signing: enrolment.signing,
      certificateGuard: enrolment.certificateGuard,
      clock,
    },
  });

  // Status and metrics.
  let stopping = false;
  const readiness = () =>
    readinessOf({
      stopping,
      certificate: tls?.files,
      signer: signing,
      staleFiles: trust.staleFiles(),
      sightings,
      eventLog,
      database,
      membership,
      breaker,
    });
  const logStatus = () => ({ ...eventLog.status, subscribers: subscribers() });
  const hasSigningToken = config.jwt_signing_token !== undefined;
  const overview: Overview = new Overview({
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
    helper,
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
      }),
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
  database?.onOutageChange(() => {
    onReadinessChange();
    if (database.outage === undefined) fleet.leaseChanged();
  });

  for (const sink of [records, recordFeed, logLines(log), meters, eventLog, overview, idleStreams])
    events.add(sink);
  events.add({
    publish: (event) => {
      if (event.type === 'NODE_CONFIRMED') fleet.confirmed(event.identity);
    },
  });

  // Takeover of partitions.
  const restore = (partitions: readonly number[]) =>
    restorePartitions({ records, fleet, confirmations, holdMs: config.hold, clock }, partitions);
  const work: FleetWork | undefined =
    membership &&
    new FleetWork({
      membership,
      fleet,
      confirmations,
      staleness,
      state: {
        restore,
        flush: () => dependencies.recordedEvents.committed().then(() => records.flush()),
        forget: (partitions) => records.forget(partitions),
      },
      canWork: () => sightings.connected > 0,
      refreshPause: () => pause.refresh(),
      onLeaseChange: onReadinessChange,
      deliver: handleNodeEvent,
      confirm: (event) => confirm(event, true),
      clock,
    });

  return {
    work: work ?? soleWork,
    pause,
    overview,
    control,
    refusals,
    records,
    readiness,
    restore,
    start: () => sightings.start(),
    stopRuns: async (graceMs) => {
      stopping = true;
      onReadinessChange();
      await fleet.stop(graceMs);
    },
    close: async () => {
      confirmations.close();
      refusals.close();
      pause.close();
      tunnels.close();
      recordFeed.close();
      await Promise.all([sightings.stop(), helper.close()]);
    },
  };
}

function discoveryCredentials({ tls }: Trust, clock: Clock) {
  return tls === undefined
    ? insecureNodeCredentials(clock)
    : serviceCredentials(tls.files, 'discovery', clock);
}

function discoveryConnector(trust: Trust, clock: Clock): ConnectDiscovery {
  const credentials = discoveryCredentials(trust, clock);
  return (address, discovery) => new DiscoveryClient(address, credentials, discovery);
}
