// A size-bounded TTL cache of boots that were just upgraded. Their hosts are released, so without it a late sighting
// of the old boot would start another run.

import type { Clock } from '../../../shared/async/clock.js';
import { TtlCache } from '../../../shared/async/ttl-cache.js';
import type { BootId, Identity } from '../../../shared/model/identity.js';

export interface UpgradedBootsLimits {
  readonly maxEntries: number;
  readonly ttlMs: number;
}

const upgradedBootsLimits: UpgradedBootsLimits = { maxEntries: 100_000, ttlMs: 60_000 };

export class UpgradedBoots {
  readonly #boots: TtlCache<string, true>;

  constructor(clock: Clock, limits: UpgradedBootsLimits = upgradedBootsLimits) {
    this.#boots = new TtlCache(clock, { maxEntries: limits.maxEntries, ttlMs: limits.ttlMs });
  }

  get size(): number {
    return this.#boots.size;
  }

  add(identity: Identity, boot: BootId): void {
    this.#boots.set(keyOf(identity, boot), true);
  }

  /** Returns true if the boot was upgraded within the TTL, in which case its events must be ignored. */
  has(identity: Identity, boot: BootId): boolean {
    return this.#boots.get(keyOf(identity, boot)) !== undefined;
  }

  stopPurging(): void {
    this.#boots.stopPurging();
  }
}

/** The key is unambiguous because identities cannot contain spaces. */
function keyOf(identity: Identity, boot: BootId): string {
  return `${identity} ${boot}`;
}
