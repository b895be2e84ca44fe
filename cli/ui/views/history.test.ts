import { expect, test } from 'vitest';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { chartPeriodMs } from '../protocol.ts';
import { History } from './history.ts';

function status(confirmed: bigint, provisioner = 'first'): GetStatusResponse {
  return GetStatusResponse.fromPartial({
    provisioner,
    confirmations: { confirmed },
    outcomes: [
      { outcome: Outcome.FAILED, count: confirmed / 10n },
      { outcome: Outcome.PROVISIONED, count: confirmed },
    ],
    queue: { entries: 7 },
    workers: { busy: 2 },
  });
}

test('turns counters into rates, with a longer average for the estimate', () => {
  const history = new History();
  history.add(1000, status(1000n));
  history.add(6000, status(1100n));
  history.add(11_000, status(1400n));
  expect(history.after(0)).toEqual([
    { time: 1000, confirmed: null, failed: null, queued: 7, running: 2 },
    { time: 6000, confirmed: 20, failed: 2, queued: 7, running: 2 },
    { time: 11_000, confirmed: 60, failed: 6, queued: 7, running: 2 },
  ]);
  expect(history.recentConfirmationRate).toBe(40);
});

test('leaves a gap for an outage, and does not compare the counters of different processes', () => {
  const history = new History();
  history.add(1000, status(10n));
  history.add(2000, undefined);
  history.add(3000, status(500n));
  history.add(4000, status(900n, 'second'));
  history.add(5000, status(910n, 'second'));
  expect(history.after(0).map(({ confirmed }) => confirmed)).toEqual([null, null, null, null, 10]);
  expect(history.after(1000)[0]).toMatchObject({ queued: null, running: null });
});

test('keeps only the period of the charts, in order even if the clock is set back', () => {
  const history = new History();
  for (const time of [1000, 3000, 9000, 5000, chartPeriodMs + 2000]) history.add(time, status(0n));
  expect(history.after(0).map(({ time }) => time)).toEqual([3000, 5000, chartPeriodMs + 2000]);
});
