// Tracks the unstored changes to node records that no event carries. A replay of the event log cannot recover them.

import type { Identity } from '../../../../shared/model/identity.ts';

export class UnloggedChanges {
  /** The sequence number of each node's last change. */
  readonly #pending = new Map<Identity, number>();
  #last = 0;
  #discarded = 0;

  /** The number of nodes whose changes are not stored yet. */
  get pending(): number {
    return this.#pending.size;
  }

  /** The number of nodes whose changes were discarded, since this process started. */
  get discarded(): number {
    return this.#discarded;
  }

  add(identity: Identity): void {
    this.#last += 1;
    this.#pending.set(identity, this.#last);
  }

  /** Call it before a write. Returns the function to call if the write succeeds. */
  beginWrite(): () => void {
    const last = this.#last;
    return () => {
      for (const [identity, change] of this.#pending) if (change <= last) this.#pending.delete(identity);
    };
  }

  discard(identity: Identity): void {
    if (this.#pending.delete(identity)) this.#discarded += 1;
  }
}
