// Assigns partitions to members by rendezvous hashing with bounded loads. A member that joins or leaves moves little
// more than its own share, and no member gets more than an equal share, which would limit the cluster's throughput.

import { createHash } from 'node:crypto';
import type { Member } from '../model/member.ts';
import { allPartitions, partitionCount } from '../model/partition.ts';

/** Returns the names of the members that should own partitions. */
export function candidatesOf(members: readonly Pick<Member, 'name' | 'state'>[]): string[] {
  const active = members.filter(({ state }) => state === 'ACTIVE');
  const chosen = active.length > 0 ? active : members.filter(({ state }) => state === 'STANDBY');
  return chosen.map(({ name }) => name);
}

/** Returns the partitions that `name` should own. All versions in a cluster must compute the same result. */
export function shareOf(name: string, candidates: readonly string[]): Set<number> {
  const bids = candidates
    .flatMap((member) =>
      allPartitions.map((partition) => ({ member, partition, weight: weight(member, partition) })),
    )
    .sort((a, b) => (a.weight > b.weight ? -1 : 1));
  const maxShare = Math.ceil(partitionCount / candidates.length);
  const owners = new Map<number, string>();
  const shares = new Map<string, number>();
  for (const { member, partition } of bids) {
    const share = shares.get(member) ?? 0;
    if (owners.has(partition) || share === maxShare) continue;
    owners.set(partition, member);
    shares.set(member, share + 1);
  }
  return new Set(allPartitions.filter((partition) => owners.get(partition) === name));
}

function weight(name: string, partition: number): string {
  return createHash('sha256').update(`${name}/${partition}`).digest('hex');
}
