// Tracks this member's partitions through takeover and handover, and decides what each heartbeat claims and releases.
//
// A partition is RESTORING while its state is loaded, and then OWNED. To hand it over, the member keeps it DRAINING
// until its runs have ended and its state is stored, and RELEASING until a heartbeat has freed it. It becomes LOST if
// its lease is revoked, and is not claimed again until its runs have ended. For example, when a second member joins,
// half of the first one's partitions drain and are released.

import type { Logger } from '../../../shared/telemetry/logger.ts';
import { allPartitions } from '../model/partition.ts';

/** The work that belongs to partitions. */
export interface PartitionHandler {
  /** Loads the partitions' stored state. If it rejects, the partitions are forgotten and restored again later. */
  restore(partitions: readonly number[]): Promise<void>;
  /** The partitions are now owned. */
  start(partitions: readonly number[]): void;
  /** The partitions are no longer owned. Runs past their point of no return may still be active. */
  stop(partitions: readonly number[]): void;
  /** Returns the stopped partitions that still have an active run. */
  busy(): ReadonlySet<number>;
  /** Stores the events and the records. A failed write of records does not reject, so that it does not block a handover. */
  flush(): Promise<void>;
  /** Discards the partitions' cached and unwritten state. */
  forget(partitions: readonly number[]): void;
}

type Phase = 'RESTORING' | 'OWNED' | 'DRAINING' | 'RELEASING' | 'LOST';

export class Partitions {
  readonly #handler: PartitionHandler;
  readonly #log: Logger;
  readonly #changed: () => void;
  readonly #phases = new Map<number, Phase>();
  /** Partitions whose restore is in progress, which may have been lost since. */
  readonly #restoring = new Set<number>();
  /** The partitions that this member should own, as of the last {@link drain}. */
  #wanted: ReadonlySet<number> = new Set();
  #isFlushing = false;

  /** @param changed called when partitions have become owned or ready for release */
  constructor(handler: PartitionHandler, log: Logger, changed: () => void) {
    this.#handler = handler;
    this.#log = log;
    this.#changed = changed;
  }

  isOwned(partition: number): boolean {
    return this.#phases.get(partition) === 'OWNED';
  }

  get owned(): number[] {
    return this.#inPhase('OWNED');
  }

  get toRelease(): number[] {
    return this.#inPhase('RELEASING');
  }

  /** Omits partitions that are believed to be leased. Otherwise a revocation could go unnoticed. */
  toClaim(wanted: ReadonlySet<number>): number[] {
    return [...wanted].filter((partition) => !this.#phases.has(partition));
  }

  /**
   * Advances every partition after a heartbeat.
   *
   * @param leased the partitions that the store assigns to this member
   * @param wanted the partitions that this member should own
   */
  update(leased: ReadonlySet<number>, wanted: ReadonlySet<number>): void {
    this.#lose(leased);
    const busy = this.#handler.busy();
    for (const partition of this.#inPhase('LOST')) {
      if (!busy.has(partition) && !this.#restoring.has(partition)) this.#phases.delete(partition);
    }
    const added = [...leased].filter((partition) => !this.#phases.has(partition));
    const unwanted = added.filter((partition) => !wanted.has(partition));
    this.#move(unwanted, 'RELEASING');
    void this.#takeOver(added.filter((partition) => wanted.has(partition)));
    this.drain(wanted);
  }

  /** Starts handing over the owned partitions that are not wanted. */
  drain(wanted: ReadonlySet<number>): void {
    this.#wanted = wanted;
    const surplus = this.owned.filter((partition) => !wanted.has(partition));
    this.#move(surplus, 'DRAINING');
    if (surplus.length > 0) this.#handler.stop(surplus);
    void this.#flushDrained();
  }

  #lose(leased: ReadonlySet<number>): void {
    const gone = allPartitions.filter(
      (partition) => !leased.has(partition) && (this.#phases.get(partition) ?? 'LOST') !== 'LOST',
    );
    if (gone.length === 0) return;
    const revoked = gone.filter((partition) => this.#phases.get(partition) !== 'RELEASING');
    this.#move(gone, 'LOST');
    this.#handler.forget(gone);
    if (revoked.length === 0) {
      this.#log.info({ event: 'partitions_released', partitions: gone.length }, 'handed over partitions');
      return;
    }
    this.#handler.stop(revoked);
    this.#log.warn(
      { event: 'partitions_lost', partitions: revoked.length },
      "lost partitions, because this member's lease was revoked",
    );
  }

  async #takeOver(partitions: readonly number[]): Promise<void> {
    if (partitions.length === 0) return;
    this.#move(partitions, 'RESTORING');
    for (const partition of partitions) this.#restoring.add(partition);
    try {
      await this.#handler.restore(partitions);
    } catch (err) {
      this.#log.warn({ event: 'takeover_failed', err }, 'cannot load the state of partitions; trying again');
      this.#move(partitions, 'LOST');
    }
    for (const partition of partitions) this.#restoring.delete(partition);
    const lost = partitions.filter((partition) => this.#phases.get(partition) === 'LOST');
    if (lost.length > 0) {
      this.#handler.forget(lost);
      this.#handler.stop(lost);
    }
    const kept = partitions.filter((partition) => this.#phases.get(partition) === 'RESTORING');
    if (kept.length === 0) return;
    this.#move(kept, 'OWNED');
    // The member may have begun to leave during the restore.
    this.drain(this.#wanted);
    const owned = kept.filter((partition) => this.isOwned(partition));
    if (owned.length > 0) this.#handler.start(owned);
    this.#changed();
  }

  async #flushDrained(): Promise<void> {
    if (this.#isFlushing) return;
    const busy = this.#handler.busy();
    const idle = this.#inPhase('DRAINING').filter((partition) => !busy.has(partition));
    if (idle.length === 0) return;
    this.#isFlushing = true;
    try {
      await this.#handler.flush();
      const flushed = idle.filter((partition) => this.#phases.get(partition) === 'DRAINING');
      // Another member can own them before the heartbeat's reply arrives, so nothing more may be written for them.
      this.#handler.forget(flushed);
      this.#move(flushed, 'RELEASING');
      this.#changed();
    } catch (err) {
      this.#log.warn({ event: 'handover_failed', err }, 'cannot store the state of partitions; trying again');
    } finally {
      this.#isFlushing = false;
    }
  }

  #inPhase(phase: Phase): number[] {
    return allPartitions.filter((partition) => this.#phases.get(partition) === phase);
  }

  #move(partitions: readonly number[], phase: Phase): void {
    for (const partition of partitions) this.#phases.set(partition, phase);
  }
}
