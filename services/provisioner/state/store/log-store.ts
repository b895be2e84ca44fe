// The storage interface of the event log.

import type { Order } from '../../model/log-reader.ts';
import type { CheckItem } from './damaged-events.ts';
import { type LogRecord, lastOf, type StoredRecord } from './record.ts';

/** An atomic change to the log. */
export interface Change {
  readonly added: readonly LogRecord[];
  /** Contiguous, starting with the oldest record. */
  readonly removed: readonly StoredRecord[];
}

export interface NumberSpan {
  readonly order: Order;
  /** The sequence number to start from, inclusive. */
  readonly from: number;
  readonly max: number;
}

export interface LogStore {
  readonly logId: string;
  /** The sequence number of the last removed event; 0 if there is none. */
  readonly removed: number;
  /** The highest sequence number written, even if that event has been removed; 0 if there is none. */
  readonly last: number;
  /** Returns records in order, starting with the one that contains `from`, or else the next one. */
  read(from: number, max: number): StoredRecord[];
  /** Returns the record that starts at sequence number `first`, if there is one. */
  record(first: number): StoredRecord | undefined;
  /** Returns the sequence numbers of a node's events. For the empty identity, returns the first number of each gap. */
  numbers(identity: string, span: NumberSpan): Iterable<number>;
  /**
   * Does the part of a write that does not depend on the change, so that events published in the meantime can join
   * the batch. Call `write` immediately afterwards. Never rejects; `write` reports any error.
   */
  prepare(): Promise<void>;
  /**
   * Resolves when the change is durable.
   *
   * @throws StoreError if the change was not stored
   */
  write(change: Change): Promise<void>;
  close(): Promise<void>;
}

/** Yields the retained records up to a sequence number, in batches that are not empty. */
export function* readBatches(log: LogStore, last: number, check: CheckItem): Generator<StoredRecord[]> {
  for (let after = log.removed; after < last;) {
    const records = log.read(after + 1, 2_000).filter(({ item }) => lastOf(item) <= last);
    const newest = records.at(-1);
    if (newest === undefined) return;
    yield records.map(({ at, item }) => ({ at, item: check(item) }));
    after = lastOf(newest.item);
  }
}

/** The log could not be written. The message is human-readable. */
export class StoreError extends Error {
  override readonly name = 'StoreError';
  readonly reason = 'LOG_NOT_WRITTEN';
}
