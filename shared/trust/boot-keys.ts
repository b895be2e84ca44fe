// The keys of the boots that report, by their certificates: to read a certificate takes as long as to verify a signature,
// and boots say again and again that they are there.

import { createPublicKey, type JsonWebKey, KeyObject } from 'node:crypto';
import type { Clock } from '../clock.js';
import { OldestFirst } from '../oldest-first.js';

/** How long a key is kept that is not asked for: as long as the lease of boots that say seldom that they are there. Milliseconds. */
const keptMs = 1_800_000;

/**
 * A key that is ready for use takes 1 to 3 kB. A JWK takes a tenth of that, but reading it nearly doubles
 * the time to verify. So many are kept ready: small fleets are those that report most often.
 */
const mostReady = 2_000;

interface Kept {
  readonly key: KeyObject | JsonWebKey;
  /** Monotonic. */
  readonly usedAt: number;
}

/** Bounded in number and in time. */
export class BootKeys {
  readonly #clock: Clock;
  readonly #capacity: number;
  readonly #kept = new OldestFirst<string, Kept>();

  /** @param capacity how many are kept: fewer than there are boots are of little use, for each comes round in its turn */
  constructor(clock: Clock, capacity: number) {
    this.#clock = clock;
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#kept.size;
  }

  /** @param certificateSha256 lower case hex */
  get(certificateSha256: string): KeyObject | undefined {
    const key = this.#kept.get(certificateSha256)?.key;
    return key === undefined || key instanceof KeyObject ? key : createPublicKey({ format: 'jwk', key });
  }

  /**
   * Notes that a key is in use. Where there are too many, the one that was not used for longest is forgotten. RSA keys are
   * large, and nobody needs them for a boot: they are read anew each time.
   */
  use(certificateSha256: string, key: KeyObject): void {
    if (key.asymmetricKeyType === 'rsa') return;
    const kept =
      this.#kept.get(certificateSha256)?.key ?? (this.size < mostReady ? key : key.export({ format: 'jwk' }));
    this.#kept.set(certificateSha256, { key: kept, usedAt: this.#clock.monotonic() });
    if (this.#kept.size > this.#capacity) this.#forgetOldest();
  }

  /** Forgets keys that were not used of late. */
  tick(): void {
    const until = this.#clock.monotonic() - keptMs;
    while ((this.#kept.oldest?.value.usedAt ?? Number.POSITIVE_INFINITY) <= until) this.#forgetOldest();
  }

  #forgetOldest(): void {
    const { oldest } = this.#kept;
    if (oldest !== undefined) this.#kept.delete(oldest.key);
  }
}
