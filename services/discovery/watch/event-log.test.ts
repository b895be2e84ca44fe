import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.ts';
import { RegistryHarness } from '../../../test/support/harnesses/registry-harness.ts';
import type { NodeEvent } from '../model/node-event.ts';
import { EventLog, OutOfRangeError } from './event-log.ts';

const { signal } = new AbortController();
const harness = new RegistryHarness();
harness.report(harness.boot('a'), 'STARTUP');

/** Appends events whose time is their revision. */
function append(log: EventLog, count: number): EventLog {
  const [event] = harness.events;
  if (event === undefined) throw new Error('the report produced no event');
  for (let index = 0; index < count; index++) log.append({ ...event, time: log.last + 1 });
  return log;
}

function revisionsOf(events: readonly NodeEvent[]): number[] {
  return events.map(({ time }) => time);
}

test('a read returns consecutive events in batches of at most 256, or fails if any were overwritten', async () => {
  const capacities = fc.oneof(fc.integer({ min: 1, max: 8 }), fc.integer({ min: 200, max: 600 }));
  await fc.assert(
    fc.property(capacities, fc.nat(1_500), fc.nat(600), async (capacity, after, behind) => {
      const log = append(new EventLog('epoch', capacity), after + behind + 1);
      const isRetained = behind < capacity;
      expect(log.holds({ epoch: 'epoch', revision: after })).toBe(isRetained);
      const read = log.read(after, signal);
      if (!isRetained) {
        await expect(read).rejects.toThrow(OutOfRangeError);
        return;
      }
      const expected = Array.from({ length: Math.min(behind + 1, 256) }, (_, index) => after + 1 + index);
      expect(revisionsOf(await read)).toEqual(expected);
    }),
  );
});

test.each([-1, 1, 7, Number.NaN])('rejects a read after revision %d if it has 3 to 6', async (after) => {
  await expect(append(new EventLog('epoch', 4), 6).read(after, signal)).rejects.toThrow(OutOfRangeError);
});

test('waiting readers receive events that were appended together as one batch', async () => {
  const log = new EventLog('epoch', 10);
  const reads = [log.read(0, signal), log.read(0, signal)];
  await settle();
  append(log, 3);
  for (const batch of await Promise.all(reads)) expect(revisionsOf(batch)).toEqual([1, 2, 3]);
});

test('a waiting reader fails if its next event is overwritten before it wakes', async () => {
  const log = new EventLog('epoch', 2);
  const read = log.read(0, signal);
  append(log, 3);
  await expect(read).rejects.toThrow(OutOfRangeError);
});

test('an abort ends a waiting read and rejects later reads', async () => {
  const log = append(new EventLog('epoch', 10), 1);
  const abort = new AbortController();
  const read = log.read(1, abort.signal);
  abort.abort(new Error('gone'));
  await expect(read).rejects.toThrow('gone');
  await expect(log.read(0, abort.signal)).rejects.toThrow('gone');
});
