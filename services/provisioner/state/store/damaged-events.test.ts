import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { expect, test, vi } from 'vitest';
import { EventBatch } from '../../../../shared/gen/slipway/provisioner/v1/events.ts';
import { sampleEvents } from '../../../../test/support/provisioning-events.ts';
import { eventEncoder } from '../../api/convert-event.ts';
import type { LogEvent } from '../../model/log-reader.ts';
import { fromLogEvent } from '../../monitoring/webhooks/cloud-events.ts';
import { headerOf } from '../events/log/header.ts';
import { eventCheck, isIntact } from './damaged-events.ts';

const encode = eventEncoder({ site: 'lab', provisioner: 'instance' });
const events = Object.values(sampleEvents()).map((event): LogEvent => {
  const bytes = Buffer.from(encode(event, { sequence: 300, id: 'id', at: 1_900_000_000_123 }));
  return { kind: 'EVENT', sequence: 300, bytes, header: headerOf(event) };
});

const withoutChecksum = (event: LogEvent): LogEvent => ({ ...event, bytes: event.bytes.subarray(0, -9) });

function* flips(event: LogEvent, bits: number): Generator<LogEvent> {
  for (let bit = 0; bit < bits; bit += 1) {
    const bytes = Buffer.from(event.bytes);
    bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit % 8)), bit >> 3);
    yield { ...event, bytes };
  }
}

test('every type of event is intact as it was written, with and without its checksum', () => {
  expect(events.length).toBeGreaterThan(30);
  expect([...events, ...events.map(withoutChecksum)].filter((event) => !isIntact(event))).toEqual([]);
});

test('every flipped bit in the content of an event is detected', () => {
  for (const event of events)
    expect([...flips(event, 8 * withoutChecksum(event).bytes.length)].filter(isIntact)).toEqual([]);
});

test('a flipped bit that passes without a checksum hides no later event, and does not block a webhook', () => {
  const samples = events.filter(({ header }) => ['RUN_FINISHED', 'NODE_CONFIRMED'].includes(header.type));
  for (const event of samples.map(withoutChecksum)) {
    for (const passed of flips(event, 8 * event.bytes.length).filter(isIntact)) {
      const batch = new BinaryWriter().uint32(18).bytes(passed.bytes).uint32(18).bytes(event.bytes).finish();
      expect(EventBatch.decode(batch).events).toHaveLength(2);
      expect(fromLogEvent('lab', 'log', passed).data).toBeDefined();
    }
  }
});

test.each(['type', 'identity', 'runId', 'outcome'])(
  'a changed %s in the header gives a gap, because a filter would skip the event',
  (field) => {
    const event = events.find(({ header }) => header.type === 'RUN_FINISHED') as LogEvent;
    const report = vi.fn();
    const check = eventCheck('events/data.mdb', { report });
    const damaged = { ...event, header: { ...event.header, [field]: 'other' } };
    for (const item of [damaged, withoutChecksum(damaged)])
      expect(check(item)).toMatchObject({ kind: 'GAP', first: 300, last: 300 });
    expect(report.mock.calls).toMatchObject([[{ file: 'events/data.mdb' }]]);
  },
);
