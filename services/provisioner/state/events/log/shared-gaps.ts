// Records a gap for each process that went silent without leaving the cluster, because it may have buffered events.

import type { Clock } from '../../../../../shared/async/clock.ts';
import type { Logger } from '../../../../../shared/telemetry/logger.ts';
import type { SilentMember } from '../../store/ownership-store.ts';
import type { SharedLogStore } from '../../store/shared-log-store.ts';

export class SilentMemberGaps {
  readonly #store: Pick<SharedLogStore, 'append'>;
  readonly #clock: Clock;
  readonly #log: Pick<Logger, 'warn'>;
  /** By instance ID and last heartbeat, because a process that returns can go silent again. */
  readonly #known = new Set<string>();
  readonly #unwritten = new Set<SilentMember>();
  #writesInFlight = 0;

  constructor(store: Pick<SharedLogStore, 'append'>, clock: Clock, log: Pick<Logger, 'warn'>) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
  }

  get hasUnwritten(): boolean {
    return this.#unwritten.size > 0 || this.#writesInFlight > 0;
  }

  /** Call it after every heartbeat, even with no members: it also repeats the writes that failed. */
  record(members: readonly SilentMember[]): void {
    for (const member of members) {
      const key = `${member.instance} ${member.sequence}`;
      if (!this.#known.has(key)) this.#unwritten.add(member);
      this.#known.add(key);
    }
    for (const member of [...this.#unwritten]) void this.#write(member);
  }

  async #write(member: SilentMember): Promise<void> {
    this.#unwritten.delete(member);
    this.#writesInFlight += 1;
    try {
      // The number of lost events is unknown. Every member sends the same writer and batch, so one gap is stored.
      const gap = { kind: 'GAP', at: this.#clock.now(), count: 1 } as const;
      await this.#store.append(member.sequence, [gap], member.instance);
      this.#log.warn(
        { event: 'member_lost', member: member.name },
        `member ${member.name} went silent and may have lost buffered events; subscribers receive a gap`,
      );
    } catch {
      // The event log reports the outage.
      this.#unwritten.add(member);
    } finally {
      this.#writesInFlight -= 1;
    }
  }
}
