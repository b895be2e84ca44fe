// The settings and the shared leases of a simulated cluster.

import type { MemberConfig } from '../../../services/provisioner/settings/cluster.ts';
import { LocalOwnershipStore } from '../../../services/provisioner/state/store/local/ownership.ts';
import { Secret } from '../../../shared/trust/secret.ts';

export const memberNames = ['a', 'b'] as const;

/** Much longer than the defaults, which would cause most of the simulation's timers. */
export const clusterTimes = { leaseMs: 180_000, pausePollMs: 60_000 };

export class SharedOwnershipStore extends LocalOwnershipStore {
  override readonly isShared = true;
}

export function memberConfig(name: string): MemberConfig {
  const { leaseMs } = clusterTimes;
  return { name, leaseMs, url: new Secret(''), advertise: undefined, synchronousFailover: false };
}
