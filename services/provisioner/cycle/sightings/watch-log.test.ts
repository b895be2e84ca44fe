import { describe, expect, it } from 'vitest';
import { loggerTo } from '../../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { watchLog } from './watch-log.ts';

function lines() {
  const written: { level: string; event: string; attempts?: number; skipped?: number }[] = [];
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
    expect(written.map(({ level, event, attempts }) => [level, event, attempts])).toEqual([
      ['warn', 'discovery_lost', 1],
      ['warn', 'discovery_unreachable', 61],
      ['warn', 'discovery_unreachable', 121],
      ['info', 'discovery_connected', undefined],
      ['warn', 'discovery_lost', 1],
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
