// Defines the read interface of the event log.

import type { ProvisioningEvent } from './event.js';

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

export interface LogGap {
  readonly kind: 'GAP';
  readonly first: number;
  readonly last: number;
  readonly reason: GapCause;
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

export interface EventLogReader {
  readonly logId: string;
  readonly first: number;
  readonly last: number;
  read(after: number, max: number): LogItem[];
  /**
   * Returns one node's events and all gaps. Events removed by retention after `at` appear as a gap only in
   * OLDEST_FIRST order.
   */
  readOf(identity: string, range: ReadRange): LogItem[];
  onCommitted(listener: () => void): () => void;
}
