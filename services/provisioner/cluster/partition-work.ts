// Restricts the scheduler and the confirmations to the nodes that this member owns, and moves them with their partitions.

import type { Clock } from '../../../shared/async/clock.ts';
import { repeat } from '../../../shared/async/repeat.ts';
import { TimeSlicer } from '../../../shared/async/time-slicer.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { Confirmations } from '../cycle/confirmations.ts';
import type { Intake } from '../cycle/intake/intake.ts';
import type { Scheduler } from '../cycle/queue/scheduler.ts';
import type { StalenessPolicy } from '../cycle/queue/staleness.ts';
import type { NodeEvent } from '../model/node-event.ts';
import { allPartitions, partitionOf } from '../model/partition.ts';
import { EventCache } from './event-cache.ts';
import type { Membership, MemberWork } from './membership.ts';
import type { PartitionHandler } from './partitions.ts';

export interface PartitionWorkOptions {
  readonly membership: Pick<Membership, 'hasLease' | 'isAssigned' | 'partitions'>;
  readonly scheduler: Pick<Scheduler, 'dropUnassigned' | 'leaving' | 'leaseChanged'>;
  readonly confirmations: Pick<Confirmations, 'forget'>;
  readonly updater?: {
    forget(matches: (identity: Identity) => boolean): void;
    readonly leaving: Iterable<Identity>;
  };
  readonly staleness: Pick<StalenessPolicy, 'isStale'>;
  /** The state that one owner stores for the next. */
  readonly state: Pick<PartitionHandler, 'restore' | 'flush' | 'forget'>;
  readonly eventLog: { hasUnwritten(): boolean; appendGap(): void };
  readonly canWork: () => boolean;
  /** Reads the shared pause, which may have changed while this member had no lease. */
  readonly refreshPause: () => Promise<void>;
  readonly onLeaseChange: () => void;
  readonly intake: Pick<Intake, 'handle'>;
  readonly clock: Clock;
}

const purgeIntervalMs = 60_000;
const retryMs = 250;

export class PartitionWork implements MemberWork {
  readonly #options: PartitionWorkOptions;
  readonly #cache: EventCache;
  readonly #slicer: TimeSlicer;
  /** Partitions whose cached events have yet to be delivered. */
  readonly #behind = new Set<number>();
  #purging = new AbortController();
  #hasResumed = false;
  #leaseChanges = 0;
  /** True if the lease lapsed before this member had written its events, until it resumes its work. */
  #hasLateEvents = false;

  constructor(options: PartitionWorkOptions) {
    this.#options = options;
    this.#cache = new EventCache(options.clock);
    this.#slicer = new TimeSlicer(options.clock);
  }

  /** Caches a discovery event, and delivers it if this member owns the node. */
  handle(event: NodeEvent): void {
    const partition = partitionOf(event.node.identity);
    this.#cache.add(partition, event);
    if (this.#isCurrent(partition)) this.#options.intake.handle(event);
  }

  /** Returns true if this member owns the node and has applied all its events, so that it may judge a confirmation. */
  isCurrent(identity: Identity): boolean {
    return this.#isCurrent(partitionOf(identity));
  }

  /** After a lapse, stays false until this member has read the pause and replayed the events that it missed. */
  get mayStartRuns(): boolean {
    return this.#options.membership.hasLease && this.#hasResumed;
  }

  canWork(): boolean {
    return this.#options.canWork();
  }

  leaseChanged(isValid: boolean): void {
    const { membership, scheduler } = this.#options;
    // Nothing expires during an outage, because no member may have acted on it.
    this.#purging.abort();
    this.#hasResumed = false;
    this.#leaseChanges += 1;
    this.#options.onLeaseChange();
    if (!isValid) {
      this.#hasLateEvents ||= this.#options.eventLog.hasUnwritten();
      scheduler.leaseChanged();
      return;
    }
    this.#startPurging();
    this.start(membership.partitions);
    void this.#resume(this.#leaseChanges);
  }

  restore(partitions: readonly number[]): Promise<void> {
    return this.#options.state.restore(partitions);
  }

  start(partitions: readonly number[]): void {
    for (const partition of partitions) {
      if (this.#behind.has(partition)) continue;
      this.#behind.add(partition);
      void this.#slicer.run(() => this.#replay(partition));
    }
  }

  stop(partitions: readonly number[]): void {
    const stopped = new Set(partitions);
    const isStopped = (identity: Identity) => stopped.has(partitionOf(identity));
    this.#options.scheduler.dropUnassigned(isStopped);
    this.#options.confirmations.forget(isStopped);
    this.#options.updater?.forget(isStopped);
  }

  busy(): ReadonlySet<number> {
    const { scheduler, updater } = this.#options;
    return new Set([...scheduler.leaving, ...(updater?.leaving ?? [])].map(partitionOf));
  }

  flush(): Promise<void> {
    return this.#options.state.flush();
  }

  forget(partitions: readonly number[]): void {
    this.#options.state.forget(partitions);
    // Late events can follow those of the nodes' next owner. The gap makes subscribers replace their outdated summaries.
    if (this.#hasLateEvents) this.#options.eventLog.appendGap();
    this.#hasLateEvents = false;
  }

  #isCurrent(partition: number): boolean {
    const { membership } = this.#options;
    return membership.isAssigned(partition) && membership.hasLease && !this.#behind.has(partition);
  }

  async #resume(leaseChanges: number): Promise<void> {
    const { refreshPause, scheduler, clock } = this.#options;
    if (leaseChanges !== this.#leaseChanges) return;
    try {
      await refreshPause();
    } catch {
      clock.setTimer(retryMs, () => void this.#resume(leaseChanges));
      return;
    }
    await this.#slicer.run(() => {
      if (leaseChanges !== this.#leaseChanges) return;
      this.#hasResumed = true;
      this.#hasLateEvents = false;
      scheduler.leaseChanged();
    });
  }

  #replay(partition: number): void {
    const { intake } = this.#options;
    this.#behind.delete(partition);
    if (!this.#isCurrent(partition)) return;
    for (const { provisioned, latest } of this.#cache.of(partition)) {
      const isOutdated = latest !== undefined;
      if (provisioned !== undefined) intake.handle({ ...provisioned, isReplayed: true }, isOutdated);
      if (latest !== undefined) intake.handle(latest);
    }
  }

  #startPurging(): void {
    const { clock, staleness } = this.#options;
    this.#purging = new AbortController();
    const { signal } = this.#purging;
    void repeat({ clock, signal }, { everyMs: purgeIntervalMs, waitsFirst: true }, () => {
      for (const partition of allPartitions) {
        void this.#slicer.run(() => this.#cache.purge(partition, (at) => staleness.isStale(at)));
      }
    });
  }
}

/** The work of the only instance. Its partitions never move, so its scheduler needs no restriction. */
export const soleWork: MemberWork = {
  canWork: () => true,
  leaseChanged: () => {},
  restore: async () => {},
  start: () => {},
  stop: () => {},
  busy: () => new Set(),
  flush: async () => {},
  forget: () => {},
};
