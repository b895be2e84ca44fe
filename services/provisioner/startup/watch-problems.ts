// Starts the periodic tasks that detect and announce the site's problems.

import { repeat } from '../../../shared/async/repeat.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { toSiteAttention } from '../api/attention/convert-attention.ts';
import { readSiteReport } from '../api/attention/site-report.ts';
import type { ProvisionerConfig } from '../config.ts';
import type { ProfileSource } from '../content/profiles/profile-source.ts';
import type { PresenceProbe } from '../cycle/node-client/presence.ts';
import type { NodeKeys } from '../identity/bindings/node-keys.ts';
import { type IssuedTokens, maxIssuedTokens } from '../identity/tokens/issued-tokens.ts';
import type { EventSink } from '../model/event.ts';
import { partitionCount } from '../model/partition.ts';
import type { Runtime } from '../model/runtime.ts';
import type { BackupProbe } from '../monitoring/problems/backup-probe.ts';
import type { ExpiryProbe } from '../monitoring/problems/expiry-probe.ts';
import { viewIntervalMs } from '../monitoring/problems/fleet-announcer.ts';
import { SiteAnnouncer } from '../monitoring/problems/site-announcer.ts';
import { type SizeLimit, sizeLimits } from '../monitoring/problems/size-limits.ts';
import type { StoreProbe } from '../monitoring/problems/store-probe.ts';
import type { HealthCache } from '../monitoring/selection/health-cache.ts';
import type { Overview } from '../monitoring/status/overview.ts';
import type { Webhooks } from '../monitoring/webhooks/webhooks.ts';
import type { OperatorDirectory } from '../operator/certificates/operator-directory.ts';
import type { Revocations } from '../operator/revocations.ts';
import type { NodeRecords } from '../state/records/node-records.ts';
import { StoreError } from '../state/store/log-store.ts';
import type { StoredLineage } from '../state/store/stored-lineage.ts';
import type { OpenCluster } from './open-cluster.ts';
import type { Trust } from './trust.ts';

interface WatchedProvisioner {
  readonly overview: Overview;
  readonly events: EventSink;
  readonly health: HealthCache;
  readonly records: NodeRecords;
  readonly nodeKeys: NodeKeys;
  readonly issuedTokens: IssuedTokens;
  readonly operatorDirectory: OperatorDirectory | undefined;
  readonly revocations: { readonly tokens: Revocations };
  readonly rolloutSite: { readonly presence: PresenceProbe };
}

export interface ProblemContext extends Pick<Runtime, 'clock' | 'log'> {
  readonly provisioner: WatchedProvisioner;
  readonly expiries: ExpiryProbe;
  readonly storeProbe: StoreProbe;
  readonly backups: BackupProbe;
  readonly lineage: StoredLineage;
  readonly webhooks: Webhooks;
  readonly cluster: OpenCluster;
  readonly trust: Trust;
  /** The API, with the cluster's routing. */
  readonly services: readonly ServedService[];
}

/** These problems stop the webhooks, so they are posted to chat directly. */
const directKinds = ['STORE_UNWRITABLE', 'ORIGINAL_RUNNING'];

/** Each task has its own loop until the signal is aborted, so that a hanging store or peer delays no other. */
export function watchProblems(config: ProvisionerConfig, context: ProblemContext, signal: AbortSignal): void {
  const { provisioner, expiries, storeProbe, webhooks, cluster, trust, clock, log } = context;
  const { overview, events } = provisioner;
  const report = (err: unknown) => {
    // The store and the API's handlers log their own failures.
    if (err instanceof StoreError || err instanceof RpcError || signal.aborted) return;
    log.error({ event: 'problem_check_failed', err }, "cannot check the site's problems");
  };
  const every = (everyMs: number, task: () => Promise<unknown>) =>
    void repeat({ clock, signal }, { everyMs }, () => task().catch(report));
  const announcer = new SiteAnnouncer({
    store: storeProbe.keyed,
    member: config.member?.name ?? '',
    isLive: (name) =>
      cluster.membership.view.members.some((each) => each.name === name && each.state !== 'DOWN'),
    events,
    clock,
  });
  const files = new Map(config.expiry_files.map((path) => [path, path]));
  if (trust.signing && config.jwt_signing_token) files.set('jwt_signing_token', config.jwt_signing_token);
  const { tls } = trust;
  if (tls) every(15_000, () => expiries.readDiscoveries(overview.status().discoveries, tls.files.current));
  every(5_000, () => expiries.readFiles(files, log));
  every(2_000, () => storeProbe.poll());
  every(5_000, () => context.backups.poll());
  // A member must have a replaced database's lineage before its second heartbeat, or its peers take it for another site.
  every(1_000, () => context.lineage.sync());
  every(500, async () => webhooks.refresh());
  every(15_000, () => provisioner.rolloutSite.presence.poll());
  every(60_000, () => provisioner.issuedTokens.count());
  const { operatorDirectory } = provisioner;
  if (operatorDirectory) {
    every(10_000, () => operatorDirectory.readFiles());
    every(1_000, () => operatorDirectory.poll());
  }
  // The metrics and the problems cannot wait for this.
  every(5_000, () => provisioner.health.current());
  every(5_000, () => announcer.announceProblems());
  every(viewIntervalMs, async () => {
    const siteReport = await readSiteReport(context.services, config.publish);
    // A stopping member has a partial view, and may no longer be able to store its events.
    if (!signal.aborted) await announcer.announceAttention(toSiteAttention(siteReport, clock.now()));
  });
  every(5_000, async () => {
    announcer.observeProblems(overview.status().problems);
    // In a database outage, no member has a lease, so each webhook's last owner posts.
    const assigned = webhooks.all.filter(({ name }) => cluster.webhooks.isAssigned(name));
    const failures = announcer.started.filter(({ kind }) => directKinds.includes(kind));
    await Promise.all(
      webhooks.all.map((each) => each.postDirectly(failures, assigned.includes(each), signal)),
    );
  });
}

/** Returns the site's current sizes, and the polled ones as of the last poll. */
export function measureSite(
  config: ProvisionerConfig,
  { records, nodeKeys, issuedTokens, operatorDirectory, revocations, rolloutSite }: WatchedProvisioner,
  profiles: Pick<ProfileSource, 'status'> | undefined,
  { view, self }: OpenCluster['membership'],
): SizeLimit[] {
  const owned = [...view.owners.values()].filter((name) => name === self.name);
  return sizeLimits({
    member: config.member?.name,
    share: owned.length / partitionCount,
    maxCount: config.records.max_count,
    records: records.size,
    bindings: nodeKeys.bindings.all.size,
    profiles: profiles?.status.sizes ?? [],
    discoveries: rolloutSite.presence.capacities,
    issuedTokens: { used: issuedTokens.lastCount, limit: maxIssuedTokens },
    operators: operatorDirectory?.size,
    revokedTokens: revocations.tokens.all.size,
  });
}
