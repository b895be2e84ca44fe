// Tracks the site and run that have locked the node. Uses monotonic time in memory, and wall-clock time on
// disk so that the next boot can restore the lock.

import type { Clock } from '../../async/clock.ts';
import { type NodeState, type StoredLockHolder, withLockHolder } from '../state/node-state.ts';
import type { LockHolder } from './call.ts';

/** How many other sites' fences are kept. */
const maxFormerSites = 7;

/** How far the persisted time of the last call may lag. This avoids a disk write for each call. */
const maxPersistLagMs = 10_000;

export class SiteLock {
  readonly #clock: Clock;
  #holder: LockHolder | undefined;
  /** The last holders from other sites, most recent first. */
  #former: readonly LockHolder[];

  /** @param stored the holders that an earlier boot persisted, or undefined to start unlocked */
  constructor(clock: Clock, stored: Pick<NodeState, 'lockHolder' | 'formerLockHolders'> | undefined) {
    this.#clock = clock;
    const fromStored = (holder: StoredLockHolder): LockHolder => {
      const idleMs = Math.max(0, clock.now() - holder.lastCallAt);
      return { ...holder, lastCallAt: clock.monotonic() - idleMs };
    };
    this.#holder = stored?.lockHolder && fromStored(stored.lockHolder);
    this.#former = stored?.formerLockHolders.map(fromStored) ?? [];
  }

  get current(): LockHolder | undefined {
    return this.#holder;
  }

  /** Returns the most recent holder from a site, or undefined if there is none. */
  lastHolderOf(site: string): LockHolder | undefined {
    return this.#holder?.site === site ? this.#holder : this.#former.find((each) => each.site === site);
  }

  /** Gives the lock to the run of an admitted call. */
  acquire(holder: Omit<LockHolder, 'lastCallAt'>): void {
    if (this.#holder !== undefined && this.#holder.site !== holder.site) {
      const others = [this.#holder, ...this.#former].filter(({ site }) => site !== holder.site);
      this.#former = others.slice(0, maxFormerSites);
    }
    this.#holder = { lastCallAt: this.#clock.monotonic(), ...holder };
  }

  /** Returns the state with the current lock holders. */
  applyTo(state: NodeState): NodeState {
    if (this.#holder === undefined) return state;
    const toStored = (holder: LockHolder): StoredLockHolder => ({
      ...holder,
      lastCallAt: this.#lastCallWallTime(holder),
    });
    return withLockHolder(state, toStored(this.#holder), this.#former.map(toStored));
  }

  /** Like {@link applyTo}, but returns the same object if its holder is recent enough. */
  applyIfStale(state: NodeState): NodeState {
    const { lockHolder } = state;
    const upToDate =
      this.#holder !== undefined &&
      lockHolder?.site === this.#holder.site &&
      lockHolder.fence === this.#holder.fence &&
      this.#lastCallWallTime(this.#holder) - lockHolder.lastCallAt < maxPersistLagMs;
    return upToDate ? state : this.applyTo(state);
  }

  #lastCallWallTime({ lastCallAt }: LockHolder): number {
    return this.#clock.now() - (this.#clock.monotonic() - lastCallAt);
  }
}
