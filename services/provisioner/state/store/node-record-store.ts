// Defines the storage interface for node records.

import type { Identity } from '../../../../shared/model/identity.ts';
import type { RecordOrder, SortCursor } from '../../model/node-order.ts';
import type { NodeFilter, NodeRecord, NodeState } from '../../model/node-record.ts';

/** A position in the event log. Records include the effects of all events up to and including `sequence`. */
export interface LogPosition {
  readonly logId: string;
  readonly sequence: number;
}

export interface RecordBatch {
  /** Each replaces the stored record of its identity. An identity appears at most once. */
  readonly records: readonly NodeRecord[];
  /** Further records, which differ from the stored ones only in their `Activity`. A store need write no more than that. */
  readonly touched?: readonly NodeRecord[];
  /** The identities whose records are deleted. */
  readonly deleted?: readonly Identity[];
  /** The new position of each of `partitions`. Other partitions keep theirs. */
  readonly position: LogPosition;
  /** If not empty, it includes the partition of every record that the batch changes or deletes. */
  readonly partitions: readonly number[];
}

export interface LoadedRecords {
  readonly records: readonly NodeRecord[];
  /** By partition. A partition that was never written has no entry. */
  readonly positions: ReadonlyMap<number, LogPosition>;
}

/** The number of records with one combination of state and reason. */
export interface RecordCount {
  readonly state: NodeState;
  readonly reason: string;
  readonly count: number;
}

/**
 * Throws if another member may have owned the partitions since a change was prepared. A shared store calls it last
 * before it commits, while it has locked the partitions, so that a later owner's changes come after this one.
 */
export type OwnershipCheck = () => void;

/** Methods reject if the storage fails. A caller has at most one `write` or `prune` in progress. */
export interface NodeRecordStore {
  /** Returns the records and positions of the partitions (see `partitionOf`), as of one moment. */
  load(partitions: readonly number[]): Promise<LoadedRecords>;
  /** Stores the batch atomically, apart from `touched`. A failed batch may be repeated. */
  write(batch: RecordBatch, checkOwnership?: OwnershipCheck): Promise<void>;
  /** Returns up to `limit` matching records whose identity is greater than `after`, in byte order of the identity. */
  list(filter: NodeFilter, after: string, limit: number): Promise<NodeRecord[]>;
  /** Returns up to `limit` matching records after the cursor, in the given order. Unlike `list`, it reads all records. */
  listSorted(
    filter: NodeFilter,
    order: RecordOrder,
    after: SortCursor | undefined,
    limit: number,
  ): Promise<NodeRecord[]>;
  /** Counts the matching records, in any order. Combinations without records are omitted. */
  count(filter: NodeFilter): Promise<RecordCount[]>;
  /**
   * Deletes records of the partitions until they have at most `maxCount` together, and returns the deleted
   * identities. Records that were never confirmed go first, and within each group the lowest `updatedAt`.
   */
  prune(
    partitions: readonly number[],
    maxCount: number,
    checkOwnership?: OwnershipCheck,
  ): Promise<Identity[]>;
  close(): Promise<void>;
}
