import { expect, test } from 'vitest';
import { FakeClock } from '../../../support/fakes/fake-clock.ts';
import { arrivals } from './arrivals.ts';

const plan = { spanMs: 10, racks: 3, rebootAfterMs: 20, leaveAfterMs: 40 };

function recorder(clock: FakeClock) {
  const lines: string[] = [];
  const record = (action: string, number: number) => {
    lines.push(`${clock.monotonic()} ${action} ${number}`);
  };
  const open = (number: number) => ({
    arrive: async () => record('arrive', number),
    reboot: async () => record('reboot', number),
    leave: async () => record('leave', number),
  });
  return { lines, open };
}

test('racks arrive in sequence, reboot and leave', async () => {
  const clock = new FakeClock();
  const { lines, open } = recorder(clock);
  const all = arrivals(plan, open, clock, new AbortController().signal);
  await clock.advance(60);
  await all;
  expect(lines).toEqual([
    ...['0 arrive 1', '10 arrive 2'],
    ...['20 arrive 3', '20 reboot 1', '30 reboot 2', '40 reboot 3'],
    ...['40 leave 1', '50 leave 2', '60 leave 3'],
  ]);
});

test('on abort, present racks leave and no more arrive', async () => {
  const clock = new FakeClock();
  const { lines, open } = recorder(clock);
  const stop = new AbortController();
  const all = arrivals(plan, open, clock, stop.signal);
  const ended = expect(all).rejects.toThrow('enough');
  await clock.advance(15);
  stop.abort(new Error('enough'));
  await ended;
  await clock.advance(100);
  expect(lines).toEqual(['0 arrive 1', '10 arrive 2', '15 leave 1', '15 leave 2']);
});

test('rejects if a rack fails, and still makes that rack leave', async () => {
  const clock = new FakeClock();
  const { lines, open } = recorder(clock);
  const failing = (number: number) => ({
    ...open(number),
    reboot: async () => {
      throw new Error(`rack ${number} has ended`);
    },
  });
  const all = expect(arrivals(plan, failing, clock, new AbortController().signal)).rejects.toThrow('rack 1');
  await clock.advance(20);
  await all;
  expect(lines).toContain('20 leave 1');
});
