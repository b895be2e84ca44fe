// Starts the provisioner's storage and listeners, and shuts them down in order.

import { randomUUID } from 'node:crypto';
import { systemClock } from '../../shared/async/clock.ts';
import { systemRandom } from '../../shared/async/random.ts';
import { repeat } from '../../shared/async/repeat.ts';
import { type RunningServer, startServer } from '../../shared/grpc/server/server.ts';
import { parseHostPort } from '../../shared/net/addresses.ts';
import type { App } from '../../shared/process/run-process.ts';
import { ShutdownPhases, sharedAbortController } from '../../shared/process/shutdown.ts';
import { refusalService } from '../../shared/refusals/refusal-service.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { Metrics } from '../../shared/telemetry/metrics.ts';
import { type Monitor, startMonitor } from '../../shared/telemetry/monitor.ts';
import { authorityService } from './api/authority-service.ts';
import { backupService } from './api/backup-service.ts';
import { changeService } from './api/change-service.ts';
import { provisioningEventService } from './api/events-service.ts';
import { fleetService } from './api/fleet-service.ts';
import { identityService } from './api/identity-service.ts';
import { inspectionService } from './api/inspection-service.ts';
import { operatorService } from './api/operator-service.ts';
import { planService } from './api/plan-service.ts';
import { provisionerService } from './api/provisioner-service.ts';
import { createHistoryLoader, recordedEvents } from './api/recorded-events.ts';
import { type Publishing, revisionService } from './api/revision-service.ts';
import { rolloutService } from './api/rollout-service.ts';
import { secretService } from './api/secret-service.ts';
import { tokenService } from './api/token-service.ts';
import { webhookService } from './api/webhook-service.ts';
import type { ProvisionerConfig } from './config.ts';
import { ProfileSource } from './content/profiles/profile-source.ts';
import { siteFeatures } from './content/profiles/warnings.ts';
import { CopyGuard } from './cycle/sightings/copy-guard.ts';
import { checkNodeKeysMode } from './identity/bindings/node-keys.ts';
import { allPartitions } from './model/partition.ts';
import { BackupProbe } from './monitoring/problems/backup-probe.ts';
import { ExpiryProbe } from './monitoring/problems/expiry-probe.ts';
import { StoreProbe } from './monitoring/problems/store-probe.ts';
import { openTracer } from './monitoring/tracing/open-tracer.ts';
import { Webhooks } from './monitoring/webhooks/webhooks.ts';
import { withoutDatabasePassword } from './settings/cluster.ts';
import { openUnlessLost } from './startup/first-opening.ts';
import { openCluster } from './startup/open-cluster.ts';
import { openStores } from './startup/open-stores.ts';
import { openPublishedProfiles } from './startup/published-profiles.ts';
import { openTrust } from './startup/trust.ts';
import { waitForDatabase } from './startup/wait-for-database.ts';
import { measureSite, watchProblems } from './startup/watch-problems.ts';
import { prepareDataDir } from './state/store/local/data-dir.ts';
import { StoredLineage } from './state/store/stored-lineage.ts';
import { storedDigestKey } from './updates/deliveries/digest-key.ts';
import { RevisionStore } from './updates/revisions/revision-store.ts';
import type { RolloutAttention } from './updates/rollouts/attention.ts';
import { reportRollouts } from './updates/rollouts/metrics.ts';
import type { Rollouts } from './updates/rollouts/rollouts.ts';
import { KeyProbe } from './updates/secrets/key-probe.ts';
import { createProvisioner, type Dependencies, type Overrides, type Provisioner } from './wiring.ts';

export interface ProvisionerApp extends App, AsyncDisposable {
  readonly metrics: Metrics;
}

/** The share of shutdown_grace that runs may use. The rest is for the later shutdown phases. */
const runsShare = 0.9;

/**
 * Starts the provisioner. It is listening when this resolves, and becomes ready once it watches a discovery service.
 *
 * @param options the environment that helpers inherit, and overrides for tests
 * @throws StartError, ListenError
 * @throws ConfigError if a configured key, token, certificate or profile is unusable
 */
