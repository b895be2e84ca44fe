import { describe, expect, it } from 'vitest';
import { FakeClock } from '../../../../../test/support/fakes/fake-clock.ts';
import { RetentionClock } from './retention-clock.ts';

const hour = 3_600_000;
const day = 24 * hour;

function setUp({ newestAgoMs = 0 } = {}) {
  const clock = new FakeClock();
  const newestAt = clock.now() - newestAgoMs;
  const retention = new RetentionClock(clock, 7 * day, newestAt);
  /** Returns the hours until an event with this time expires. */
  const hoursLeft = async (at: number) => {
    let hours = 0;
    for (; hours < 1_000 && at >= retention.cutoff(); hours++) await clock.advance(hour);
    return hours;
  };
  return { clock, retention, newestAt, hoursLeft };
}

describe('the retention clock', () => {
  it('expires an event after the maximum age', async () => {
    const { clock, hoursLeft } = setUp();
    expect(await hoursLeft(clock.now())).toBe(7 * 24 + 1);
  });

  it('keeps an event for its whole age if the clock jumps ahead and stays there', async () => {
    const { clock, retention, hoursLeft } = setUp();
    retention.cutoff();
    await clock.advance(2 * hour);
    const at = clock.now();
    clock.jumpWall(30 * day);
    expect(await hoursLeft(at)).toBe(7 * 24 + 1);
  });

  it('adopts a lasting jump within two retention periods', async () => {
    const { clock, retention, hoursLeft } = setUp();
    retention.cutoff();
    clock.jumpWall(30 * day);
    expect(await hoursLeft(clock.now())).toBe(14 * 24);
  });

  it('keeps an event that was written while the clock was behind', async () => {
    const { clock, retention, hoursLeft } = setUp();
    clock.jumpWall(-30 * day);
    const at = clock.now();
    retention.cutoff();
    clock.jumpWall(30 * day);
    expect(await hoursLeft(at)).toBe(7 * 24 + 1);
  });

  it('keeps stored events if the process starts with its clock ahead', async () => {
    const { newestAt, hoursLeft } = setUp({ newestAgoMs: 30 * day });
    expect(await hoursLeft(newestAt)).toBe(7 * 24);
  });

  it('expires nothing in the first hour, because the newest event may have a wrong time too', async () => {
    const { newestAt, hoursLeft } = setUp();
    expect(await hoursLeft(newestAt - 30 * day)).toBe(1);
  });
});
