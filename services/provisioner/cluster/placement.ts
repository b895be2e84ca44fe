// Assigns partitions to members by rendezvous hashing, so that a member that joins or leaves moves only its own share.

import { createHash } from 'node:crypto';
import type { Member } from '../model/member.js';
import { allPartitions } from '../model/partition.js';

/** Returns the names of the members that should own partitions. */
export function candidatesOf(members: readonly Pick<Member, 'name' | 'state'>[]): string[] {
  const active = members.filter(({ state }) => state === 'ACTIVE');
  const chosen = active.length > 0 ? active : members.filter(({ state }) => state === 'STANDBY');
  return chosen.map(({ name }) => name);
}

/** Returns the partitions that `name` should own. All versions in a cluster must compute the same result. */
export function shareOf(name: string, candidates: readonly string[]): Set<number> {
  if (!candidates.includes(name)) return new Set();
  const others = candidates.filter((other) => other !== name);
  return new Set(
    allPartitions.filter((partition) =>
      others.every((other) => weight(other, partition) < weight(name, partition)),
    ),
  );
}

function weight(name: string, partition: number): string {
  return createHash('sha256').update(`${name}/${partition}`).digest('hex');
}
