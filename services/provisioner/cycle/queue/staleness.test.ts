import { describe, expect, it } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { StalenessPolicy } from './staleness.ts';

const interval = 60_000;

describe('staleness', () => {
  it('begins after two intervals without a sighting', async () => {
    const clock = new FakeClock();
    const staleness = new StalenessPolicy(clock, interval);
    staleness.synced('d', 1_000);
    await clock.advance(2 * interval);
    expect(staleness.isStale(0)).toBe(false);
    await clock.advance(1);
    expect(staleness.isStale(0)).toBe(true);
    expect(staleness.isStale(10)).toBe(false);
  });

  it('uses the longest of the configured and reported intervals', () => {
    const staleness = new StalenessPolicy(new FakeClock(), interval);
    expect(staleness.intervalMs).toBe(interval);
    staleness.synced('d1', 1_000);
    expect(staleness.intervalMs).toBe(interval);
    staleness.synced('d2', 300_000);
    expect(staleness.intervalMs).toBe(300_000);
  });

  it('does not apply while no watch is connected', async () => {
    const clock = new FakeClock();
    const staleness = new StalenessPolicy(clock, interval);
    await clock.advance(10 * interval);
    expect(staleness.isStale(0)).toBe(false);
    staleness.synced('d', interval);
    await clock.advance(10 * interval);
    expect(staleness.isStale(0)).toBe(true);
    staleness.lost('d');
    expect(staleness.isStale(0)).toBe(false);
  });

  it('does not apply for one interval after a watch syncs', async () => {
    const clock = new FakeClock();
    const staleness = new StalenessPolicy(clock, interval);
    await clock.advance(10 * interval);
    staleness.synced('d', interval);
    await clock.advance(interval - 1);
    expect(staleness.isStale(0)).toBe(false);
    await clock.advance(1);
    expect(staleness.isStale(0)).toBe(true);
  });

  it('ignores wall-clock jumps', () => {
    const clock = new FakeClock();
    const staleness = new StalenessPolicy(clock, 10);
    staleness.synced('d', 10);
    clock.jumpWall(1e9);
    expect(staleness.isStale(0)).toBe(false);
  });
});
