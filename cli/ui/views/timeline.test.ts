import { expect, test } from 'vitest';
import { Event } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { Run } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { runTimeline } from './timeline.ts';

const run = Run.fromPartial({ runId: 'r1', startedAt: fromNoon(0), duration: toDuration(10_000) });

function completed(step: Step, at: number, seconds: number, tries = 1, runId = 'r1'): Event {
  const value = { step, tries, duration: toDuration(seconds * 1000) };
  return Event.fromPartial({ runId, time: fromNoon(at), details: { $case: 'stepCompleted', value } });
}

function failed(step: Step, at: number, attempt: number, willRetry: boolean): Event {
  const value = { step, attempt, willRetry, message: 'no reply', duration: toDuration(1000) };
  return Event.fromPartial({ runId: 'r1', time: fromNoon(at), details: { $case: 'stepFailed', value } });
}

test('shows all attempts at a step as one bar, with the error of each', () => {
  const events = [
    completed(Step.CONFIGURE, -5, 1, 1, 'another run'),
    completed(Step.IDENTIFY, 1, 1),
    failed(Step.GET_INVENTORY, 2, 1, true),
    completed(Step.GET_INVENTORY, 5, 4, 2),
    failed(Step.CONFIGURE, 6, 1, true),
    failed(Step.CONFIGURE, 10, 2, false),
  ];
  const error = expect.stringContaining('no reply');
  expect(runTimeline({ ...run, outcome: Outcome.FAILED }, events, plainView).steps).toEqual([
    { name: 'identify', tone: 'good', offset: 0, width: 0.1, duration: '1 s', attempts: 1, errors: [] },
    {
      name: 'get-inventory',
      tone: 'warning',
      offset: 0.1,
      width: 0.4,
      duration: '4 s',
      attempts: 2,
      errors: [error],
    },
    {
      name: 'configure',
      tone: 'bad',
      offset: 0.5,
      width: 0.5,
      duration: '5 s',
      attempts: 2,
      errors: [error, error],
    },
  ]);
});

test('extends the step in progress to the present, whether or not it has failed before', () => {
  const running = { ...run, lastStep: Step.CONFIGURE };
  const first = completed(Step.IDENTIFY, 1, 1);
  for (const events of [[first], [first, failed(Step.CONFIGURE, 2, 1, true)]]) {
    expect(runTimeline(running, events, plainView).steps.slice(1)).toMatchObject([
      { name: 'configure', tone: 'active', offset: 0.1, width: 0.9 },
    ]);
  }
});

test('shows no step in progress for a run that the provisioner did not finish', () => {
  const interrupted = { ...run, duration: undefined, earlier: true, lastStep: Step.CONFIGURE };
  expect(runTimeline(interrupted, [], plainView)).toMatchObject({
    status: { text: 'interrupted' },
    steps: [],
  });
});
