// The event log's write buffer, bounded in size. The oldest events are dropped first, and a gap record takes the
// place of their sequence numbers.

import { type EventRecord, firstOf, type GapRecord, type LogRecord, lastOf } from '../../store/record.ts';

interface PendingRecord {
  readonly record: LogRecord;
  /** When the record was buffered, in monotonic milliseconds. */
  readonly since: number;
}

/** A point in time, in Unix milliseconds (`at`) and in monotonic milliseconds. */
export interface Moment {
  readonly at: number;
  readonly monotonic: number;
}

/** The approximate memory overhead per event. */
const overheadBytes = 200;

export class PendingEvents {
  readonly #maxBytes: number;
  #waiting: PendingRecord[] = [];
  /** The number of leading records that are being written. They must not change until the write ends. */
  #inFlight = 0;
  /** True if an overflow gap follows the in-flight records. They are merged into it if their write fails. */
  #gapAfterInFlight = false;
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get size(): number {
    return this.#waiting.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Buffers an event, dropping the oldest events to make room. If that is not enough, drops only the new event.
   *
   * @returns the number of events lost
   */
  add(record: EventRecord, now: Moment): number {
    const bytes = costOf(record);
    const excess = this.#bytes + bytes - this.#maxBytes;
    let index = this.#inFlight;
    for (let freed = 0; freed < excess; index += 1) {
      const oldest = this.#waiting[index];
      if (oldest === undefined) {
        this.lose(record.sequence, now);
        return 1;
      }
      freed += costOf(oldest.record);
    }
    const lost = index > this.#inFlight ? this.#loseUntil(index, now.at) : 0;
    if (lost > 0) this.#gapAfterInFlight = this.#inFlight > 0;
    this.#waiting.push({ record, since: now.monotonic });
    this.#bytes += bytes;
    return lost;
  }

  /** Records a gap for an event that will never be written. */
  lose(sequence: number, { at, monotonic }: Moment): void {
    const newest = this.#waiting.length > this.#inFlight ? this.#waiting.at(-1) : undefined;
    const first = newest?.record.kind === 'GAP' ? newest.record.first : sequence;
    if (first < sequence) this.#waiting.pop();
    this.#waiting.push({ record: { kind: 'GAP', first, last: sequence, at }, since: monotonic });
  }

  /**
   * Drops the events that were buffered at or before the monotonic time `since`.
   *
   * @returns the number of events lost
   */
  dropOlderThan(since: number, { at }: Moment): number {
    const index = this.#waiting.findIndex((entry) => entry.since > since);
    return this.#loseUntil(index < 0 ? this.#waiting.length : index, at);
  }

  /** Returns the oldest records and marks them as in flight. They stay buffered until {@link written}. */
  take(max: number): readonly LogRecord[] {
    const records = this.#waiting.slice(0, max).map(({ record }) => record);
    this.#inFlight = records.length;
    return records;
  }

  /** Removes the in-flight records after a successful write. */
  written(): void {
    for (const { record } of this.#waiting.splice(0, this.#inFlight)) this.#bytes -= costOf(record);
    this.#inFlight = 0;
    this.#gapAfterInFlight = false;
  }

  /**
   * Clears the in-flight mark after a failed write.
   *
   * @returns the number of events lost
   */
  writeFailed({ at }: Moment): number {
    const end = this.#gapAfterInFlight ? this.#inFlight + 1 : 0;
    this.#inFlight = 0;
    this.#gapAfterInFlight = false;
    return this.#loseUntil(end, at);
  }

  /** Replaces the records between the in-flight ones and `end` with one gap. Returns the number of events lost. */
  #loseUntil(end: number, at: number): number {
    const start = this.#inFlight;
    const lost = this.#waiting.slice(start, end);
    const [oldest, newest] = [lost.at(0), lost.at(-1)];
    if (oldest === undefined || newest === undefined) return 0;
    const events = lost.filter(({ record }) => record.kind === 'EVENT');
    if (events.length === 0 && lost.length === 1) return 0;
    for (const { record } of events) this.#bytes -= costOf(record);
    const gap: GapRecord = { kind: 'GAP', first: firstOf(oldest.record), last: lastOf(newest.record), at };
    this.#waiting.splice(start, lost.length, { record: gap, since: oldest.since });
    return events.length;
  }
}

function costOf(record: LogRecord): number {
  return record.kind === 'GAP' ? 0 : record.value.length + overheadBytes;
}
