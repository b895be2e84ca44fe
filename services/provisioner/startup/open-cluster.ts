// Makes a provisioner a member of its cluster. Without `cluster.url`, it is the only member and forwards nothing.

import { hostname } from 'node:os';
import { insecureNodeCredentials } from '../../../shared/grpc/client/node-credentials.js';
import { serviceCredentials } from '../../../shared/grpc/client/service-credentials.js';
import type { ServedService } from '../../../shared/grpc/server/server.js';
import { formatHostPort, parseHostPort, parseIp } from '../../../shared/net/addresses.js';
import type { Metrics } from '../../../shared/telemetry/metrics.js';
import { clusterApi, type MemberParts } from '../api/cluster/cluster-api.js';
import { peerService } from '../api/cluster/peer-service.js';
import { Peers } from '../api/cluster/peers.js';
import { ClusterPlanPeers } from '../api/cluster/plan-peers.js';
import { peerSurveyor } from '../api/cluster/surveys.js';
import { Membership, type MemberWork } from '../cluster/membership.js';
import { registerClusterMetrics } from '../cluster/metrics.js';
import { PeerSettings, secretFile } from '../cluster/peer-settings.js';
import { WebhookOwners } from '../cluster/webhook-owners.js';
import type { ProvisionerConfig } from '../config.js';
import type { ProfileSource } from '../content/profiles/profile-source.js';
import { hasSecretFile } from '../content/profiles/secrets/read.js';
import type { Runtime } from '../model/runtime.js';
import type { SurveyPeers } from '../monitoring/selection/coverage.js';
import type { OwnershipStore } from '../state/store/ownership-store.js';
import { digestSettings } from './shared-settings.js';
import type { Trust } from './trust.js';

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
