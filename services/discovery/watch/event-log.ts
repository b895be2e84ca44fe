// An in-memory ring buffer of this process's node events.

import { EventEmitter, once } from 'node:events';
import type { NodeEvent } from '../model/node-event.ts';

/** A cursor into the events of one discovery process. */
export interface Position {
  readonly epoch: string;
  readonly revision: number;
}

// Limits the events that a slow watcher keeps in memory after the ring has overwritten them.
/** The events in one WatchNodes message. @limit discovery The others follow in further messages. */
const maxBatchSize = 256;

/** The requested revision has been overwritten, or does not exist yet. */
export class OutOfRangeError extends Error {
  override readonly name = 'OutOfRangeError';
}

export class EventLog {
  /** Identifies this process's log. Revisions are comparable only within one epoch. */
  readonly epoch: string;
  /** The number of watches that are reading the log. */
  watchers = 0;
  readonly #capacity: number;
  /** Revision `r` is at index `(r - 1) % capacity`. */
  readonly #ring: NodeEvent[] = [];
  readonly #emitter = new EventEmitter<{ appended: [] }>().setMaxListeners(0);
  #wakeScheduled = false;
  #last = 0;

  /** @param capacity the number of events to retain */
  constructor(epoch: string, capacity: number) {
    this.epoch = epoch;
    this.#capacity = capacity;
  }

  append(event: NodeEvent): void {
    this.#ring[this.#last % this.#capacity] = event;
    this.#last += 1;
    if (this.#wakeScheduled) return;
    // Readers wake once per event-loop iteration, so that a burst reaches them as one batch.
    this.#wakeScheduled = true;
    setImmediate(() => {
      this.#wakeScheduled = false;
      this.#emitter.emit('appended');
    });
  }

  /** The revision of the newest event, or 0 if there is none. */
  get last(): number {
    return this.#last;
  }

  /** Returns true if all events after the position are still in the buffer. */
  holds(position: Position): boolean {
    const { epoch, revision } = position;
    return epoch === this.epoch && this.#canReadAfter(revision);
  }

  /** @throws OutOfRangeError unless the ring has every event after this revision */
  checkRange(after: number): void {
    if (this.#canReadAfter(after)) return;
    const first = this.#last - this.#ring.length + 1;
    throw new OutOfRangeError(`cannot read after revision ${after}: the log has ${first} to ${this.#last}`);
  }

  /**
   * Returns the next batch of events after a revision, waiting until there is at least one.
   *
   * @throws OutOfRangeError if the next event has been overwritten; the signal's reason if it is aborted
   */
  async read(after: number, signal: AbortSignal): Promise<NodeEvent[]> {
    signal.throwIfAborted();
    while (after === this.#last) {
      await once(this.#emitter, 'appended', { signal }).catch(() => signal.throwIfAborted());
    }
    this.checkRange(after);
    const count = Math.min(this.#last - after, maxBatchSize);
    const start = after % this.#capacity;
    const head = this.#ring.slice(start, start + count);
    return head.concat(this.#ring.slice(0, count - head.length));
  }

  #canReadAfter(revision: number): boolean {
    return revision >= this.#last - this.#ring.length && revision <= this.#last;
  }
}
