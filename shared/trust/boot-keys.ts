// The keys of the boots that report, by their certificates: to read a certificate takes as long as to verify a signature,
// and boots say again and again that they are there.

import { createPublicKey, type JsonWebKey, KeyObject } from 'node:crypto';
import type { Clock } from '../async/clock.js';
import { TtlCache } from '../async/ttl-cache.js';

/** How long a key is kept that is not asked for: as long as the lease of boots that say seldom that they are there. Milliseconds. */
const keptMs = 1_800_000;

/**
 * A key that is ready for use takes 1 to 3 kB. A JWK takes a tenth of that, but reading it nearly doubles
 * the time to verify. So many are kept ready: small fleets are those that report most often.
 */
const mostReady = 2_000;

/** Bounded in number and in time. */
export class BootKeyCache {
  readonly #kept: TtlCache<string, KeyObject | JsonWebKey>;

  /** @param capacity how many are kept: fewer than there are boots are of little use, for each comes round in its turn */
  constructor(clock: Clock, capacity: number) {
    this.#kept = new TtlCache(clock, { maxEntries: capacity, ttlMs: keptMs });
  }

  get size(): number {
    return this.#kept.size;
  }

  /** @param certificateSha256 lower case hex */
  get(certificateSha256: string): KeyObject | undefined {
    const key = this.#kept.get(certificateSha256);
    return key === undefined || key instanceof KeyObject ? key : createPublicKey({ format: 'jwk', key });
  }

  /**
   * Notes that a key is in use. Where there are too many, the one that was not used for longest is forgotten. RSA keys are
   * large, and nobody needs them for a boot: they are read anew each time.
   */
  use(certificateSha256: string, key: KeyObject): void {
    if (key.asymmetricKeyType === 'rsa') return;
    const kept =
      this.#kept.get(certificateSha256) ?? (this.size < mostReady ? key : key.export({ format: 'jwk' }));
    this.#kept.set(certificateSha256, kept);
  }
}
