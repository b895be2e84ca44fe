// A bounded pool of places with a waiting line. Members that were refused try again later, so the pool cannot hand a
// place over; it reserves free places for the front of the line instead. Source addresses play no part, because
// thousands of nodes may share one.

import type { Clock } from '../../../shared/async/clock.ts';

/**
 * The share of the pool that can be reserved. Reserved places stay empty until their members return, so the rest
 * goes to any caller to keep the provisioner busy.
 */
const reservedShare = 0.25;

/** A member leaves the line if it is this late for its next attempt. */
const graceMs = 10_000;

interface Waiter {
  /** Monotonic milliseconds. */
  readonly since: number;
  dueAt: number;
}

export class StreamPool<Member> {
  readonly #size: number;
  readonly #clock: Clock;
  readonly #onEvicted: (member: Member) => void;
  readonly #held = new Set<Member>();
  /** Members that give way on demand, longest idle first. */
  readonly #idle = new Set<Member>();
  /** In order of first refusal. */
  readonly #line = new Map<Member, Waiter>();

  /** @param onEvicted is called after an idle member has lost its place */
  constructor(size: number, clock: Clock, onEvicted: (member: Member) => void) {
    this.#size = size;
    this.#clock = clock;
    this.#onEvicted = onEvicted;
  }

  get held(): number {
    return this.#held.size;
  }

  /** The members with a place that do not give way. */
  get busy(): number {
    return this.#held.size - this.#idle.size;
  }

  get waiting(): number {
    return this.#line.size;
  }

  get free(): number {
    return this.#size - this.#held.size;
  }

  has(member: Member): boolean {
    return this.#held.has(member);
  }

  /** Gives the member a place, evicting an idle one if necessary. Otherwise it keeps or gets a position in line. */
  request(member: Member): boolean {
    if (this.has(member)) return true;
    const now = this.#clock.monotonic();
    this.#line.getOrInsert(member, { since: now, dueAt: now });
    this.#evictIdle();
    if (!this.#isTurnOf(member)) return false;
    this.#line.delete(member);
    this.#held.add(member);
    return true;
  }

  /** Gives the member a place only if no waiting member needs it. The member does not wait in line. */
  requestSpare(member: Member): boolean {
    this.#line.delete(member);
    if (this.free > this.waiting) this.#held.add(member);
    return this.has(member);
  }

  /** Like {@link requestSpare}, but evicts the first idle member that `givesWay` accepts if there is no spare place. */
  displace(member: Member, givesWay: (idle: Member) => boolean): boolean {
    if (this.requestSpare(member)) return true;
    for (const idle of this.#idle) {
      if (!givesWay(idle)) continue;
      this.remove(idle);
      this.#onEvicted(idle);
      return this.requestSpare(member);
    }
    return false;
  }

  /** Records when a waiting member will try again. */
  expect(member: Member, inMs: number): void {
    const waiter = this.#line.get(member);
    if (waiter !== undefined) waiter.dueAt = this.#clock.monotonic() + inMs;
  }

  /** Returns how long the member has been in line, or 0. */
  waitedMs(member: Member): number {
    const now = this.#clock.monotonic();
    return now - (this.#line.get(member)?.since ?? now);
  }

  /** Sets whether a member with a place gives way. If it does and others are waiting, it is evicted at once. */
  setIdle(member: Member, isIdle: boolean): void {
    if (!isIdle) {
      this.#idle.delete(member);
    } else if (this.has(member)) {
      this.#idle.add(member);
      this.#evictIdle();
    }
  }

  /** Frees the member's place or its position in line. */
  remove(member: Member): void {
    this.#held.delete(member);
    this.#idle.delete(member);
    this.#line.delete(member);
  }

  /** Removes overdue members from the line. Call it about once a second. */
  tick(): void {
    const cutoff = this.#clock.monotonic() - graceMs;
    for (const [member, { dueAt }] of this.#line) if (dueAt < cutoff) this.#line.delete(member);
  }

  #evictIdle(): void {
    for (const member of this.#idle) {
      if (this.free >= this.waiting) return;
      this.remove(member);
      this.#onEvicted(member);
    }
  }

  /** True if a place remains after one is reserved for each member that is ahead in line. */
  #isTurnOf(member: Member): boolean {
    const { free } = this;
    if (free > Math.ceil(this.#size * reservedShare)) return true;
    let ahead = 0;
    for (const waiting of this.#line.keys()) {
      if (ahead++ >= free) return false;
      if (waiting === member) return true;
    }
    return false;
  }
}
