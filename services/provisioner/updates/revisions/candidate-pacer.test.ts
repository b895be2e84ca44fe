import { expect, it } from 'vitest';
import { sleep } from '../../../../shared/async/clock.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import type { HelperInput } from '../../model/helper.ts';
import { CandidatePacer } from './candidate-pacer.ts';

/** Returns when each of three evaluations began, each for another candidate. */
async function startTimes(durationMs: number, fails = false): Promise<number[]> {
  const clock = new FakeClock();
  const pacer = new CandidatePacer(clock);
  const origin = clock.monotonic();
  const times: number[] = [];
  const askProfiles = async () => {
    times.push(clock.monotonic() - origin);
    await sleep(clock, durationMs);
    if (fails) throw new Error('rendering took too long');
    return undefined;
  };
  const ask = () => pacer.pace({ askProfiles }).askProfiles({} as HelperInput, new AbortController().signal);
  const results = Promise.allSettled([ask(), ask(), ask()]);
  await clock.advance(60_000);
  await results;
  return times;
}

it('leaves three quarters of the time to other work if templates are slow, also if they fail', async () => {
  expect(await startTimes(500)).toEqual([0, 2_000, 4_000]);
  expect(await startTimes(500, true)).toEqual([0, 2_000, 4_000]);
});

it('does not pause after quick templates', async () => {
  expect(await startTimes(5)).toEqual([0, 5, 10]);
});
