// Stores all leases and counts them by phase and by source. Change a counted field only through `change`, so that
// the counts stay correct.

import type { Identity } from '../../../shared/model/identity.ts';
import type { Lease, LeasePhase } from './lease.ts';
import type { SightingSlots } from './sighting-slots.ts';

export class LeaseTable {
  readonly #leases = new Map<Identity, Lease>();
  readonly #phases: Record<LeasePhase, number> = { PROVISIONING: 0, CONFIGURED: 0, GONE: 0 };
  readonly #origins = new Map<string, number>();
  readonly #slots: SightingSlots;
  #reporting = 0;
  #checkingIn = 0;

  constructor(slots: SightingSlots) {
    this.#slots = slots;
  }

  get(identity: Identity): Lease | undefined {
    return this.#leases.get(identity);
  }

  add(lease: Lease): void {
    this.#leases.set(lease.identity, lease);
    this.#count(lease, 1);
  }

  /** Runs `change`, which mutates the lease, and updates the counts. */
  change(lease: Lease, change: () => void): void {
    this.#count(lease, -1);
    change();
    this.#count(lease, 1);
  }

  remove(lease: Lease): void {
    this.#leases.delete(lease.identity);
    this.#count(lease, -1);
  }

  /**
   * Yields the live nodes, which are those in provisioning mode. The table may change during iteration: every
   * lease that remains is yielded, and no removed one is.
   */
  *live(): Generator<Lease> {
    for (const lease of this.#leases.values()) {
      if (lease.phase === 'PROVISIONING') yield lease;
    }
  }

  /** Yields the leases in every phase. */
  all(): Iterable<Lease> {
    return this.#leases.values();
  }

  count(phase: LeasePhase): number {
    return this.#phases[phase];
  }

  /** The number of nodes that send reports, excluding probed nodes and those whose check-ins are routine. */
  get reporting(): number {
    return this.#reporting;
  }

  /** The number of nodes whose check-ins are routine. */
  get checkingIn(): number {
    return this.#checkingIn;
  }

  /** Returns the number of reporting nodes from one source. */
  countFrom(origin: string): number {
    return this.#origins.get(origin) ?? 0;
  }

  #count(lease: Lease, by: 1 | -1): void {
    this.#phases[lease.phase] += by;
    if (lease.phase === 'PROVISIONING') {
      if (by === 1) this.#slots.add(lease);
      else this.#slots.remove(lease);
    }
    if (lease.phase === 'GONE' || lease.source === 'PROBED') return;
    if (lease.checkIn?.routine) this.#checkingIn += by;
    else this.#reporting += by;
    const fromOrigin = this.countFrom(lease.origin) + by;
    if (fromOrigin === 0) this.#origins.delete(lease.origin);
    else this.#origins.set(lease.origin, fromOrigin);
  }
}
