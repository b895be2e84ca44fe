// The events of this process, newest last, as many as the ring holds.

import type { Clock } from '../../../shared/clock.js';
import { MemoryLog } from '../../../shared/replay-log/memory-log.js';
import type { Cursor } from '../../../shared/replay-log/replay-log.js';
import type { NodeEvent } from '../nodes/node-event.js';

/** A place in the events of one discovery process. */
export interface Position {
  readonly epoch: string;
  readonly revision: number;
}

/** Characters that nodes say of themselves, on average, up to which their events are compressed. */
const shortLength = 256;

export class EventLog {
  /** Names this process's events: revisions mean nothing without it. */
  readonly epoch: string;
  readonly #log: MemoryLog<NodeEvent>;

  /** @param capacity events that are kept */
  constructor(epoch: string, capacity: number) {
    this.epoch = epoch;
    this.#log = new MemoryLog(capacity);
  }

  append(event: NodeEvent): void {
    this.#log.append(event);
  }

  /** Compresses some of the events that only a watcher who was away may ask for. To be called about once a second. */
  compressOld(clock: Clock): void {
    this.#log.compressOld(clock, areShort);
  }

  /** Revision of the newest event; 0 where there is none yet. */
  get last(): number {
    return this.#log.last;
  }

  /** Whether everything that followed a position is still there. */
  holds(position: Position): boolean {
    const { epoch, revision } = position;
    return epoch === this.epoch && revision >= this.#log.first - 1 && revision <= this.#log.last;
  }

  /** @throws OutOfRangeError where what follows is not kept any more */
  cursor(after: number): Cursor<NodeEvent> {
    return this.#log.cursor(after);
  }
}

/** All events of a node share its labels, and compressed ones do not: long ones would take more memory so. */
function areShort(events: readonly NodeEvent[]): boolean {
  const texts = events
    .flatMap((event) => (event.type === 'CONFLICT' ? [event.node, event.newcomer] : event.node))
    .flatMap(({ version, component, labels }) => [version, component, ...Object.entries(labels).flat()]);
  return texts.reduce((sum, text) => sum + text.length, 0) <= shortLength * events.length;
}
