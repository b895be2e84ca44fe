// Tracks a node's recent boots, so that a late event from a replaced boot is not mistaken for a new boot.

import type { BootId } from '../../../../shared/model/identity.ts';

/** How a boot relates to the boots that a host has seen. */
export type BootRelation = 'CURRENT' | 'REPLACED' | 'NEW';

const maxBoots = 8;

/** The last {@link maxBoots} boots of one node. The newest is the current boot. */
export class Boots {
  /** Oldest first. */
  readonly #seen: BootId[];

  constructor(first: BootId) {
    this.#seen = [first];
  }

  get current(): BootId | undefined {
    return this.#seen.at(-1);
  }

  relation(boot: BootId): BootRelation {
    if (boot === this.current) return 'CURRENT';
    return this.#seen.includes(boot) ? 'REPLACED' : 'NEW';
  }

  /** Adds a new boot as the current one. Does nothing if the boot is already known. */
  add(boot: BootId): void {
    if (this.#seen.includes(boot)) return;
    this.#seen.push(boot);
    if (this.#seen.length > maxBoots) this.#seen.shift();
  }

  /** Makes a boot current even if it was replaced. Use this when the node itself has just reported the boot. */
  makeCurrent(boot: BootId): void {
    const at = this.#seen.indexOf(boot);
    if (at >= 0) this.#seen.splice(at, 1);
    this.add(boot);
  }

  /** Inserts a boot directly after `predecessor`, which may no longer be current. */
  insertAfter(predecessor: BootId, boot: BootId): void {
    if (this.#seen.includes(boot)) return;
    const at = this.#seen.indexOf(predecessor);
    this.#seen.splice(at + 1, 0, boot);
    if (this.#seen.length > maxBoots) this.#seen.shift();
  }
}
