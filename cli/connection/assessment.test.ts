import { expect, test, vi } from 'vitest';
import { FleetServiceService } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { FakeClock } from '../../test/support/fakes/fake-clock.ts';
import { awaitingAssessment } from './assessment.ts';
import type { Connection } from './connect.ts';

async function select(unassessedAt: (seconds: number) => number) {
  const clock = new FakeClock();
  const start = clock.monotonic();
  const answer = async () => ({
    unassessed: unassessedAt(Math.floor((clock.monotonic() - start) / 1000)) || undefined,
  });
  const err = vi.fn();
  const call = awaitingAssessment(answer as Connection<unknown>['call'], { env: {}, err }, clock);
  const results = Promise.allSettled([call(FleetServiceService.getFleetTotals, { filter: undefined })]);
  await clock.advance(200_000);
  return { result: (await results)[0], lines: err.mock.calls.flat() };
}

test('returns a complete or an older response silently', async () => {
  expect(await select(() => 0)).toMatchObject({ result: { status: 'fulfilled' }, lines: [] });
});

test('waits while the assessment progresses, also if an edit lengthens it', async () => {
  const { result, lines } = await select((seconds) => (seconds < 5 ? 3 : 150 - seconds));
  expect(result).toEqual({ status: 'fulfilled', value: {} });
  expect(lines[0]).toBe('Waiting for the provisioner to check 3 nodes\n');
  expect(lines).toHaveLength(15);
});

test.each([
  ['a node is stuck, although others come and go', (seconds: number) => 1 + (seconds % 2)],
  ['the queue only grows', (seconds: number) => 1 + seconds],
])('fails if %s', async (_, unassessedAt) => {
  const { result } = await select(unassessedAt);
  expect(result).toMatchObject({ reason: { exitCode: 1, message: expect.stringContaining('no progress') } });
});
