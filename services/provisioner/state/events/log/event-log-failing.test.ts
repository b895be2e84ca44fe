import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { silentLogger } from '../../../../../shared/telemetry/logger.ts';
import {
  dataFolder,
  numbers,
  startEventLog,
  untilCommitted,
} from '../../../../../test/support/harnesses/event-log-harness.ts';
import type { EventLogOptions } from './event-log.ts';

describe('an event log that cannot be written', () => {
  it('reports a short outage, and writes the buffered events afterwards', async () => {
    const { events, clock, disk, publish, committed } = await startEventLog();
    disk.isFull = true;
    publish(4);
    await clock.advance(4_000);
    expect(events.status).toMatchObject({ last: 0, failing: true, error: 'no space is left', lost: 0 });
    expect(events.status.uncommittedBytes).toBeGreaterThan(0);
    disk.isFull = false;
    const done = committed(4);
    await clock.advance(1_000);
    await done;
    expect(numbers(await events.read(0, 10))).toEqual(['1', '2', '3', '4']);
    expect(events.status).toMatchObject({ failing: false, error: '', lost: 0, uncommittedBytes: 0 });
  });

  it('drops events that have waited 5 s, and writes one gap for them on recovery', async () => {
    const { events, clock, disk, publish, committed } = await startEventLog();
    publish(2);
    await committed(2);
    disk.isFull = true;
    for (let second = 0; second < 20; second += 1) {
      publish(3);
      await clock.advance(1_000);
    }
    const { lost } = events.status;
    expect(events.status).toMatchObject({ last: 2, failing: true });
    expect(await events.read(2, 10)).toEqual([]);
    // Only the events from the last four seconds are still buffered.
    expect(lost).toBe(3 * 16);
    disk.isFull = false;
    const done = committed(62);
    await clock.advance(1_000);
    await done;
    const waited = Array.from({ length: 60 - lost }, (_, n) => `${lost + 3 + n}`);
    expect(numbers(await events.read(0, 100))).toEqual(['1', '2', `WRITE_FAILED 3-${lost + 2}`, ...waited]);
    expect(events.status).toMatchObject({ failing: false, lost, uncommittedBytes: 0 });
  });

  it('loses nothing if a slow write succeeds', async () => {
    const { events, clock, disk, publish, committed } = await startEventLog();
    const write = disk.hold();
    publish(3);
    await clock.advance(0);
    publish(3);
    await clock.advance(60_000);
    write();
    await committed(6);
    expect(numbers(await events.read(0, 10))).toEqual(['1', '2', '3', '4', '5', '6']);
    expect(events.status.lost).toBe(0);
  });

  it('starts the retry timeout at the first failure, not at the start of a slow write', async () => {
    const { events, clock, disk, publish, committed } = await startEventLog();
    const write = disk.hold();
    publish(3);
    await clock.advance(60_000);
    disk.isFull = true;
    write();
    await clock.advance(3_000);
    expect(events.status).toMatchObject({ failing: true, lost: 0 });
    disk.isFull = false;
    await clock.advance(1_000);
    await committed(3);
    expect(events.status.lost).toBe(0);
  });

  it('recovers and applies retention after the store was unreadable too', async () => {
    const { events, clock, disk, publish, committed } = await startEventLog({
      retention: { maxCount: 1_000, maxAgeMs: 120_000 },
    });
    publish(3);
    await committed(3);
    disk.isFull = true;
    disk.isClosed = true;
    publish(1);
    await clock.advance(240_000);
    expect(events.status).toMatchObject({ last: 3, failing: true });
    publish(1);
    disk.isFull = false;
    const removed = untilCommitted(events, () => events.first === 5);
    await clock.advance(1_000);
    await removed;
    expect(numbers(await events.read(0, 10))).toEqual(['RETENTION 1-4', '5']);
    expect(events.status).toMatchObject({ failing: false });
  });

  it('clears the failing status on recovery even if no events are buffered', async () => {
    const { events, clock, disk, publish, committed } = await startEventLog({
      retention: { maxCount: 1_000, maxAgeMs: 120_000 },
    });
    publish(3);
    await committed(3);
    disk.isFull = true;
    await clock.advance(240_000);
    expect(events.status).toMatchObject({ failing: true });
    clock.jumpWall(-240_000);
    disk.isFull = false;
    const written = untilCommitted(events, () => !events.status.failing);
    await clock.advance(1_000);
    await written;
    expect(events.status).toMatchObject({ first: 1, last: 3, failing: false });
  });

  it('drops the oldest events immediately if the buffer overflows', async () => {
    const { events, clock, disk, publish, committed } = await startEventLog({ maxPendingBytes: 1_000 });
    disk.isFull = true;
    publish(10);
    await clock.advance(1_000);
    const { lost } = events.status;
    expect(lost).toBeGreaterThan(0);
    disk.isFull = false;
    const done = committed(10);
    await clock.advance(1_000);
    await done;
    publish(1);
    await committed(11);
    const kept = Array.from({ length: 11 - lost }, (_, n) => `${lost + 1 + n}`);
    expect(numbers(await events.read(0, 20))).toEqual([`WRITE_FAILED 1-${lost}`, ...kept]);
    expect(numbers(await events.read(1, 1))).toEqual([`WRITE_FAILED 1-${lost}`]);
  });

  it('uses smaller batches if the disk is nearly full', async () => {
    const { events, disk, publish, committed } = await startEventLog({
      retention: { maxCount: 100, maxAgeMs: 86_400_000 },
    });
    publish(1_500);
    await committed(1_500);
    disk.maxRecordsPerWrite = 40;
    publish(2_000);
    await committed(3_500);
    await untilCommitted(events, () => events.first === 3_401);
    expect(events.status).toMatchObject({ last: 3_500, failing: false, lost: 0 });
  });

  it('retains a gap as long as its last event would have been retained', async () => {
    const day = 86_400_000;
    const { events, clock, disk, publish, committed } = await startEventLog({
      retention: { maxCount: 1_000, maxAgeMs: day },
    });
    disk.isFull = true;
    publish(1);
    await clock.advance(60_000);
    clock.jumpWall(2 * day);
    publish(1);
    await clock.advance(10_000);
    disk.isFull = false;
    const done = committed(2);
    await clock.advance(1_000);
    await done;
    expect(numbers(await events.read(0, 10))).toEqual(['WRITE_FAILED 1-2']);
  });

  it.each([0, 1_000, 60_000])(
    'has unwritten events after a close, if writes have failed for %d ms',
    async (ms) => {
      const { events, clock, disk, publish } = await startEventLog();
      expect(events.hasUnwritten).toBe(false);
      disk.isFull = true;
      publish(2);
      await clock.advance(ms);
      await events.close();
      expect(events.hasUnwritten).toBe(true);
    },
  );

  it('closes and logs the number of unwritten events', async () => {
    const errors: object[] = [];
    const log = { ...silentLogger(), error: (fields: object) => void errors.push(fields) };
    const { events, disk, publish } = await startEventLog({ log } as Partial<EventLogOptions>);
    publish(2);
    disk.isFull = true;
    await events.close();
    expect(errors).toContainEqual({
      event: 'event_log_close_incomplete',
      unwritten: 2,
      why: 'no space is left',
    });
  });
});

