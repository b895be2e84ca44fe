// Defines the cluster's Prometheus metrics. A single instance reports itself as the only member.

import type { Metrics } from '../../../shared/telemetry/metrics.ts';
import { partitionCount } from '../model/partition.ts';
import type { Membership } from './membership.ts';
import type { PeerSettings } from './peer-settings.ts';

const states = ['ACTIVE', 'STANDBY', 'LEAVING', 'DOWN'] as const;

export type ForwardResult = 'ANSWERED' | 'UNREACHABLE';

/** Registers the metrics, and returns the function that counts a call to another member. */
export function registerClusterMetrics(
  metrics: Metrics,
  membership: Membership,
  settings: Pick<PeerSettings, 'differences'>,
): (result: ForwardResult) => void {
  metrics.gauge({
    name: 'cluster_members',
    help: 'Cluster members by state, as of the last heartbeat: ACTIVE, STANDBY, LEAVING or DOWN. A single provisioner counts itself.',
    labels: { state: states },
    read: (set) => {
      const { members } = membership.view;
      for (const state of states) set({ state }, members.filter((member) => member.state === state).length);
    },
  });
  metrics.gauge({
    name: 'cluster_members_differing',
    help: "Other members whose shared settings differ from this member's.",
    read: () => membership.view.members.filter((member) => settings.differences(member).length > 0).length,
  });
  metrics.gauge({
    name: 'cluster_partitions_owned',
    help: 'Partitions that this member owns.',
    read: () => membership.partitions.length,
  });
  metrics.gauge({
    name: 'cluster_partitions_unowned',
    help: 'Partitions that no member owns, as of the last heartbeat.',
    read: () => partitionCount - membership.view.owners.size,
  });
  metrics.gauge({
    name: 'cluster_lease_valid',
    help: '1 if this member has a valid lease and may start runs, otherwise 0.',
    read: () => Number(membership.hasLease),
  });
  metrics.counter({
    name: 'cluster_lease_lapses_total',
    help: 'Times that this member stopped starting runs because no heartbeat was acknowledged in time.',
    read: () => membership.lapses,
  });
  const forwarded = metrics.counter({
    name: 'cluster_forwarded_total',
    help: 'API calls sent to other members, by result: ANSWERED or UNREACHABLE.',
    labels: { result: ['ANSWERED', 'UNREACHABLE'] },
  });
  return (result) => forwarded.inc({ result });
}
