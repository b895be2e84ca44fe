import { expect, test } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { RefusalLog, type RefusalSummary } from './refusals.ts';

function setUp() {
  const clock = new FakeClock();
  const emitted: RefusalSummary[][] = [];
  const refusals = new RefusalLog(clock, (summaries) => emitted.push([...summaries]));
  return { clock, emitted, refusals };
}

test('summarises refusals by reason, with counts and sources, on the next tick', () => {
  const { emitted, refusals } = setUp();
  refusals.count('TOKEN_INVALID', '10.0.0.1', 'it expired');
  refusals.count('TOKEN_INVALID', '10.0.0.2', 'it is not signed');
  refusals.count('ADDRESS_REFUSED', '10.0.0.1', 'it is loopback');
  refusals.tick();
  expect(emitted).toEqual([
    [
      { reason: 'TOKEN_INVALID', reports: 2, from: ['10.0.0.1', '10.0.0.2'], message: 'it is not signed' },
      { reason: 'ADDRESS_REFUSED', reports: 1, from: ['10.0.0.1'], message: 'it is loopback' },
    ],
  ]);
});

test('emits at most one summary per minute, covering all refusals since the last', async () => {
  const { clock, emitted, refusals } = setUp();
  for (let second = 0; second < 130; second++) {
    refusals.count('SIGNATURE_INVALID', `10.0.0.${second}`, 'it is not signed');
    refusals.tick();
    await clock.advance(1000);
  }
  expect(emitted.map(([summary]) => summary?.reports)).toEqual([1, 60, 60]);
  expect(emitted[1]?.[0]?.from).toHaveLength(5);
});

test('omits routine refusals', () => {
  const { emitted, refusals } = setUp();
  refusals.count('RATE_LIMITED', '10.0.0.1', 'too many');
  refusals.count('SEQUENCE_STALE', '10.0.0.1', 'late');
  refusals.tick();
  expect(emitted).toEqual([]);
});

test('logs a new reason at once, even if another was just logged', () => {
  const { emitted, refusals } = setUp();
  for (const reason of ['TOKEN_INVALID', 'PROXY_HEADER', 'TOKEN_INVALID'] as const) {
    refusals.count(reason, '10.0.0.1', 'refused');
    refusals.tick();
  }
  expect(emitted.flat().map(({ reason }) => reason)).toEqual(['TOKEN_INVALID', 'PROXY_HEADER']);
});
