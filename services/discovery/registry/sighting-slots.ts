// Assigns each live node to a slot of the interval by hashing its identity. Each node is then sighted once per
// interval, and nodes that arrived together are spread out.

import type { Lease } from './lease.ts';

export class SightingSlots {
  readonly #slots: readonly Set<Lease>[];

  /** @param count the number of slots per interval, at least 1 */
  constructor(count: number) {
    this.#slots = Array.from({ length: count }, () => new Set<Lease>());
  }

  get count(): number {
    return this.#slots.length;
  }

  add(lease: Lease): void {
    this.#slotOf(lease)?.add(lease);
  }

  remove(lease: Lease): void {
    this.#slotOf(lease)?.delete(lease);
  }

  /** Returns the live nodes in a slot. `index` starts at 0. */
  members(index: number): Iterable<Lease> {
    return this.#slots[index] ?? [];
  }

  #slotOf(lease: Lease): Set<Lease> | undefined {
    return this.#slots[hash(lease.identity) % this.#slots.length];
  }
}

/** FNV-1a. */
function hash(text: string): number {
  let value = 0x811c9dc5;
  for (let index = 0; index < text.length; index++) {
    value = Math.imul(value ^ text.charCodeAt(index), 0x01000193);
  }
  return value >>> 0;
}
