import { describe, expect, it } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import { boot, identity } from '../../../test/support/node-events.js';
import { UpgradedBoots } from './upgraded-boots.js';

const a = identity('a');
const b = identity('b');

describe('upgraded boots', () => {
  it('are remembered per node for a minute', async () => {
    const clock = new FakeClock();
    const boots = new UpgradedBoots(clock);
    boots.add(a, boot(1));
    await clock.advance(59_999);
    boots.add(a, boot(2));
    expect([boots.has(a, boot(1)), boots.has(a, boot(2)), boots.has(b, boot(1))]).toEqual([
      true,
      true,
      false,
    ]);
    await clock.advance(1);
    expect([boots.has(a, boot(1)), boots.has(a, boot(2))]).toEqual([false, true]);
    expect(boots.size).toBe(1);
  });

  it('get a new TTL when added again', async () => {
    const clock = new FakeClock();
    const boots = new UpgradedBoots(clock);
    boots.add(a, boot(1));
    await clock.advance(59_999);
    boots.add(a, boot(1));
    await clock.advance(59_999);
    expect(boots.has(a, boot(1))).toBe(true);
  });

  it('are evicted oldest first when the cache is full', () => {
    const boots = new UpgradedBoots(new FakeClock(), { maxEntries: 2, ttlMs: 60_000 });
    for (const number of [1, 2, 3]) boots.add(a, boot(number));
    expect([1, 2, 3].map((number) => boots.has(a, boot(number)))).toEqual([false, true, true]);
    expect(boots.size).toBe(2);
  });
});
