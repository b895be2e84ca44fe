import { describe, expect, it } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { RecordingSink } from '../../../../test/support/fakes/recording-sink.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { Drops } from './drops.ts';

describe('dropped hosts', () => {
  it('are all counted, and reported with examples at most once per second', async () => {
    const clock = new FakeClock();
    const sink = new RecordingSink();
    const drops = new Drops(clock, sink);
    for (let at = 0; at < 101; at++) drops.add(identity(`n${at}`));
    expect(sink.of('HOST_DROPPED')).toMatchObject([{ count: 1, examples: ['n0'] }]);
    await clock.advance(1_000);
    expect(sink.of('HOST_DROPPED')[1]).toMatchObject({ count: 100 });
    expect(sink.of('HOST_DROPPED')[1]?.examples).toHaveLength(10);
    await clock.advance(10_000);
    expect(sink.events).toHaveLength(2);
    expect(clock.pendingTimers).toBe(0);
  });
});
