import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type EventRecord, firstOf, type LogRecord, lastOf } from '../../store/record.ts';
import { PendingEvents } from './pending.ts';

const later = { at: 2_000, monotonic: 1_000 };
/** With its overhead, an event of this size fills a quarter of the buffer. */
const quarter = 50;

function record(sequence: number, bytes = quarter): EventRecord {
  return { kind: 'EVENT', sequence, identity: 'a', value: Buffer.alloc(bytes) };
}

function at(monotonic: number) {
  return { at: 1_000 + monotonic, monotonic };
}

/** Returns a buffer with the given number of events, added one millisecond apart. */
function bufferWith(events: number, limit = 1_000): PendingEvents {
  const pending = new PendingEvents(limit);
  for (let n = 1; n <= events; n += 1) expect(pending.add(record(n), at(n))).toBe(0);
  return pending;
}

function summarise(records: readonly LogRecord[]): string[] {
  return records.map((one) =>
    one.kind === 'GAP' ? `${firstOf(one)}-${lastOf(one)} at ${one.at}` : `${one.sequence}`,
  );
}

const all = (pending: PendingEvents) => summarise(pending.take(1_000));

describe('pending events', () => {
  it('stay buffered in order until they are written', () => {
    const pending = bufferWith(4);
    expect(summarise(pending.take(2))).toEqual(['1', '2']);
    pending.writeFailed(later);
    expect(summarise(pending.take(3))).toEqual(['1', '2', '3']);
    pending.written();
    expect(all(pending)).toEqual(['4']);
    pending.written();
    expect(pending).toMatchObject({ size: 0, bytes: 0 });
  });

  it('are dropped oldest first if the buffer is full', () => {
    const pending = bufferWith(4);
    expect(pending.add(record(5), at(5))).toBe(1);
    expect(pending.add(record(6, 2 * quarter), at(6))).toBe(2);
    expect(all(pending)).toEqual(['1-3 at 1006', '4', '5', '6']);
    expect(pending.bytes).toBeLessThanOrEqual(1_000);
  });

  it('are dropped without evicting others if they exceed the whole buffer', () => {
    const pending = bufferWith(2);
    expect(pending.add(record(3, 2_000), at(3))).toBe(1);
    expect(all(pending)).toEqual(['1', '2', '3-3 at 1003']);
  });

  it('are merged into one gap when they time out', () => {
    const pending = bufferWith(4);
    expect(pending.dropOlderThan(0, at(10))).toBe(0);
    expect(pending.dropOlderThan(2, at(10))).toBe(2);
    expect(pending.dropOlderThan(2, at(11))).toBe(0);
    expect(pending.dropOlderThan(3, at(12))).toBe(1);
    expect(all(pending)).toEqual(['1-3 at 1012', '4']);
    pending.writeFailed(later);
    expect(pending.dropOlderThan(100, at(200))).toBe(1);
    expect(all(pending)).toEqual(['1-4 at 1200']);
    expect(pending.bytes).toBe(0);
  });

  it('merge with an existing gap without counting it twice', () => {
    const pending = bufferWith(1);
    pending.lose(2, at(2));
    pending.lose(3, at(3));
    pending.add(record(4), at(4));
    expect(all(pending)).toEqual(['1', '2-3 at 1003', '4']);
    pending.writeFailed(later);
    expect(pending.dropOlderThan(4, at(9))).toBe(2);
    expect(all(pending)).toEqual(['1-4 at 1009']);
  });

  it('are not dropped in flight, but join the following gap if the write fails', () => {
    const written = bufferWith(4);
    written.take(2);
    expect(written.add(record(5), at(5))).toBe(1);
    expect(written.add(record(6), at(6))).toBe(1);
    written.written();
    expect(all(written)).toEqual(['3-4 at 1006', '5', '6']);

    const failed = bufferWith(4);
    failed.take(2);
    failed.add(record(5), at(5));
    expect(failed.writeFailed(at(7))).toBe(2);
    expect(all(failed)).toEqual(['1-3 at 1007', '4', '5']);
  });

  it('always cover every sequence number once, and count exactly the gaps as lost', async () => {
    const step = fc.oneof(
      fc.record({ kind: fc.constant('add' as const), bytes: fc.integer({ min: 0, max: 900 }) }),
      fc.record({ kind: fc.constant('take' as const), max: fc.integer({ min: 1, max: 6 }) }),
      fc.record({ kind: fc.constant('age' as const), ms: fc.integer({ min: 0, max: 10 }) }),
      fc.constantFrom(
        { kind: 'lose' as const },
        { kind: 'written' as const },
        { kind: 'writeFailed' as const },
      ),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const limit = 2_000;
        const pending = new PendingEvents(limit);
        const log: LogRecord[] = [];
        let taken: readonly LogRecord[] = [];
        let [lastSequence, lost, now] = [0, 0, 0];
        for (const one of steps) {
          now += 1;
          if (one.kind === 'add') lost += pending.add(record(++lastSequence, one.bytes), at(now));
          else if (one.kind === 'lose') {
            pending.lose(++lastSequence, at(now));
            lost += 1;
          } else if (one.kind === 'take') {
            if (taken.length === 0) taken = pending.take(one.max);
          } else if (one.kind === 'written') {
            pending.written();
            log.push(...taken);
            taken = [];
          } else {
            lost += pending.writeFailed(at(now));
            taken = [];
            if (one.kind === 'age') lost += pending.dropOlderThan(now - one.ms, at(now));
          }
          expect(pending.bytes).toBeLessThanOrEqual(limit);
        }
        lost += pending.writeFailed(at(now));
        log.push(...pending.take(1_000));
        let last = 0;
        for (const one of log) {
          expect(firstOf(one)).toBe(last + 1);
          last = lastOf(one);
        }
        expect(last).toBe(lastSequence);
        expect(lost).toBe(lastSequence - log.filter(({ kind }) => kind === 'EVENT').length);
      }),
      { numRuns: 500 },
    );
  });
});
