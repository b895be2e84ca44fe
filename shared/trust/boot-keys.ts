// Caches boot public keys by certificate hash. Nodes report repeatedly, and parsing a certificate takes as
// long as verifying a signature.

import { createPublicKey, KeyObject, type webcrypto } from 'node:crypto';
import type { Clock } from '../async/clock.ts';
import { TtlCache } from '../async/ttl-cache.ts';

/** Matches the lease of nodes with the longest report interval. */
const ttlMs = 1_800_000;

/**
 * Keys beyond this count are stored as JWK. A KeyObject uses 1 to 3 kB and a JWK a tenth of that, but
 * importing a JWK nearly doubles verification time. Small fleets, which report most often, stay below the
 * limit.
 */
const maxParsedKeys = 2_000;

/** A size-bounded cache with a TTL. */
export class BootKeyCache {
  readonly #cache: TtlCache<string, KeyObject | webcrypto.JsonWebKey>;

  /** @param capacity should cover all boots. Nodes report in rotation, so a smaller cache rarely hits. */
  constructor(clock: Clock, capacity: number) {
    this.#cache = new TtlCache(clock, { maxEntries: capacity, ttlMs });
  }

  get size(): number {
    return this.#cache.size;
  }

  /** @param certificateSha256 lower case hex */
  get(certificateSha256: string): KeyObject | undefined {
    const key = this.#cache.get(certificateSha256);
    return key === undefined || key instanceof KeyObject ? key : createPublicKey({ format: 'jwk', key });
  }

  /**
   * Stores a key or refreshes its TTL, and evicts the least recently used key if the cache is full. RSA keys
   * are not cached, because they are large and boots do not need them.
   */
  use(certificateSha256: string, key: KeyObject): void {
    if (key.asymmetricKeyType === 'rsa') return;
    const entry =
      this.#cache.get(certificateSha256) ?? (this.size < maxParsedKeys ? key : key.export({ format: 'jwk' }));
    this.#cache.set(certificateSha256, entry);
  }
}
