// Rate-limits renewals, so that no backlog, wrong clock or forged report runs the hooks of a whole fleet at once.
//
// Each cause of an early renewal has its own limit in each provisioner. Regular renewals are limited only so that the
// backlog after an outage is spread over a quarter of the time that the credentials have left.

import { LRUCache } from 'lru-cache';
import { TokenBucket } from '../../../../shared/async/token-bucket.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import type { Renewal } from './next-renewal.ts';

/** The whole fleet could renew in `drainShare` of the time that its credentials have left. */
const regular = { burst: 20, drainShare: 1 / 4 };
/** Early renewals: one per `refillMs`, or the whole fleet in `drainMs` if that is faster. */
const earlyInFleet = {
  ROTATION: {
    /**
     * The renewals for a CA rotation that one provisioner starts in a burst.
     * @limit credentials Further nodes wait for a later check-in.
     */
    burst: 20,
    /**
     * The interval between one provisioner's renewals for a CA rotation, after a burst.
     * @limit credentials The node waits for a later check-in.
     */
    refillMs: 1_000,
    /**
     * The time to renew all of one provisioner's nodes in a CA rotation.
     * @limit credentials The provisioner shortens the interval between renewals.
     */
    drainMs: 3_600_000,
  },
  REPAIR: { burst: 10, refillMs: 60_000, drainMs: 12 * 3_600_000 },
  REQUESTED: { burst: 10, refillMs: 600_000, drainMs: 7 * 86_400_000 },
  UNREQUESTED: { burst: 10, refillMs: 600_000, drainMs: 7 * 86_400_000 },
};
const earlyOnNode = { burst: 3, refillMs: 3_600_000 };

export class RenewalPacer {
  readonly #inFleet = new Map<string | number, TokenBucket>();
  readonly #earlyByNode = new LRUCache<string, TokenBucket>({ maxSize: 100_000, sizeCalculation: () => 1 });

  /**
   * Returns false if the renewal must wait for a later check-in.
   *
   * @param now monotonic milliseconds
   */
  admit(identity: Identity, renewal: Renewal, fleetSize: number, now: number): boolean {
    // A retry has had its own delay, and must not use up the rate of other nodes.
    if (renewal.timing === 'RETRY') return true;
    if (renewal.timing === 'REGULAR') return this.#admitInFleet(renewal, fleetSize, now);
    // The steps of a rotation can follow each other within minutes, so each has its own limit.
    const key = identity + (renewal.approval ?? '');
    const own = this.#earlyByNode.get(key) ?? new TokenBucket(earlyOnNode.burst);
    if (!own.has(earlyOnNode.refillMs, now) || !this.#admitInFleet(renewal, fleetSize, now)) return false;
    this.#earlyByNode.set(key, own);
    return own.take(earlyOnNode.refillMs, now);
  }

  #admitInFleet({ timing, remainingMs }: Renewal, fleetSize: number, now: number): boolean {
    if (timing === 'REPAIR' || timing === 'REQUESTED' || timing === 'UNREQUESTED' || timing === 'ROTATION') {
      const { burst, refillMs, drainMs } = earlyInFleet[timing];
      return this.#bucket(timing, burst).take(Math.min(refillMs, drainMs / fleetSize), now);
    }
    if (remainingMs <= 0) return true;
    // Each power of two of the remaining time has a bucket, so that long lifetimes never delay short ones.
    const power = Math.floor(Math.log2(remainingMs));
    return this.#bucket(power, regular.burst).take((2 ** power * regular.drainShare) / fleetSize, now);
  }

  #bucket(key: string | number, burst: number): TokenBucket {
    return this.#inFleet.getOrInsertComputed(key, () => new TokenBucket(burst));
  }
}
