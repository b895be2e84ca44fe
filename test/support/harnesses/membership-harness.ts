// Cluster members that share an in-memory store and a fake clock. Their connections can fail or be delayed.

import { randomUUID } from 'node:crypto';
import { Membership, type MemberWork } from '../../../services/provisioner/cluster/membership.ts';
import { soleWork } from '../../../services/provisioner/cluster/partition-work.ts';
import { LocalOwnershipStore } from '../../../services/provisioner/state/store/local/ownership.ts';
import type { OwnershipStore } from '../../../services/provisioner/state/store/ownership-store.ts';
import { sleep } from '../../../shared/async/clock.ts';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import { FakeClock } from '../fakes/fake-clock.ts';

export const leaseMs = 3_000;

/** How a member's heartbeats fare. */
export interface Link {
  lose?: 'REQUEST' | 'REPLY' | undefined;
  /** Delays the reply. */
  delayMs?: number;
}

export class MembershipHarness {
  readonly clock: FakeClock;
  readonly #store: OwnershipStore;

  constructor(clock = new FakeClock()) {
    this.clock = clock;
    this.#store = new LocalOwnershipStore(clock);
  }

  /** Creates a member that has not joined yet. Changes to `link` apply to later heartbeats. */
  create(name: string, link: Link = {}): Membership {
    const { clock } = this;
    const store: OwnershipStore = {
      forget: (member) => this.#store.forget(member),
      isShared: true,
      heartbeat: async (heartbeat) => {
        const { lose, delayMs } = link;
        const view = lose === 'REQUEST' ? undefined : await this.#store.heartbeat(heartbeat);
        if (delayMs) await sleep(clock, delayMs);
        if (view === undefined || lose === 'REPLY') throw new Error('connection lost');
        return view;
      },
      leave: (member) => this.#store.leave(member),
      close: async () => {},
    };
    const log = loggerTo({ write: () => {} }, { service: 'provisioner', site: 'lab', level: 'error' });
    return new Membership({ store, name, instance: randomUUID(), leaseMs, clock, log });
  }

  async join(name: string, link: Link = {}, work: Partial<MemberWork> = {}): Promise<Membership> {
    const member = this.create(name, link);
    await member.join(`${name}:7420`, { ...soleWork, ...work });
    return member;
  }
}
