// Tracks the few most recent boots that claimed one contested identity. Entries are keyed by boot ID and
// certificate, so one newcomer cannot affect another's sequence number.

import type { Announcement } from '../model/announcement.ts';
import { type Boot, keyOfBoot } from '../model/boot.ts';

const maxNewcomers = 8;

/** Only the fields needed for sequence checks. Labels are omitted because the sender controls their size. */
type LastAnnouncement = Pick<Announcement, 'source' | 'address' | 'sequence' | 'digest' | 'reply'>;

interface Newcomer {
  last: LastAnnouncement;
  /** The monotonic time of the last CONFLICT event for this newcomer. */
  lastConflictAt: number | undefined;
}

export class Newcomers {
  readonly #known = new Map<string, Newcomer>();

  /** Stores a newcomer's latest announcement. Evicts the oldest newcomer if the table is full. */
  remember(newcomer: Announcement): void {
    const key = keyOfBoot(newcomer);
    const { source, address, sequence, digest, reply } = newcomer;
    const last = { source, address, sequence, digest, reply };
    const known = this.#known.get(key);
    if (known !== undefined && known.last.address === address) {
      known.last = last;
      return;
    }
    this.#known.delete(key);
    this.#known.set(key, { last, lastConflictAt: undefined });
    if (this.#known.size <= maxNewcomers) return;
    for (const oldest of this.#known.keys()) {
      this.#known.delete(oldest);
      return;
    }
  }

  /** Returns the boot's latest announcement, or undefined if the boot is not tracked. */
  last(boot: Boot): LastAnnouncement | undefined {
    return this.#known.get(keyOfBoot(boot))?.last;
  }

  /**
   * Rate-limits CONFLICT events to one per boot every `intervalMs`. If it returns true, it records an event at
   * `now`, which is a monotonic time.
   */
  allowConflictEvent(boot: Boot, now: number, intervalMs: number): boolean {
    const newcomer = this.#known.get(keyOfBoot(boot));
    if (newcomer === undefined) return true;
    if (newcomer.lastConflictAt !== undefined && now - newcomer.lastConflictAt < intervalMs) return false;
    newcomer.lastConflictAt = now;
    return true;
  }
}
