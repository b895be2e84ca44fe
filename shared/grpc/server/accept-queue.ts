// Admission control for new connections. Limits how many are served concurrently, serves sources round-robin,
// and sheds connections that have waited too long. A queued socket costs far less than a session. Without
// shedding, an overloaded server would spend all its time on callers that have already timed out.

import type { Clock, Timer } from '../../async/clock.ts';

/** The part of a socket that the queue uses. */
export interface Connection {
  once(event: 'close', listener: () => void): unknown;
  destroy(): unknown;
}

export interface AcceptQueueOptions<T> {
  readonly clock: Clock;
  /**
   * Bounds for the adaptive concurrency limit. An admitted connection holds a slot until it closes, is
   * released or has been open for a second. The limit falls when the event loop lags, and otherwise rises while
   * all slots are taken.
   */
  readonly concurrency: { readonly min: number; readonly max: number };
  /** Returns the key by which connections are grouped for round-robin. */
  readonly sourceOf: (connection: T) => string;
  /** Called for each connection that is shed. */
  readonly onShed: () => void;
}

/**
 * A connection gives up its slot after this much service time. Event-loop lag does not count, because an
 * overloaded process must not admit more connections.
 */
const slotTimeoutMs = 1000;

// Callers time out after a few seconds, so there is no point in queueing for longer.
/** The time that a connection to `listen_nodes` waits to be served. @limit discovery The connection is closed. */
const maxWaitMs = 2000;

/**
 * The connections to `listen_nodes` that wait to be served.
 * @limit discovery The oldest from the busiest address is closed.
 */
const maxWaiting = 4096;

const sweepIntervalMs = 100;

/** A sweep that is delayed by more than this indicates overload. */
const maxSweepLagMs = 50;

/** Multipliers for the concurrency limit, applied at each sweep. */
const decreaseFactor = 0.7;
const increaseFactor = 1.25;

interface Waiter<T> {
  readonly connection: T;
  /** Monotonic milliseconds. */
  readonly since: number;
}

export class AcceptQueue<T extends Connection> {
  readonly #options: AcceptQueueOptions<T>;
  readonly #admit: (connection: T) => void;
  /** Connections that hold a slot, with their admission time on `#serviceTime`, oldest first. */
  readonly #active = new Map<T, number>();
  /** One FIFO queue per source. The map's order is the round-robin order. */
  readonly #queues = new Map<string, Waiter<T>[]>();
  #waiting = 0;
  #limit: number;
  #isPaused = false;
  #timer: Timer | undefined;
  /** Elapsed milliseconds, excluding event-loop lag: it advances by at most one interval per sweep. */
  #serviceTime = 0;
  #lastTickAt: number;

  constructor(options: AcceptQueueOptions<T>, admit: (connection: T) => void) {
    this.#options = options;
    this.#admit = admit;
    this.#limit = options.concurrency.min;
    this.#lastTickAt = options.clock.monotonic();
  }

  /** Queues a connection, which is later either admitted or shed. */
  enter(connection: T): void {
    const { clock, sourceOf } = this.#options;
    const source = sourceOf(connection);
    const waiter = { connection, since: clock.monotonic() };
    this.#queues.getOrInsert(source, []).push(waiter);
    this.#waiting++;
    if (this.#waiting > maxWaiting) this.#shedOldest(this.#busiestSource());
    this.#admitWaiting();
  }

  /** Frees the slot of a connection that has been served and stays open. */
  release(matches: (connection: T) => boolean): void {
    for (const connection of this.#active.keys()) if (matches(connection)) this.#active.delete(connection);
    this.#admitWaiting();
  }

  /** Stops admission until `resume`. Connections that wait are still shed. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#admitWaiting();
  }

  /** Closes all waiting connections. */
  close(): void {
    for (const { connection } of [...this.#queues.values()].flat()) connection.destroy();
    this.#queues.clear();
    this.#waiting = 0;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #admitWaiting(): void {
    const { clock } = this.#options;
    // Without a pending sweep, nothing has waited since the last one, so all elapsed time counts.
    if (this.#timer === undefined) this.#advanceServiceTime(Number.POSITIVE_INFINITY);
    for (const [connection, since] of this.#active) {
      if (this.#serviceTime - since < slotTimeoutMs) break;
      this.#active.delete(connection);
    }
    while (!this.#isPaused && this.#waiting > 0 && this.#active.size < this.#limit) this.#admitNext();
    if (this.#waiting > 0) this.#timer ??= clock.setTimer(sweepIntervalMs, () => this.#sweep());
  }

  #advanceServiceTime(maxMs: number): void {
    const now = this.#options.clock.monotonic();
    this.#serviceTime += Math.min(now - this.#lastTickAt, maxMs);
    this.#lastTickAt = now;
  }

  #admitNext(): void {
    const [source] = this.#queues.keys();
    const connection = source === undefined ? undefined : this.#dequeue(source);
    if (source === undefined || connection === undefined) return;
    this.#moveToBack(source);
    this.#active.set(connection, this.#serviceTime);
    connection.once('close', () => {
      if (this.#active.delete(connection)) this.#admitWaiting();
    });
    this.#admit(connection);
  }

  /** Adjusts the limit and sheds connections that have waited too long. */
  #sweep(): void {
    this.#adjustLimit(this.#options.clock.monotonic() - this.#lastTickAt - sweepIntervalMs);
    this.#advanceServiceTime(sweepIntervalMs);
    this.#timer = undefined;
    const cutoff = this.#options.clock.monotonic() - maxWaitMs;
    for (const [source, queue] of this.#queues) {
      while (queue[0] !== undefined && queue[0].since < cutoff) this.#shedOldest(source);
    }
    this.#admitWaiting();
  }

  /** Lowers the limit if the sweep was late, and otherwise raises it if all slots are taken. */
  #adjustLimit(lagMs: number): void {
    const { min, max } = this.#options.concurrency;
    if (lagMs > maxSweepLagMs) this.#limit = Math.max(Math.floor(this.#limit * decreaseFactor), min);
    else if (this.#active.size >= this.#limit)
      this.#limit = Math.min(Math.ceil(this.#limit * increaseFactor), max);
  }

  #busiestSource(): string {
    // If every source has one waiter, the first is the oldest. This avoids a scan for each new connection.
    const [first = ''] = this.#queues.keys();
    if (this.#waiting === this.#queues.size) return first;
    let busiest = '';
    let maxLength = 0;
    for (const [source, { length }] of this.#queues) {
      if (length > maxLength) [busiest, maxLength] = [source, length];
    }
    return busiest;
  }

  #shedOldest(source: string): void {
    this.#dequeue(source)?.destroy();
    this.#options.onShed();
  }

  /** Removes and returns a source's oldest connection. */
  #dequeue(source: string): T | undefined {
    const queue = this.#queues.get(source);
    const first = queue?.shift();
    if (queue?.length === 0) this.#queues.delete(source);
    if (first !== undefined) this.#waiting--;
    return first?.connection;
  }

  #moveToBack(source: string): void {
    const queue = this.#queues.get(source);
    if (queue === undefined) return;
    this.#queues.delete(source);
    this.#queues.set(source, queue);
  }
}
