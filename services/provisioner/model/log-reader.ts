// Defines the read interface of the event log.

import type { ProvisioningEvent } from './event.ts';

/** The event fields that can be read without decoding the event, for example by filters. */
export interface EventHeader {
  readonly type: ProvisioningEvent['type'];
  readonly identity: string;
  readonly runId: string;
  readonly outcome: string;
  /** Hex digest of the run's configuration. Set only on RUN_FINISHED, if the run built one. */
  readonly configurationDigest?: string;
}

export type GapCause = 'RETENTION' | 'WRITE_FAILED';

export interface LogEvent {
  readonly kind: 'EVENT';
  readonly sequence: number;
  readonly bytes: Buffer;
  readonly header: EventHeader;
}

/** An inclusive range of missing events. */
export interface LogGap {
  readonly kind: 'GAP';
  readonly first: number;
  readonly last: number;
  readonly reason: GapCause;
  /** Set if the gap stands for a stored event that cannot be read. */
  readonly isDamaged?: true;
}

export type LogItem = LogEvent | LogGap;

export type Order = 'OLDEST_FIRST' | 'NEWEST_FIRST';

/** A range of the log to read in one call. */
export interface ReadRange {
  readonly order: Order;
  /** The starting sequence number: exclusive for OLDEST_FIRST, inclusive for NEWEST_FIRST. */
  readonly at: number;
  /** Maximum number of items. */
  readonly max: number;
}

/** `logId`, `first` and `last` are cached. Reads reject with StoreError if the storage is unavailable. */
export interface EventLogReader {
  /** It changes while the log is open if the database is restored. Commit listeners are then called. */
  readonly logId: string;
  readonly first: number;
  readonly last: number;
  /** Updates the cached properties, so that they include everything that other members had committed before the call. */
  refresh(): Promise<void>;
  read(after: number, max: number): Promise<LogItem[]>;
  /**
   * Returns one node's events and all gaps. Events removed by retention after `at` appear as a gap only in
   * OLDEST_FIRST order.
   */
  readOf(identity: string, range: ReadRange): Promise<LogItem[]>;
  onCommitted(listener: () => void): () => void;
}
