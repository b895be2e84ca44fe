import { expect, test } from 'vitest';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { sleep } from '../async/clock.ts';
import { silentLogger } from '../telemetry/logger.ts';
import { ShutdownPhases } from './shutdown.ts';

const log = silentLogger();

test('runs phases in order, each with the remaining time', async () => {
  const clock = new FakeClock();
  const seen: [string, number][] = [];
  const phases = new ShutdownPhases(clock)
    .add('watches', async (leftMs) => {
      seen.push(['watches', leftMs]);
      await sleep(clock, 3000);
    })
    .add('runs', (leftMs) => {
      seen.push(['runs', leftMs]);
    });
  const done = phases.run(20_000, log);
  await clock.advance(3000);
  expect(await done).toEqual([]);
  expect(seen).toEqual([
    ['watches', 20_000],
    ['runs', 17_000],
  ]);
  expect(clock.pendingTimers).toBe(0);
});

test('continues after a phase fails', async () => {
  const ran: string[] = [];
  const failed = await new ShutdownPhases(new FakeClock())
    .add('rejects', () => Promise.reject(new Error('disk is full')))
    .add('throws', () => {
      throw new Error('bug');
    })
    .add('flush', () => {
      ran.push('flush');
    })
    .run(1000, log);
  expect(failed).toEqual(['rejects', 'throws']);
  expect(ran).toEqual(['flush']);
});

test('abandons a phase that times out, and gives the next one 500 ms', async () => {
  const clock = new FakeClock();
  let left = 0;
  const done = new ShutdownPhases(clock)
    .add('streams', () => new Promise<void>(() => {}))
    .add('flush', (leftMs) => {
      left = leftMs;
    })
    .run(1000, log);
  await clock.advance(1000);
  expect(await done).toEqual(['streams']);
  expect(left).toBe(500);
});

test('runs the phases only once if it is called twice', async () => {
  let times = 0;
  const phases = new ShutdownPhases(new FakeClock()).add('once', () => {
    times++;
  });
  await Promise.all([phases.run(1000, log), phases.run(1000, log)]);
  expect(times).toBe(1);
});
