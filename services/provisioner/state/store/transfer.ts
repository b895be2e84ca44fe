// Defines the batches in which a backup, a restore or an import streams a whole store, and how it reports progress.

import type { NodeRecord } from '../../model/node-record.ts';
import type { WebhookCursor } from '../../model/webhook.ts';
import type { CounterRow, KeyedRow } from './keyed-rows.ts';
import type { LogPosition } from './node-record-store.ts';
import type { PauseRecord } from './pause-store.ts';
import type { StoredRecord } from './record.ts';

/** A part of a store. No entry, counter or record occurs in two batches. */
export interface StoreBatch {
  /** Contiguous. If they do not follow those of the previous batch, all earlier events have expired. */
  readonly events?: readonly StoredRecord[];
  readonly rows?: readonly KeyedRow[];
  readonly counters?: readonly CounterRow[];
  readonly records?: readonly NodeRecord[];
  /** Each partition's records include the events up to `sequence`. */
  readonly positions?: readonly { readonly partition: number; readonly sequence: number }[];
  readonly pause?: PauseRecord | undefined;
}

/** Receives the bytes that a step has processed so far. It throws to cancel the transfer. */
export type ReportBytes = (done: number, total?: number) => void;

export interface Progress {
  /** @param name for the operator, such as "Loading the store" */
  step(name: string): ReportBytes;
  /** Cancels a transfer that waits for the database. */
  readonly signal?: AbortSignal | undefined;
}

export const noProgress: Progress = { step: () => () => {} };

/** Reads a store from its start. It can be called again. */
export type StoreReader = (report?: ReportBytes) => AsyncIterable<StoreBatch>;

/** The content of a new store. */
export interface ImportSource {
  readonly logId: string;
  readonly batches: AsyncIterable<StoreBatch>;
  readonly webhooks: ReadonlyMap<string, WebhookCursor>;
  /** Call it after the last batch. */
  head(): StoreHead;
}

export interface StoreHead {
  /** The log has every event after `removed`, up to `last`. */
  readonly removed: number;
  readonly last: number;
  readonly positions: ReadonlyMap<number, LogPosition>;
  readonly pause: PauseRecord | undefined;
}
