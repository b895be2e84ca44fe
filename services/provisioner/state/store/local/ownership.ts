// The embedded ownership store. It is in memory, because leases do not outlive their process.

import type { Clock } from '../../../../../shared/async/clock.ts';
import type { ClusterView, Member, MemberInfo } from '../../../model/member.ts';
import { type Heartbeat, interruptionFraction, type OwnershipStore } from '../ownership-store.ts';

/** Times are monotonic milliseconds. */
interface Entry {
  member: Member;
  readonly renewedAt: number;
  readonly expiresAt: number;
  readonly steadySince: number;
}

export class LocalOwnershipStore implements OwnershipStore {
  readonly isShared: boolean = false;
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  readonly #owners = new Map<number, string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async heartbeat(heartbeat: Heartbeat): Promise<ClusterView> {
    this.#apply(heartbeat);
    const members = [...this.#entries.values()].map(({ member }) => member);
    return { members: members.sort((a, b) => (a.name < b.name ? -1 : 1)), owners: new Map(this.#owners) };
  }

  async leave({ name, instance }: MemberInfo): Promise<void> {
    if (this.#entries.get(name)?.member.instance !== instance) return;
    this.#entries.delete(name);
    this.#free(name);
  }

  async forget(name: string): Promise<boolean> {
    return this.#entries.get(name)?.member.state === 'DOWN' && this.#entries.delete(name);
  }

  async close(): Promise<void> {}

  #apply({ member, state, sequence, leaseMs, claim, release }: Heartbeat): void {
    const now = this.#clock.monotonic();
    const { name } = member;
    const known = this.#entries.get(name);
    const isSame = known?.member.instance === member.instance;
    if (known !== undefined && (isSame ? known.member.sequence >= sequence : known.expiresAt > now)) return;
    if (!isSame) this.#free(name);
    const isSteady = isSame && now - known.renewedAt <= leaseMs * interruptionFraction;
    const steadySince = isSteady ? known.steadySince : now;
    this.#entries.set(name, {
      member: { ...member, state, sequence, lastHeartbeatAt: this.#clock.now() },
      renewedAt: now,
      expiresAt: now + leaseMs,
      steadySince,
    });
    if (now - steadySince >= leaseMs) this.#revokeExpired(now);
    for (const partition of release) if (this.#owners.get(partition) === name) this.#owners.delete(partition);
    for (const partition of claim) if (!this.#owners.has(partition)) this.#owners.set(partition, name);
  }

  #revokeExpired(now: number): void {
    for (const [name, entry] of this.#entries) {
      if (entry.expiresAt > now) continue;
      entry.member = { ...entry.member, state: 'DOWN' };
      this.#free(name);
    }
  }

  #free(name: string): void {
    for (const [partition, owner] of this.#owners) if (owner === name) this.#owners.delete(partition);
  }
}
