import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { newRunId, type RunId } from '../../../../shared/model/identity.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { RecordingSink } from '../../../../test/support/fakes/recording-sink.ts';
import type { HelperFailure } from '../run/helper-breaker.ts';
import { Breaker } from './breaker.ts';

const failure: HelperFailure = { kind: 'FAILED', reason: 'HELPER_EXIT', message: 'exit code 3' };
const cancelled = { kind: 'CANCELLED', cause: 'BREAKER' };
const probeFailed = { ...cancelled, probe: true };

class Harness {
  readonly clock = new FakeClock();
  readonly sink = new RecordingSink();
  readonly notifications: string[] = [];
  readonly breaker: Breaker;

  constructor(limit: number, jitter = 0.5) {
    this.breaker = new Breaker({ limit, clock: this.clock, random: () => jitter, events: this.sink });
    this.breaker.watch({
      opened: () => this.notifications.push('opened'),
      mayStart: () => this.notifications.push('may start'),
    });
  }

  fail(times: number): void {
    for (let time = 0; time < times; time++) this.breaker.failed(newRunId(), failure);
  }

  /** Starts a probe. */
  probe(): RunId {
    const runId = newRunId();
    this.breaker.started(runId);
    return runId;
  }
}

describe('Breaker', () => {
  it('opens when consecutive failures reach the limit', () => {
    const { breaker, sink, notifications } = new Harness(3);
    expect(breaker.failed(newRunId(), failure)).toBe(failure);
    expect(breaker.failed(newRunId(), failure)).toBe(failure);
    expect([breaker.mayStart, breaker.status.open]).toEqual([true, undefined]);
    expect(breaker.failed(newRunId(), failure)).toEqual(cancelled);
    expect(breaker.mayStart).toBe(false);
    expect(notifications).toEqual(['opened']);
    expect(sink.events).toEqual([
      { type: 'BREAKER_OPENED', failures: 3, reason: 'HELPER_EXIT', message: 'exit code 3' },
    ]);
  });

  it('resets the count after a usable reply and keeps the last failure', () => {
    const harness = new Harness(3);
    harness.fail(2);
    harness.breaker.answered();
    harness.fail(2);
    expect(harness.breaker.status).toEqual({
      failuresInRow: 2,
      reason: 'HELPER_EXIT',
      message: 'exit code 3',
      open: undefined,
    });
    expect(harness.notifications).toEqual([]);
  });

  it('lets only the probe call the helper while open, and does not count failures against nodes', async () => {
    const harness = new Harness(1);
    harness.fail(1);
    await harness.clock.advance(1_000);
    const probe = harness.probe();
    const other = newRunId();
    expect([harness.breaker.allowsCall(probe), harness.breaker.allowsCall(other)]).toEqual([true, false]);
    expect(harness.breaker.failed(other, failure)).toEqual(cancelled);
    expect(harness.breaker.failed(probe, failure)).toEqual(probeFailed);
    expect(harness.breaker.allowsCall(probe)).toBe(false);
  });

  it('starts one probe at a time, with a backoff of up to 10 seconds', async () => {
    const harness = new Harness(1);
    harness.fail(1);
    const delays: number[] = [];
    for (let probes = 0; probes < 6; probes++) {
      delays.push((harness.breaker.status.open?.nextProbeAt ?? 0) - harness.clock.now());
      await harness.clock.advance((delays.at(-1) ?? 0) - 1);
      expect(harness.breaker.mayStart).toBe(false);
      await harness.clock.advance(1);
      expect(harness.breaker.mayStart).toBe(true);
      const probe = harness.probe();
      expect(harness.breaker.mayStart).toBe(false);
      harness.breaker.failed(probe, failure);
      harness.breaker.ended(probe);
    }
    // The last values are the midpoint of the jitter range below the 10 s cap.
    expect(delays).toEqual([1_000, 2_000, 4_000, 7_000, 7_500, 7_500]);
  });

  it('adds jitter to the probe backoff', () => {
    const delayOf = (jitter: number) => {
      const harness = new Harness(1, jitter);
      harness.fail(1);
      return (harness.breaker.status.open?.nextProbeAt ?? 0) - harness.clock.now();
    };
    expect([delayOf(0), delayOf(1)]).toEqual([500, 1_500]);
  });

  it('allows another probe immediately if one ends without calling the helper', async () => {
    const harness = new Harness(1);
    harness.fail(1);
    await harness.clock.advance(1_000);
    harness.breaker.ended(harness.probe());
    expect(harness.breaker.mayStart).toBe(true);
    harness.breaker.ended(newRunId());
    const probe = harness.probe();
    harness.breaker.ended(newRunId());
    expect(harness.breaker.mayStart).toBe(false);
    expect(harness.breaker.failed(probe, failure)).toEqual(probeFailed);
  });

  it('closes on the first usable reply, reports how long it was open and resets the backoff', async () => {
    const harness = new Harness(2);
    harness.fail(2);
    await harness.clock.advance(1_000);
    harness.breaker.failed(harness.probe(), failure);
    await harness.clock.advance(2_000);
    harness.probe();
    harness.breaker.answered();
    expect(harness.sink.events.at(-1)).toEqual({ type: 'BREAKER_CLOSED', afterMs: 3_000 });
    expect(harness.notifications).toEqual(['opened', 'may start', 'may start', 'may start']);
    expect(harness.breaker.status).toMatchObject({ failuresInRow: 0, open: undefined });
    harness.fail(2);
    expect(harness.breaker.status.open?.nextProbeAt).toBe(harness.clock.now() + 1_000);
  });

  it('ignores an earlier probe after closing and reopening', async () => {
    const harness = new Harness(1);
    harness.fail(1);
    await harness.clock.advance(1_000);
    const early = harness.probe();
    harness.breaker.answered();
    harness.fail(1);
    expect(harness.breaker.failed(early, failure)).toEqual(cancelled);
    harness.breaker.ended(early);
    expect(harness.breaker.mayStart).toBe(false);
  });

  it('never opens below its limit, never runs two probes and always closes on the first reply', async () => {
    const step = fc.record({
      do: fc.constantFrom('START', 'FAIL', 'FAIL', 'FAIL', 'ANSWER', 'END', 'WAIT'),
      run: fc.nat({ max: 5 }),
      ms: fc.constantFrom(100, 1_000, 15_000),
    });
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 4 }),
        fc.array(step, { maxLength: 80 }),
        fc.double({ min: 0, max: 1, noNaN: true }),
        async (limit, steps, jitter) => {
          const harness = new Harness(limit, jitter);
          const { breaker } = harness;
          const running = new Set<RunId>();
          /** Runs that started while the breaker was open and have no helper result yet. */
          const probes = new Set<RunId>();
          let streak = 0;
          for (const { do: action, run, ms } of steps) {
            const runId = [...running][run % Math.max(running.size, 1)];
            const wasOpen = breaker.status.open !== undefined;
            if (action === 'WAIT') await harness.clock.advance(ms);
            if (action === 'START' && breaker.mayStart) {
              const started = newRunId();
              running.add(started);
              if (wasOpen) probes.add(started);
              breaker.started(started);
            }
            if (runId === undefined) continue;
            if (action === 'FAIL' && breaker.allowsCall(runId)) {
              streak += 1;
              const outcome = breaker.failed(runId, failure);
              expect(outcome.kind).toBe(streak < limit ? 'FAILED' : 'CANCELLED');
              expect('probe' in outcome).toBe(probes.delete(runId));
            }
            if (action === 'ANSWER' && breaker.allowsCall(runId)) {
              streak = 0;
              breaker.answered();
              probes.clear();
              expect(breaker.mayStart).toBe(true);
            }
            if (action === 'END' || action === 'FAIL') {
              running.delete(runId);
              probes.delete(runId);
              breaker.ended(runId);
            }
            expect(probes.size).toBeLessThanOrEqual(1);
            expect(breaker.status.open !== undefined).toBe(streak >= limit);
            expect(breaker.status.failuresInRow).toBe(streak);
          }
          const types = harness.sink.types;
          types.forEach((type, index) => {
            expect(type).toBe(index % 2 === 0 ? 'BREAKER_OPENED' : 'BREAKER_CLOSED');
          });
          // A probe is always due within the maximum backoff.
          await harness.clock.advance(10_000);
          if (probes.size === 0) expect(breaker.mayStart).toBe(true);
        },
      ),
    );
  });
});
