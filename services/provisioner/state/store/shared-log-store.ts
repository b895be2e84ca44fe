// The storage interface of an event log that several processes write. The store numbers events when it commits them.

import type { EventHeader, ReadRange } from '../../model/log-reader.ts';
import type { StoredRecord } from './record.ts';

export interface LogHead {
  readonly logId: string;
  /** The sequence number of the last removed event; 0 if there is none. */
  readonly removed: number;
  /** The highest sequence number written; 0 if there is none. */
  readonly last: number;
  /** The time of the record at `last`, in Unix milliseconds; 0 if there is none. */
  readonly lastAt: number;
}

/** An event or gap that has no sequence number yet. Times are Unix milliseconds. */
export type UnnumberedRecord =
  | {
      readonly kind: 'EVENT';
      readonly at: number;
      readonly header: EventHeader;
      /** The serialised event without its sequence number. */
      readonly bytes: Uint8Array;
    }
  | { readonly kind: 'GAP'; readonly at: number; readonly count: number };

/** Methods reject with StoreError. Each one updates `head`. */
export interface SharedLogStore {
  /** The head as last seen. */
  readonly head: LogHead;
  /** Reads the head. If the log has been restored or has lost commits, it first gets a new ID. */
  refresh(): Promise<void>;
  /**
   * Appends a batch durably. After a failure, repeat the call with the same arguments: the batch is stored once. A
   * NODE_CONFIRMED event is omitted if the log already has one for its run.
   *
   * @param batch a number that is greater for each new batch
   * @param writer the UUID whose batches `batch` numbers; default: one that only this process uses
   */
  append(batch: number, records: readonly UnnumberedRecord[], writer?: string): Promise<void>;
  /** Returns the retained records that end after `after`, in order. */
  read(after: number, max: number): Promise<StoredRecord[]>;
  /** Returns a node's retained events and all gaps. */
  readOf(identity: string, range: ReadRange): Promise<StoredRecord[]>;
  /**
   * Removes a bounded number of the oldest records that exceed `maxCount` or are older than `cutoff`.
   *
   * @param cutoff Unix milliseconds. A record must also be older than `maxAgeMs` by the store's own clock.
   */
  trim(limits: { readonly maxCount: number; readonly maxAgeMs: number }, cutoff: number): Promise<void>;
}
