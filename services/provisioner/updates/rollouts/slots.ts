// Decides which nodes of a rollout may be in progress together: up to the batch size, and one for each untried profile.

import type { NodeRecord } from '../../model/node-record.ts';
import type { Rollout } from './rollout.ts';

export interface ProfiledNode {
  readonly identity: string;
  /** Empty for the helper's nodes. */
  readonly profile: string;
}

export interface Occupant extends ProfiledNode {
  /** True if the node does not count towards the batch size. It is still the first node of an untried profile. */
  readonly needsNoSlot?: boolean;
}

export class Slots {
  readonly #rollout: Rollout;
  readonly #identities = new Set<string>();
  readonly #profiles = new Set<string>();
  readonly #proven: ReadonlySet<string>;
  #free: number;

  constructor(rollout: Rollout, inProgress: readonly Occupant[] = []) {
    this.#rollout = rollout;
    this.#proven = new Set(rollout.proven?.map(({ profile }) => profile));
    this.#free = needsFirstNode(rollout) ? 1 : rollout.batchSize;
    for (const node of inProgress) this.#add(node);
  }

  get isFull(): boolean {
    return this.#free <= 0;
  }

  /** Gives the node a slot and returns true, if it may begin. */
  take(node: ProfiledNode): boolean {
    if (this.isFull || this.#identities.has(node.identity)) return false;
    const isBeingTried = this.#profiles.has(node.profile) && !this.#proven.has(node.profile);
    if (this.#rollout.operation === 'UPDATE' && isBeingTried) return false;
    this.#add(node);
    return true;
  }

  #add({ identity, profile, needsNoSlot }: Occupant): void {
    if (!needsNoSlot && !this.#identities.has(identity)) this.#free -= 1;
    this.#identities.add(identity);
    this.#profiles.add(profile);
  }
}

/** Returns true for an update that has not changed any node yet. It takes one node at a time. */
export function needsFirstNode({ operation, counts }: Rollout): boolean {
  return operation === 'UPDATE' && counts.SUCCEEDED === 0;
}

/** Returns true for an update that has not changed any node of the profile yet. */
export function isUntried({ operation, proven = [] }: Rollout, profile: string): boolean {
  return operation === 'UPDATE' && !proven.some((each) => each.profile === profile);
}

/** @param planned undefined if the rollout has no planned profile for the node */
export function profileOf(planned: string | undefined, record: NodeRecord | undefined): string {
  // An update that began before a freeze still delivers the node's own profile.
  const assessed = record?.assessment?.isFrozen ? undefined : record?.assessment?.inputs?.profile;
  return planned ?? assessed ?? record?.profile ?? '';
}
