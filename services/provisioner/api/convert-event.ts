// Serialises provisioning events. The event log stores them in wire format, so each is encoded only once.

import { type DescField, ScalarType } from '@bufbuild/protobuf';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { Event, EventType } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { descriptors } from '../../../shared/grpc/descriptors.ts';
import { toWireServiceProblems } from '../../../shared/grpc/installation.ts';
import { toDuration, toTimestamp } from '../../../shared/grpc/time.ts';
import { activationReason } from '../../../shared/model/activation-failure.ts';
import type { EventOf, ProvisioningEvent } from '../model/event.ts';
import type { EncodeEvent } from '../state/events/log/event-log.ts';
import { headerOf } from '../state/events/log/header.ts';
import { withChecksum } from '../state/store/event-checksum.ts';
import { toWireSummary } from './convert-summary.ts';

/** Identifies the provisioner that emits the events. */
export interface EventOrigin {
  readonly site: string;
  /** This provisioner's instance id. */
  readonly provisioner: string;
}

type Details = NonNullable<Event['details']>;

// Applies to `truncatedFields`.
/** A message, a reason or a caller's name in an event. @limit store It is truncated. */
const maxTextBytes = 4096;

/** Returns a function that serialises an event as slipway.provisioner.v1.Event. */
export function eventEncoder({ site, provisioner }: EventOrigin): EncodeEvent {
  const converters = detailConverters();
  // One writer is reused, because a new one would have to grow its buffer for every event.
  let writer = new BinaryWriter();
  return (event, { sequence, id, at }) => {
    const message = {
      sequence: BigInt(sequence),
      id,
      time: toTimestamp(at),
      site,
      provisioner,
      identity: 'identity' in event ? event.identity : '',
      runId: ('runId' in event && event.runId) || '',
      type: EventType[event.type],
      node: event.node && toWireSummary(event.node),
      details: converters.get(event.type)?.(event, at),
    };
    try {
      return withChecksum(headerOf(event), Event.encode(message, writer).finish());
    } catch (error) {
      // The writer may contain a partial event.
      writer = new BinaryWriter();
      throw error;
    }
  };
}

/** Returns the value of one field of an event's details. `at` is the event's time. */
type Read<Source = ProvisioningEvent> = (event: Source, at: number) => unknown;

const timeAfter = (at: number, ms: number | undefined) =>
  ms === undefined ? undefined : toTimestamp(at + ms);

/** The fields that do not follow the convention of {@link readerOf}. */
const irregularFields: {
  readonly [Type in ProvisioningEvent['type']]?: Record<string, Read<EventOf<Type>>>;
} = {
  RUN_FINISHED: { nextStateUntil: ({ nextStateMs }, at) => timeAfter(at, nextStateMs) },
  NODE_CONFIRMED: { serviceProblems: ({ serviceProblems }) => toWireServiceProblems(serviceProblems) },
  ACTIVATION_FAILED: {
    nextAttemptAt: ({ backoffMs }, at) => timeAfter(at, backoffMs),
    reason: ({ cause }) => activationReason(cause),
  },
  PROVISION_LOOP: { until: ({ backoffMs }, at) => timeAfter(at, backoffMs) },
  BINDING_CHANGED: { token: ({ enrolmentToken }) => enrolmentToken },
  SECRET_SET: { node: ({ forNode }) => forNode },
  SECRET_DELETED: { node: ({ forNode }) => forNode },
};

/** These fields can hold text from a node, a helper or a caller. */
const truncatedFields: ReadonlySet<string> = new Set([
  'message',
  'reason',
  'by',
  'requestedBy',
  'upgradedFrom',
]);

/** Builds a converter for each case of `details` in the contract. The case `run_started` serves the type RUN_STARTED. */
function detailConverters(): Map<string, (event: ProvisioningEvent, at: number) => Details> {
  const cases = descriptors().getMessage('slipway.provisioner.v1.Event')?.oneofs[0]?.fields ?? [];
  return new Map(
    cases.map(({ name, localName: $case, message }) => {
      const type = name.toUpperCase() as ProvisioningEvent['type'];
      const irregular = (irregularFields[type] ?? {}) as Record<string, Read>;
      const readers = (message?.fields ?? []).map((field) => ({
        key: field.localName,
        read: irregular[field.localName] ?? readerOf(field),
      }));
      const convert = (event: ProvisioningEvent, at: number) => {
        const value: Record<string, unknown> = {};
        for (const { key, read } of readers) value[key] = read(event, at);
        return { $case, value } as Details;
      };
      return [type, convert];
    }),
  );
}

/** By convention, a field comes from the property of the same name, which for a duration ends in `Ms`. */
function readerOf(field: DescField): Read {
  const name = field.localName === 'failuresInARow' ? 'failuresInRow' : field.localName;
  const property = field.message?.name === 'Duration' ? `${name}Ms` : name;
  const convert = converterOf(field);
  return (event) => {
    const value: unknown = Reflect.get(event, property);
    return value === undefined ? undefined : convert(value as never);
  };
}

/** Events have times in milliseconds, enum values as names, and bytes in hex. */
function converterOf({ message, enum: names, scalar, localName }: DescField): (value: never) => unknown {
  if (message?.name === 'Duration') return toDuration;
  if (message?.name === 'Timestamp') return toTimestamp;
  if (names !== undefined) return (name) => names.values.find((each) => each.localName === name)?.number;
  if (scalar === ScalarType.INT64) return BigInt;
  if (scalar === ScalarType.BYTES) return (hex: string) => Buffer.from(hex, 'hex');
  return truncatedFields.has(localName) ? truncate : (value) => value;
}

/** Truncates text to `maxTextBytes`. */
function truncate(text: string): string {
  if (text.length * 3 <= maxTextBytes) return text;
  const bytes = Buffer.from(text);
  if (bytes.length <= maxTextBytes) return text;
  let end = maxTextBytes - Buffer.byteLength('…');
  // Avoid splitting a UTF-8 character.
  while (((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return `${bytes.toString('utf8', 0, end)}…`;
}
