// Converts between event log records and the rows of the `events` table.

import { BinaryWriter } from '@bufbuild/protobuf/wire';
import type { EventHeader } from '../../../model/log-reader.ts';
import { sequenceTag, splitSequence } from '../event-checksum.ts';
import type { StoredRecord } from '../record.ts';
import type { UnnumberedRecord } from '../shared-log-store.ts';

export interface EventRow {
  readonly sequence: number;
  readonly span: number;
  readonly at: number;
  readonly type: EventHeader['type'] | 'GAP';
  readonly identity: string;
  readonly run_id: string;
  readonly outcome: string;
  readonly digest: string;
  readonly body: Buffer;
}

/** Returns one array for each column of `events` after `sequence`, in the table's order. */
export function toColumns(records: readonly UnnumberedRecord[]): unknown[][] {
  // PostgreSQL rejects NUL in text, and a rejected batch would block every later event.
  const text = (field: keyof EventHeader) =>
    records.map((record) =>
      record.kind === 'GAP' ? '' : (record.header[field] ?? '').replaceAll('\0', '\ufffd'),
    );
  return [
    records.map((record) => (record.kind === 'GAP' ? record.count : 1)),
    records.map(({ at }) => at),
    records.map((record) => (record.kind === 'GAP' ? 'GAP' : record.header.type)),
    text('identity'),
    text('runId'),
    text('outcome'),
    text('configurationDigest'),
    records.map((record) => (record.kind === 'GAP' ? Buffer.alloc(0) : Buffer.from(record.bytes))),
  ];
}

const writer = new BinaryWriter();

/** Converts a row. The event's bytes are the same as if it had been serialised with its sequence number. */
export function fromRow(row: EventRow): StoredRecord {
  const { sequence, span, at, type, identity, run_id: runId, outcome, digest, body } = row;
  if (type === 'GAP') {
    return { at, item: { kind: 'GAP', first: sequence - span + 1, last: sequence, reason: 'WRITE_FAILED' } };
  }
  const bytes = Buffer.concat([writer.uint32(sequenceTag).int64(sequence).finish(), body]);
  const header = { type, identity, runId, outcome, ...(digest !== '' && { configurationDigest: digest }) };
  return { at, item: { kind: 'EVENT', sequence, bytes, header } };
}

/** Removes the sequence numbers from a record of an embedded log. */
export function withoutNumber({ at, item }: StoredRecord): UnnumberedRecord {
  if (item.kind === 'GAP') return { kind: 'GAP', at, count: item.last - item.first + 1 };
  return { kind: 'EVENT', at, header: item.header, bytes: splitSequence(item.bytes).rest };
}
