// The binary format of event and gap records, each keyed by its first sequence number. The fields that filters match
// on precede the payload, so reading does not need to decode the event.
//
//   event   kind 1 (one byte), time, header length (16 bits), header, the event's protobuf bytes
//   gap     kind 2 (one byte), time, last sequence number
//
// Numbers are big-endian. The time, in Unix milliseconds, and the sequence number are doubles. The header is UTF-8 text:
// the type, identity, run ID, outcome and configuration digest, separated by NUL.

import type { ProvisioningEvent } from '../../model/event.ts';
import type { EventHeader, LogGap, LogItem } from '../../model/log-reader.ts';

/** An encoded event, ready to be written. */
export interface EventRecord {
  readonly kind: 'EVENT';
  readonly sequence: number;
  readonly identity: string;
  readonly value: Buffer;
}

/** Events that could not be written. */
export interface GapRecord {
  readonly kind: 'GAP';
  readonly first: number;
  readonly last: number;
  /** When the last event was lost, in Unix milliseconds. Retention treats the gap like an event from that time. */
  readonly at: number;
}

export type LogRecord = EventRecord | GapRecord;

/** A decoded record. */
export interface StoredRecord {
  /** The record's time in Unix milliseconds. */
  readonly at: number;
  readonly item: LogItem;
}

/** A stored record is missing or malformed. */
export class RecordError extends Error {
  override readonly name = 'RecordError';
  readonly reason = 'RECORD_INVALID';
}

const kinds = { event: 1, gap: 2 } as const;
const offsets = { at: 1, gapLast: 9, headerLength: 9, header: 11 } as const;
const gapLength = 17;
const separator = '\0';

/**
 * Encodes an event for storage.
 *
 * @param at Unix milliseconds
 * @param bytes the serialised event that subscribers receive
 */
export function eventRecord(
  sequence: number,
  at: number,
  header: EventHeader,
  bytes: Uint8Array,
): EventRecord {
  const text = headerText(header);
  const length = Buffer.byteLength(text);
  const value = Buffer.allocUnsafe(offsets.header + length + bytes.length);
  value.writeUInt8(kinds.event, 0);
  value.writeDoubleBE(at, offsets.at);
  value.writeUInt16BE(length, offsets.headerLength);
  value.write(text, offsets.header);
  value.set(bytes, offsets.header + length);
  return { kind: 'EVENT', sequence, identity: header.identity, value };
}

/** Returns the header as it is stored. */
export function headerText({
  type,
  identity,
  runId,
  outcome,
  configurationDigest = '',
}: EventHeader): string {
  return [type, identity, runId, outcome, configurationDigest].join(separator);
}

/** Encodes a decoded record again. */
export function toLogRecord({ at, item }: StoredRecord): LogRecord {
  return item.kind === 'GAP' ? { ...item, at } : eventRecord(item.sequence, at, item.header, item.bytes);
}

/** Encodes a gap for storage. */
export function gapValue({ at, last }: GapRecord): Buffer {
  const value = Buffer.alloc(gapLength);
  value.writeUInt8(kinds.gap, 0);
  value.writeDoubleBE(at, offsets.at);
  value.writeDoubleBE(last, offsets.gapLast);
  return value;
}

/** Returns the stored size of a record in bytes. */
export function valueLength(record: LogRecord): number {
  return record.kind === 'GAP' ? gapLength : record.value.length;
}

/**
 * Decodes a stored record. The result does not share memory with `value`.
 *
 * @throws RecordError
 */
export function readRecord(first: number, value: Uint8Array): StoredRecord {
  const bytes = Buffer.from(value);
  switch (bytes[0]) {
    case kinds.event:
      return readEvent(first, bytes);
    case kinds.gap:
      if (bytes.length === gapLength) return readGap(first, bytes);
  }
  throw new RecordError(`record ${first} is neither an event nor a gap`);
}

function readEvent(sequence: number, record: Buffer): StoredRecord {
  const end = record.length < offsets.header ? 0 : offsets.header + record.readUInt16BE(offsets.headerLength);
  const parts = record.toString('utf8', offsets.header, end).split(separator);
  const [type, identity, runId, outcome, configurationDigest] = parts;
  if (parts.length !== 5 || end > record.length) throw new RecordError(`event ${sequence} is truncated`);
  const header = {
    type: type as ProvisioningEvent['type'],
    identity,
    runId,
    outcome,
    ...(configurationDigest && { configurationDigest }),
  } as EventHeader;
  const bytes = record.subarray(end);
  return { at: record.readDoubleBE(offsets.at), item: { kind: 'EVENT', sequence, bytes, header } };
}

function readGap(first: number, record: Buffer): StoredRecord {
  const last = record.readDoubleBE(offsets.gapLast);
  if (!Number.isSafeInteger(last) || last < first)
    throw new RecordError(`gap ${first} ends before it begins`);
  return { at: record.readDoubleBE(offsets.at), item: { kind: 'GAP', first, last, reason: 'WRITE_FAILED' } };
}

/** Returns the gap that readers receive in place of a damaged record. */
export function damageGap(sequence: number): LogGap {
  return { kind: 'GAP', first: sequence, last: sequence, reason: 'WRITE_FAILED', isDamaged: true };
}

/** Returns the first sequence number that a record covers. */
export function firstOf(record: LogRecord | LogItem): number {
  return record.kind === 'GAP' ? record.first : record.sequence;
}

/** Returns the last sequence number that a record covers. */
export function lastOf(record: LogRecord | LogItem): number {
  return record.kind === 'GAP' ? record.last : record.sequence;
}
