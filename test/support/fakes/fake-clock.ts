// A fake clock that only advances when a test calls `advance`.

import type { Clock, Timer } from '../../../shared/async/clock.ts';

interface Pending {
  readonly at: number;
  readonly order: number;
  readonly callback: () => void;
}

export class FakeClock implements Clock {
  #monotonic = 0;
  #wall: number;
  #order = 0;
  readonly #pending = new Set<Pending>();
  /** Awaited before time advances. Override it if pending work needs more than one event-loop iteration. */
  settled: () => Promise<void> = settle;

  constructor(wall = Date.UTC(2030, 0, 1)) {
    this.#wall = wall;
  }

  now(): number {
    return this.#wall;
  }

  monotonic(): number {
    return this.#monotonic;
  }

  setTimer(ms: number, callback: () => void): Timer {
    const entry: Pending = { at: this.#monotonic + Math.max(ms, 0), order: this.#order++, callback };
    this.#pending.add(entry);
    return { cancel: () => this.#pending.delete(entry) };
  }

  get pendingTimers(): number {
    return this.#pending.size;
  }

  /** Advances time, firing timers in order and letting promises settle after each. */
  async advance(ms: number): Promise<void> {
    const end = this.#monotonic + ms;
    for (;;) {
      await this.settled();
      const next = this.#earliest(end);
      if (next === undefined) break;
      this.#pending.delete(next);
      this.#moveTo(Math.max(next.at, this.#monotonic));
      next.callback();
    }
    this.#moveTo(end);
    await this.settled();
  }

  /** Changes only the wall clock, as an operator or NTP would. */
  jumpWall(ms: number): void {
    this.#wall += ms;
  }

  #moveTo(monotonic: number): void {
    this.#wall += monotonic - this.#monotonic;
    this.#monotonic = monotonic;
  }

  #earliest(end: number): Pending | undefined {
    let found: Pending | undefined;
    for (const entry of this.#pending) {
      if (entry.at > end) continue;
      if (
        found === undefined ||
        entry.at < found.at ||
        (entry.at === found.at && entry.order < found.order)
      ) {
        found = entry;
      }
    }
    return found;
  }
}

/** Waits one event-loop iteration, so that pending promise callbacks run. */
export function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
