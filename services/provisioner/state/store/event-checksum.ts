// The checksum at the end of each serialised event. It is a protobuf field that the contract reserves, so subscribers
// ignore it, and it stays with the event in either store and in a backup.
//
// It is the CRC-32 of the header, and then of the event without its sequence number, which a cluster's database adds later.

import { crc32 } from 'node:zlib';
import type { EventHeader, LogEvent } from '../../model/log-reader.ts';
import { headerText } from './record.ts';

/** The tag of the highest field number, as a fixed32. No other event ends in these bytes and four more. */
const checksumTag = Buffer.from([0xfd, 0xff, 0xff, 0xff, 0x0f]);
const fieldLength = checksumTag.length + 4;

/** The protobuf tag of `Event.sequence`: field 1, varint. */
export const sequenceTag = 0x08;

/** Returns the serialised event with its checksum. */
export function withChecksum(header: EventHeader, event: Uint8Array): Buffer {
  const bytes = Buffer.concat([event, checksumTag], event.length + fieldLength);
  bytes.writeUInt32LE(checksumOf(header, event), bytes.length - 4);
  return bytes;
}

/** Returns undefined if the event has no checksum, as in 0.7.0 and earlier. */
export function matchesChecksum({ sequence, header, bytes }: LogEvent): boolean | undefined {
  if (!bytes.subarray(-fieldLength, -4).equals(checksumTag)) return undefined;
  const event = bytes.subarray(0, -fieldLength);
  return (
    splitSequence(event).sequence === sequence &&
    checksumOf(header, event) === bytes.readUInt32LE(bytes.length - 4)
  );
}

/** Separates the first field of a serialised event from the others. Protobuf omits a sequence number of 0. */
export function splitSequence(event: Uint8Array): { readonly sequence: number; readonly rest: Uint8Array } {
  const end = event[0] === sequenceTag ? event.findIndex((byte, index) => index > 0 && byte < 0x80) + 1 : 0;
  const sequence = event.subarray(1, end).reduceRight((value, byte) => 0x80 * value + (byte & 0x7f), 0);
  return { sequence, rest: event.subarray(end) };
}

function checksumOf(header: EventHeader, event: Uint8Array): number {
  return crc32(splitSequence(event).rest, crc32(headerText(header)));
}