export async function createApp(
  config: ProvisionerConfig,
  log: Logger,
  { env, ...overrides }: Pick<Dependencies, 'env'> & Overrides,
): Promise<ProvisionerApp> {
  const { clock = systemClock, random = systemRandom } = overrides;
  await prepareDataDir(config.data_dir);
  const profileFiles =
    config.profiles === undefined
      ? undefined
      : await ProfileSource.open(config.profiles, { features: siteFeatures(config), clock, log });
  const trust = await openTrust(config, { clock, log });
  const instance = randomUUID();
  const tracer = await openTracer(env, { site: config.site, instance, clock, log });
  const context = { clock, log, instance };
  const stores = await waitForDatabase(() => openStores(config, context), config, context);
  const eventLog = stores.events;
  const logId = () => eventLog.status.logId;
  const revisions = new RevisionStore(stores.keyed);
  const published = config.publish
    ? await openPublishedProfiles(config, { keyedStore: stores.keyed, revisions, logId, clock, log })
    : undefined;
  const profiles = published?.profiles ?? profileFiles;
  const keyProbe = new KeyProbe({
    path: config.digest_key_file,
    key: config.digestKey,
    secrets: published?.secrets,
    log,
  });
  // The probe can replace the key, and the deliveries and the cluster must follow it.
  const withCurrentKey: ProvisionerConfig = {
    ...config,
    get digestKey() {
      return keyProbe.key;
    },
  };
  const events = provisioningEventService({ events: eventLog, clock, log });
  const metrics = new Metrics({ site: config.site, service: 'provisioner' });
  const cluster = openCluster(withCurrentKey, {
    store: stores.ownership,
    instance,
    trust,
    profiles,
    metrics,
    clock,
    log,
  });
  const { membership } = cluster;
  if (config.member !== undefined)
    trust.enrolment.issuer?.denyHosts(() =>
      membership.view.members.map(({ address }) => parseHostPort(address).host),
    );
  const storeProbe = new StoreProbe(
    stores.keyed,
    stores.database ? undefined : config.data_dir,
    stores.checks,
  );
  const lineage = new StoredLineage(storeProbe.keyed, () => eventLog.status);
  const copyGuard = new CopyGuard({
    instance,
    lineage,
    usesNodeKeys: config.node_keys !== 'off',
    clock,
    log,
  });
  const webhooks = new Webhooks({
    settings: config.webhooks,
    site: config.site,
    events: eventLog,
    store: stores.webhooks,
    membership: cluster.webhooks,
    isHeld: () => copyGuard.holdsWebhooks,
    metrics,
    clock,
    random,
    log,
  });
  const backups = new BackupProbe({
    withinMs: config.backup_within,
    store: storeProbe.keyed,
    bindings: () => provisioner.nodeKeys.bindings.all.values(),
    revisions,
    secrets: published?.secrets,
    clock,
  });
  const { peerSettings } = cluster;
  const probes = { storeProbe, expiries: new ExpiryProbe(), backups, copyGuard, webhooks, peerSettings };
  let attention: RolloutAttention | undefined;
  let server: RunningServer | undefined;
  let rollouts: Rollouts | undefined;
  let publishing: Publishing | undefined;
  let monitor: Monitor | undefined;
  const subscribers = () => events.subscribers;
  const onReadinessChange = () => server?.setServing(provisioner.readiness().ready);
  const provisioner: Provisioner = createProvisioner(
    withCurrentKey,
    {
      instance,
      env: withoutDatabasePassword(env, config.member),
      log,
      metrics,
      trust,
      profiles,
      tracer,
      eventLog,
      pauseStore: stores.pause,
      database: stores.database,
      recordStore: stores.records,
      keyedStore: storeProbe.keyed,
      recordedEvents: recordedEvents(eventLog),
      copyGuard,
      membership: membership.isShared ? membership : undefined,
      surveyPeers: cluster.surveyPeers,
      planPeers: membership.isShared ? cluster.planPeers : undefined,
      subscribers,
      problemSources: () => ({
        ...probes,
        damage: stores.checks.damage,
        secretsKey: keyProbe.problem,
        rollouts: attention?.lastListed ?? [],
        operators: provisioner.operatorDirectory?.list() ?? [],
        sizes: measureSite(config, provisioner, profiles, membership),
      }),
      onReadinessChange,
    },
    overrides,
  );

  const stopping = sharedAbortController();
  let haveRunsEnded = false;
  const phases = new ShutdownPhases(clock)
    .add('changes', () => publishing?.changes.close())
    .add('rollouts', () => rollouts?.close())
    .add('runs', async (leftMs) => {
      membership.beginLeaving();
      await provisioner.stopRuns(leftMs * runsShare);
      haveRunsEnded = true;
    })
    .add('webhooks', () => webhooks.close())
    .add('partitions', () => membership.leave())
    .add('discovery, helpers and confirmations', () => provisioner.close())
    .add('api', (leftMs) => server?.stop(leftMs))
    .add('operators', async () => {
      if (server !== undefined) await provisioner.operatorDirectory?.syncBriefly();
    })
    // The next phase ends the lease, which a member with unfinished runs needs for this write.
    .add('node records', () => provisioner.records.close())
    .add('cluster', () => cluster.close())
    .add('subscribers', () => events.close())
    .add('monitor', () => monitor?.close())
    .add('candidates', () => publishing?.publisher.close())
    .add('profiles', () => profiles?.close())
    .add('credentials', () => trust.close())
    .add('event log', () => {
      // A run that outlasts its phase cannot publish its result.
      if (!haveRunsEnded) eventLog.appendGap();
      return stores.close();
    })
    .add('traces', () => tracer?.close());
  let exitCode = 0;
  const stop = async () => {
    stopping.abort();
    const lostBefore = eventLog.status.lost;
    const { records } = provisioner;
    const discardedBefore = records.unlogged.discarded;
    await phases.run(config.shutdown_grace, log);
    const hasLostEvents =
      !haveRunsEnded ||
      eventLog.status.lost > lostBefore ||
      eventLog.hasUnwritten ||
      stores.checks.loss !== undefined;
    const { pending, discarded } = records.unlogged;
    const areRecordsStored =
      records.storeError === undefined && pending === 0 && discarded === discardedBefore;
    if (!hasLostEvents && areRecordsStored && !membership.isHandoverPending) return;
    exitCode = 1;
    log.error(
      {
        event: 'stop_incomplete',
        events_lost: hasLostEvents,
        records_stored: areRecordsStored,
        handed_over: !membership.isHandoverPending,
      },
      'the stop lost events or changes to node records, or did not hand over the nodes; check the store and shutdown_grace',
    );
  };

  try {
    // A restored copy must know that it is one before it resumes any work. The embedded store answers without I/O.
    await waitForDatabase(() => lineage.read(), config, context);
    // This comes before any other I/O, so that it reads the events that retention is about to remove.
    // In a cluster, each partition is restored when this member takes it over.
    if (!membership.isShared) await provisioner.restore(allPartitions);
    const digestKey = async () => keyProbe.key ?? (await storedDigestKey(stores.keyed));
    await waitForDatabase(async () => profiles?.useDigestKey(digestKey), config, context);
    await published?.profiles.refresh();
    profiles?.watch();
    // A failure of the store is a problem of its own.
    const pollKey = () => keyProbe.poll().catch(() => {});
    await pollKey();
    void repeat({ clock, signal: stopping.signal }, { everyMs: 2_000, waitsFirst: true }, pollKey);
    await checkNodeKeysMode(config.node_keys, stores.keyed);
    await waitForDatabase(
      () => openUnlessLost(config, stores, provisioner.nodeKeys.enrolmentSwitch),
      config,
      context,
    );
    await webhooks.register();
    // Restore the pause before the API can change it.
    await waitForDatabase(() => provisioner.pause.restore(), config, context);
    for (const revocations of Object.values(provisioner.revocations)) {
      await waitForDatabase(() => revocations.sync(), config, context);
      revocations.watch(stopping.signal);
    }
    const services = cluster.serve(
      [
        provisionerService({
          pause: provisioner.pause,
          overview: provisioner.overview,
          control: provisioner.control,
          refusals: provisioner.refusals,
          nodeKeys: provisioner.nodeKeys,
          site: provisioner.site,
          lineage,
          membership: cluster.membership,
          profiles,
          loadHistory: createHistoryLoader(eventLog, clock, log),
          authenticator: trust.tls?.authenticator,
          log,
        }),
        fleetService({
          nodes: provisioner.nodes,
          site: provisioner.site,
          authenticator: trust.tls?.authenticator,
          control: provisioner.control,
          updater: provisioner.updater,
          profiles,
          clock,
          log,
        }),
        inspectionService({
          records: provisioner.records,
          nodes: provisioner.nodes,
          health: provisioner.health,
          deliveries: provisioner.deliveries,
          bindings: (trust.tpms ?? trust.joinRules) === undefined ? undefined : stores.keyed,
          clock,
          log,
        }),
        backupService({ stores, records: provisioner.records, backups, events: provisioner.events, log }),
        planService(provisioner.planner, cluster.peerSettings, log),
        authorityService({
          sources: trust,
          approval: provisioner.caApproval,
          peers: cluster.peerSettings,
          discovery: provisioner.discoveryCas,
          member: config.member?.name,
          log,
        }),
        identityService({
          ...provisioner.nodeKeys,
          commands: provisioner.bindingCommands,
          records: provisioner.records,
          deliveries: provisioner.deliveries,
          secrets: published?.secrets,
          tokenRevocations: trust.tokenRevocations,
          store: stores.keyed,
          profiles,
          clock,
          log,
        }),
        events,
        webhookService(webhooks, provisioner.events, log),
        operatorService({
          revocations: provisioner.revocations.operators,
          tls: trust.tls,
          directory: provisioner.operatorDirectory,
          member: config.member?.name,
          tokenRevocations: trust.tokenRevocations,
          log,
        }),
        tokenService({
          joinRules: config.join,
          nodeDiscovery: config.node_discovery ?? [],
          member: config.member?.name,
          issued: provisioner.issuedTokens,
          revocations: provisioner.revocations.tokens,
          peerSettings: cluster.peerSettings,
          log,
        }),
        refusalService(provisioner.refusals, log),
      ],
      { ...provisioner, publisher: () => publishing?.publisher },
    );
    const rolloutApi = rolloutService({
      site: provisioner.rolloutSite,
      attention: {
        results: provisioner.results,
        undoOf: async (rollout) => await publishing?.changes.undoOfRollout(rollout),
      },
      services,
      profiles,
      membership,
      log,
    });
    rollouts = rolloutApi.rollouts;
    attention = rolloutApi.attention;
    publishing = published?.startPublishing({
      provisioner,
      keyProbe,
      membership,
      flushEvents: () => eventLog.flush(),
      peers: cluster.peerSettings,
      offer: (bundle, signal) => cluster.planPeers.offer(bundle, signal),
      rollouts,
    });
    const api = [
      ...services,
      rolloutApi,
      revisionService(publishing, log),
      changeService(publishing?.changes, log),
      secretService(publishing?.secrets, log),
    ];
    server = await startServer({
      listen: config.listen,
      services: api,
      ...(trust.tls && {
        credentials: trust.tls.serverCredentials,
        authenticator:
          provisioner.operatorDirectory?.observing(trust.tls.authenticator) ?? trust.tls.authenticator,
      }),
      serving: false,
      log,
    });
    if (config.monitor_port > 0) {
      monitor = await startMonitor({
        host: config.monitor_host,
        port: config.monitor_port,
        metrics,
        ready: provisioner.readiness,
        log,
      });
    }
    const { address } = server;
    // The monitor port is already being served.
    await waitForDatabase(
      () => cluster.join(address, provisioner.work),
      { ...config, monitor_port: 0 },
      context,
    );
    provisioner.start();
    void rollouts.watch();
    void publishing?.changes.watch();
    void reportRollouts(rolloutApi.attention, metrics, clock, stopping.signal);
    watchProblems(
      config,
      { ...probes, lineage, provisioner, cluster, trust, services: api, clock, log },
      stopping.signal,
    );
  } catch (error) {
    await stop();
    throw error;
  }
  const addresses = {
    api: server.address,
    ...(monitor !== undefined && { monitor: monitor.address }),
  };
  return {
    addresses,
    metrics,
    stop,
    get exitCode() {
      return exitCode;
    },
    [Symbol.asyncDispose]: stop,
  };
}
