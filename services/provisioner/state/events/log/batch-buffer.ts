// The shared event log's write buffer, bounded in size. When it is full, a gap replaces the oldest events.

import type { UnnumberedRecord } from '../../store/shared-log-store.ts';

export interface NumberedBatch {
  readonly number: number;
  readonly records: readonly UnnumberedRecord[];
}

const maxBatchRecords = 1_000;
/** The approximate memory overhead per event. */
const overheadBytes = 200;
/** The share of the buffer that an overflow frees, so that the queue is not copied for every event. */
const freedShare = 1 / 16;

export class BatchBuffer {
  readonly #maxBytes: number;
  readonly #waiting: UnnumberedRecord[] = [];
  /** A failed write may have been committed, so this batch must not change until a write succeeds. */
  #current: NumberedBatch | undefined;
  #batches = 0;
  #bytes = 0;
  #added = 0;
  #written = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The number of events added so far. */
  get added(): number {
    return this.#added;
  }

  /** The number of events written so far, as themselves or as part of a gap. */
  get written(): number {
    return this.#written;
  }

  /** Buffers a record, and returns the number of events that were dropped to make room. */
  add(record: UnnumberedRecord): number {
    this.#waiting.push(record);
    this.#added += countOf(record);
    this.#bytes += costOf(record);
    if (this.#bytes <= this.#maxBytes) return 0;
    let [end, count, lost] = [0, 0, 0];
    for (const oldest of this.#waiting) {
      if (this.#bytes <= this.#maxBytes * (1 - freedShare)) break;
      this.#bytes -= costOf(oldest);
      count += countOf(oldest);
      if (oldest.kind === 'EVENT') lost += 1;
      end += 1;
    }
    this.#waiting.splice(0, end, { kind: 'GAP', at: record.at, count });
    return lost;
  }

  /** Returns the batch to write, which stays the same until {@link acknowledge}; undefined if the buffer is empty. */
  next(): NumberedBatch | undefined {
    if (this.#current === undefined && this.#waiting.length > 0) {
      this.#batches += 1;
      this.#current = { number: this.#batches, records: this.#waiting.splice(0, maxBatchRecords) };
    }
    return this.#current;
  }

  /** Removes the current batch after a successful write. */
  acknowledge(): void {
    for (const record of this.#current?.records ?? []) {
      this.#bytes -= costOf(record);
      this.#written += countOf(record);
    }
    this.#current = undefined;
  }

  /** True if a full batch is waiting. */
  get hasFullBatch(): boolean {
    return this.#waiting.length >= maxBatchRecords;
  }
}

function countOf(record: UnnumberedRecord): number {
  return record.kind === 'GAP' ? record.count : 1;
}

function costOf(record: UnnumberedRecord): number {
  return record.kind === 'GAP' ? 0 : record.bytes.length + overheadBytes;
}