describe('an event log', () => {
  it('covers every sequence number once with an event or a gap, across failures and restarts', async () => {
    const [hold, publish] = [{ kind: 'hold' }, { kind: 'publish', count: 24 }] as const;
    const failure = [hold, { kind: 'full' }, publish, publish, { kind: 'wait', ms: 1_000 }] as const;
    const heldTwice = [...failure, publish, hold, publish, hold];
    const step = fc.oneof(
      fc.record({ kind: fc.constant('publish' as const), count: fc.integer({ min: 1, max: 40 }) }),
      fc.constantFrom(
        { kind: 'full' as const },
        { kind: 'room' as const },
        { kind: 'wait' as const, ms: 1_000 },
        { kind: 'wait' as const, ms: 7_000 },
        hold,
        { kind: 'restart' as const },
      ),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), async (steps) => {
        const dataDir = dataFolder();
        const settings = { maxPendingBytes: 5_000, retention: { maxCount: 30, maxAgeMs: 3_600_000 } };
        let instance = await startEventLog(settings, dataDir);
        let lastSeen = 0;
        let release = () => {};
        const checkInvariants = async () => {
          const { events } = instance;
          expect(events.last).toBeGreaterThanOrEqual(lastSeen);
          lastSeen = events.last;
          let at = 0;
          for (const item of await events.read(0, 10_000)) {
            expect(item.kind === 'GAP' ? item.first : item.sequence).toBe(at + 1);
            at = item.kind === 'GAP' ? item.last : item.sequence;
          }
          expect(at).toBe(lastSeen);
        };
        for (const one of steps) {
          if (one.kind === 'publish') instance.publish(one.count);
          else if (one.kind === 'full') instance.disk.isFull = true;
          else if (one.kind === 'room') instance.disk.isFull = false;
          else if (one.kind === 'wait') await instance.clock.advance(one.ms);
          else if (one.kind === 'hold') release = instance.disk.hold();
          else {
            release();
            await instance.events.close();
            instance = await startEventLog(settings, dataDir);
          }
          await checkInvariants();
          if (one.kind === 'wait') release();
        }
        release();
        await instance.events.close();
      }),
      { numRuns: 30, examples: [[heldTwice]] },
    );
  });
});
