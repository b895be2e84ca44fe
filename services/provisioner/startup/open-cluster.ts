// Makes a provisioner a member of its cluster. Without `cluster.url`, it is the only member and forwards nothing.

import { hostname } from 'node:os';
import { insecureNodeCredentials } from '../../../shared/grpc/client/node-credentials.ts';
import { serviceCredentials } from '../../../shared/grpc/client/service-credentials.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { formatHostPort, parseHostPort, parseIp } from '../../../shared/net/addresses.ts';
import type { Metrics } from '../../../shared/telemetry/metrics.ts';
import { clusterApi, type MemberParts } from '../api/cluster/cluster-api.ts';
import { peerService } from '../api/cluster/peer-service.ts';
import { Peers } from '../api/cluster/peers.ts';
import { ClusterPlanPeers } from '../api/cluster/plan-peers.ts';
import { peerSurveyor } from '../api/cluster/surveys.ts';
import { Membership, type MemberWork } from '../cluster/membership.ts';
import { registerClusterMetrics } from '../cluster/metrics.ts';
import { PeerSettings, secretFile } from '../cluster/peer-settings.ts';
import { WebhookOwners } from '../cluster/webhook-owners.ts';
import type { ProvisionerConfig } from '../config.ts';
import type { ProfileSource } from '../content/profiles/profile-source.ts';
import { hasSecretFile } from '../content/profiles/secrets/read.ts';
import type { Runtime } from '../model/runtime.ts';
import type { SurveyPeers } from '../monitoring/selection/coverage.ts';
import type { OwnershipStore } from '../state/store/ownership-store.ts';
import { digestSettings } from './shared-settings.ts';
import type { Trust } from './trust.ts';

export interface ClusterContext extends Pick<Runtime, 'clock' | 'log'> {
  readonly store: OwnershipStore;
  readonly instance: string;
  readonly trust: Trust;
  readonly profiles: ProfileSource | undefined;
  readonly metrics: Metrics;
}

export interface OpenCluster {
  readonly membership: Membership;
  readonly webhooks: WebhookOwners;
  readonly peerSettings: PeerSettings;
  readonly surveyPeers: SurveyPeers;
  readonly planPeers: ClusterPlanPeers;
  /** Returns the services to serve, so that they answer for the whole cluster. */
  serve(services: readonly ServedService[], parts: MemberParts): ServedService[];
  /**
   * @param bound the address on which the API listens
   * @throws StartError if a live instance has the same name, or the store fails
   */
  join(bound: string, work: MemberWork): Promise<void>;
  close(): Promise<void>;
}

export function openCluster(config: ProvisionerConfig, context: ClusterContext): OpenCluster {
  const { trust, metrics, clock, log } = context;
  const name = config.member?.name ?? hostname();
  const membership = new Membership({ ...context, name, leaseMs: config.cluster.lease });
  const digest = async (peerToken: string, secretName?: string) => {
    // A plan at another member often follows an edit here within a second.
    await context.profiles?.awaitReload();
    const digests = await digestSettings(
      config,
      trust,
      peerToken,
      context.profiles?.current.revision,
      context.profiles?.secretDigests(),
    );
    if (secretName === undefined) return digests;
    return { ...digests, [secretFile]: String(await hasSecretFile(config.secrets_dir, secretName)) };
  };
  const peerSettings = new PeerSettings({
    membership,
    isPublishing: config.publish,
    digest,
    fetch: (member, secretName) => peers.settingsOf(member, secretName),
    clock,
    log,
  });
  const peers: Peers = new Peers({
    membership,
    credentials: trust.tls
      ? serviceCredentials(trust.tls.files, 'provisioner', clock)
      : insecureNodeCredentials(clock),
    observe: registerClusterMetrics(metrics, membership, peerSettings),
  });
  const webhooks = new WebhookOwners(
    membership,
    peerSettings,
    config.webhooks.map((webhook) => webhook.name),
  );
  const revoked = trust.tls?.revoked;
  const cluster = { membership, webhooks, peers, revoked, peerSettings, digestSettings: digest, clock };
  return {
    membership,
    webhooks,
    peerSettings,
    surveyPeers: peerSurveyor(membership, peers, clock),
    planPeers: new ClusterPlanPeers({ membership, peers, clock }),
    serve: (services, parts) =>
      membership.isShared
        ? clusterApi(services, cluster, parts, log)
        : [...services, peerService(new Map(), cluster, parts, log)],
    join: (bound, work) => membership.join(config.member?.advertise ?? reachableAddress(bound), work),
    close: async () => {
      await membership.close();
      peers.close();
    },
  };
}

function reachableAddress(bound: string): string {
  const { host, port } = parseHostPort(bound);
  return parseIp(host)?.range() === 'unspecified' ? formatHostPort(hostname(), port) : bound;
}
