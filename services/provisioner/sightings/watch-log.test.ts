import { describe, expect, it } from 'vitest';
import { loggerTo } from '../../../shared/telemetry/logger.js';
import { FakeClock } from '../../../test/support/fakes/fake-clock.js';
import { watchLog } from './watch-log.js';

function lines() {
  const written: { level: string; msg: string; attempts?: number; skipped?: number }[] = [];
  const log = loggerTo(
    { write: (line) => written.push(JSON.parse(line)) },
    { service: 'provisioner', site: 'lab', level: 'debug' },
  );
  return { log, written };
}

describe('the watch log', () => {
  it('logs an outage once a minute, and logs the reconnection', async () => {
    const { log, written } = lines();
    const clock = new FakeClock();
    const listener = watchLog(log, clock);
    for (let second = 0; second < 150; second++) {
      listener.lost('d:1', 'refused', second === 0);
      await clock.advance(1_000);
    }
    listener.synced('d:1', 60_000);
    listener.lost('d:1', 'gone', true);
    expect(written.map(({ level, msg, attempts }) => [level, msg.split(';')[0], attempts])).toEqual([
      ['warn', 'lost a discovery service', 1],
      ['warn', 'cannot watch a discovery service', 61],
      ['warn', 'cannot watch a discovery service', 121],
      ['info', 'watching a discovery service', undefined],
      ['warn', 'lost a discovery service', 1],
    ]);
  });

  it('logs skipped events once a minute', async () => {
    const { log, written } = lines();
    const clock = new FakeClock();
    const listener = watchLog(log, clock);
    for (let times = 0; times < 1_000; times++) listener.skipped('d:1', 'junk');
    await clock.advance(60_000);
    listener.skipped('d:1', 'junk');
    expect(written.map(({ skipped }) => skipped)).toEqual([1, 1_001]);
  });
});
