// The boots that nodes have left, or are about to leave, for another release. Their records are gone, so that late
// sightings of them would be taken for nodes that wait (design, section 5). Bounded in number and in time.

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

  /** Remembers for a minute a boot that a run has upgraded. */
  add(identity: Identity, boot: BootId): void {
    this.#boots.set(keyOf(identity, boot), true);
  }

  /** Whether a sighting of this boot says nothing: it was upgraded within the last minute. */
  has(identity: Identity, boot: BootId): boolean {
    return this.#boots.get(keyOf(identity, boot)) !== undefined;
  }

  stopPurging(): void {
    this.#boots.stopPurging();
  }
}

/** No identity has a space in it. */
function keyOf(identity: Identity, boot: BootId): string {
  return `${identity} ${boot}`;
}
