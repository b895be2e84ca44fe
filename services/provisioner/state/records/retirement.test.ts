import { expect, test } from 'vitest';
import { newRunId } from '../../../../shared/model/identity.ts';
import { sampleEvents } from '../../../../test/support/provisioning-events.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { applyEvent, type RecordedEvent } from './apply-event.ts';

const events = sampleEvents('a', newRunId());
const begun = [events.HOST_QUEUED, events.RUN_STARTED];
const ended = [events.RUN_FINISHED, events.NODE_CONFIRMED];
const retired = { ...events.BINDING_CHANGED, change: 'RETIRED' } as const;
const forgotten = { ...events.BINDING_CHANGED, change: 'FORGOTTEN' } as const;

function after(...all: RecordedEvent[]): NodeRecord | undefined {
  return all.reduce<NodeRecord | undefined>((record, event) => applyEvent(record, event, 1_000), undefined);
}

test('a retired node is shut down and no longer expected, however often the event is applied', () => {
  const record = after(...begun, ...ended, retired);
  expect(record).toMatchObject({
    state: 'SHUT_DOWN',
    reason: 'NODE_RETIRED',
    retiredAt: 1_000,
    expectConfigured: false,
  });
  expect(after(...begun, ...ended, retired, retired)).toEqual(record);
});

test('a run that ends after the retirement does not bring the node back', () => {
  expect(after(...begun, retired, ...ended)).toMatchObject({
    state: 'SHUT_DOWN',
    reason: 'NODE_RETIRED',
    expectConfigured: false,
  });
});

test('a node whose retirement the store has lost can be confirmed again', () => {
  expect(after(...begun, retired, ...begun, ...ended)).toMatchObject({
    state: 'CONFIRMED',
    retiredAt: undefined,
  });
});

test('forgetting deletes the record, and the next machine starts a new one', () => {
  expect(after(...begun, ...ended, retired, forgotten)).toBeUndefined();
  expect(after(...begun, ...ended, retired, forgotten, ...begun)).toEqual(after(...begun));
});

test('a change of a binding creates no record', () => {
  expect([after(retired), after(forgotten), after(events.BINDING_CHANGED)]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});

test("only an operator's change makes a confirmed node's return expected", () => {
  const adopted = { ...events.BINDING_CHANGED, change: 'ADOPTED', by: '' } as const;
  expect(after(...begun, ...ended, adopted)).toEqual(after(...begun, ...ended));
  expect(after(...begun, ...ended, events.BINDING_CHANGED)?.returnRequested).toBe(true);
});
