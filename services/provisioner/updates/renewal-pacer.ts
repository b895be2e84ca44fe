// Rate-limits renewals, so that no backlog, wrong clock or forged report runs the hooks of a whole fleet at once.

import { LRUCache } from 'lru-cache';
import { TokenBucket } from '../../../shared/async/token-bucket.js';
import type { Identity } from '../../../shared/model/identity.js';
import type { Renewal } from './next-renewal.js';

/** The whole fleet could renew in `drainShare` of the time that its credentials have left. */
const regular = { burst: 20, drainShare: 1 / 4 };
/** One a minute, or the whole fleet in `drainMs` if that is faster. */
const earlyInFleet = { burst: 10, refillMs: 60_000, drainMs: 12 * 3_600_000 };
const earlyOnNode = { burst: 3, refillMs: 3_600_000 };

export class RenewalPacer {
  /** One for each power of two of the remaining time, so that long lifetimes never delay short ones. */
  readonly #regular = new Map<number, TokenBucket>();
  readonly #early = new TokenBucket(earlyInFleet.burst);
  readonly #earlyByNode = new LRUCache<Identity, TokenBucket>({ maxSize: 100_000, sizeCalculation: () => 1 });

  /**
   * Returns false if the renewal must wait for a later check-in.
   *
   * @param now monotonic milliseconds
   */
  admit(identity: Identity, { timing, remainingMs }: Renewal, fleetSize: number, now: number): boolean {
    if (timing === 'EARLY') return this.#admitEarly(identity, fleetSize, now);
    // A retry has had its own delay, and must not use up the rate of other nodes.
    if (timing === 'RETRY' || remainingMs <= 0) return true;
    const power = Math.floor(Math.log2(remainingMs));
    const bucket = this.#regular.get(power) ?? new TokenBucket(regular.burst);
    this.#regular.set(power, bucket);
    return bucket.take((2 ** power * regular.drainShare) / fleetSize, now);
  }

  #admitEarly(identity: Identity, fleetSize: number, now: number): boolean {
    const own = this.#earlyByNode.get(identity) ?? new TokenBucket(earlyOnNode.burst);
    const refillMs = Math.min(earlyInFleet.refillMs, earlyInFleet.drainMs / fleetSize);
    if (!own.has(earlyOnNode.refillMs, now) || !this.#early.take(refillMs, now)) return false;
    this.#earlyByNode.set(identity, own);
    return own.take(earlyOnNode.refillMs, now);
  }
}
