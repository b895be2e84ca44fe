// Assigns each webhook to the owner of its name's partition or, if that member lacks it, to the first member that has it.

import type { Member, Ownership } from '../model/member.ts';
import { partitionOf } from '../model/partition.ts';
import type { Membership } from './membership.ts';
import type { PeerSettings } from './peer-settings.ts';

/** Two members can briefly both own a webhook. The epoch of its cursor then stops one of them. */
export class WebhookOwners implements Ownership {
  readonly isShared: boolean;
  readonly #membership: Membership;
  readonly #peers: Pick<PeerSettings, 'hasWebhook'>;
  readonly #names: readonly string[];

  /** @param names this member's webhooks */
  constructor(membership: Membership, peers: Pick<PeerSettings, 'hasWebhook'>, names: readonly string[]) {
    this.isShared = membership.isShared;
    this.#membership = membership;
    this.#peers = peers;
    this.#names = names;
  }

  owns(name: string): boolean {
    return this.#membership.hasLease && this.isAssigned(name);
  }

  /** Like {@link owns}, but needs no lease. */
  isAssigned(name: string): boolean {
    const substitute = this.#substitute(name);
    return substitute === undefined
      ? this.#membership.isAssigned(partitionOf(name))
      : this.#isSelf(substitute);
  }

  ownerOf(name: string): Member | undefined {
    return this.#substitute(name) ?? this.#membership.ownerOf(name);
  }

  /** A change in another member's settings is noticed with the next heartbeat. */
  onChange(listener: () => void): () => void {
    return this.#membership.onChange(listener);
  }

  #substitute(name: string): Member | undefined {
    const has = (member: Member) =>
      this.#isSelf(member) ? this.#names.includes(name) : this.#peers.hasWebhook(member, name);
    const owner = this.#membership.ownerOf(name);
    if (owner === undefined || has(owner) !== false) return undefined;
    return this.#membership.view.members.find(
      (member) => ['ACTIVE', 'STANDBY'].includes(member.state) && has(member),
    );
  }

  #isSelf({ instance }: Member): boolean {
    return instance === this.#membership.self.instance;
  }
}
