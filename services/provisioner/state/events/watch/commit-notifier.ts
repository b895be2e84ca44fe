// Batches committed events for subscribers, because a large message costs little more to send than a small one.

import type { Clock, Timer } from '../../../../../shared/async/clock.ts';
import type { EventLogReader } from '../../../model/log-reader.ts';
import { maxBatchEvents } from './log-slice.ts';

/** Minimum time between a flush and the next flush of a partial batch. */
export const lingerMs = 100;

/**
 * Flushes full batches immediately, and a partial batch once `lingerMs` have passed since the previous flush.
 * All watches of a log share one instance.
 */
export class CommitNotifier {
  readonly #log: EventLogReader;
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  readonly #unsubscribe: () => void;
  #logId: string;
  #flushed: number;
  #flushedAt = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(log: EventLogReader, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
    this.#logId = log.logId;
    this.#flushed = log.last;
    this.#unsubscribe = log.onCommitted(() => this.#onCommitted());
  }

  /** Sequence number of the last event that watches may send. */
  get flushed(): number {
    return this.#flushed;
  }

  /** Calls `listener` after each flush. Returns a function that removes the listener. */
  onFlush(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#unsubscribe();
    this.#timer?.cancel();
  }

  #onCommitted(): void {
    const { logId, last } = this.#log;
    if (logId !== this.#logId) {
      this.#logId = logId;
      this.#flush(last);
    }
    const pending = last - this.#flushed;
    if (pending <= 0) return;
    if (this.#listeners.size === 0 || this.#remainingLingerMs <= 0) this.#flush(last);
    else if (pending >= maxBatchEvents) this.#flush(last - (pending % maxBatchEvents));
    if (this.#flushed < last) {
      this.#timer ??= this.#clock.setTimer(this.#remainingLingerMs, () => this.#flush(this.#log.last));
    }
  }

  get #remainingLingerMs(): number {
    return this.#flushedAt + lingerMs - this.#clock.monotonic();
  }

  #flush(sequence: number): void {
    this.#flushed = sequence;
    if (this.#listeners.size > 0) this.#flushedAt = this.#clock.monotonic();
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const listener of this.#listeners) listener();
  }
}
