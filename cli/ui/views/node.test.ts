import { expect, test } from 'vitest';
import { Event, EventType } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { HostState, Outcome, UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { GetHostResponse, WaitCause } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { nodeDetails } from './node.ts';

function details(state: NodeState, events: Event[] = []) {
  const response = GetHostResponse.fromPartial({
    host: { state: HostState.HELD, stateSince: fromNoon(-5) },
    waits: [{ cause: WaitCause.HOLD }],
    runs: [{ runId: '2', outcome: Outcome.PROVISIONED }],
    record: { state },
  });
  return nodeDetails(
    { response, record: response.record, events, delivery: { delivery: undefined } },
    plainView,
  );
}

test('shows the hold only if the node is not confirmed', () => {
  const namesIn = (state: NodeState) => details(state).states.map(({ name }) => name);
  expect(namesIn(NodeState.CONFIRMED)).not.toContain('waiting for');
  expect(namesIn(NodeState.FAILED)).toContain('waiting for');
});

test('lists updates and renewals among the runs, newest first', () => {
  const events = (
    [
      { runId: '1', details: { $case: 'updateStarted', value: { renewal: true } } },
      {
        runId: '1',
        type: EventType.UPDATE_CONFIRMED,
        details: { $case: 'updateConfirmed', value: { renewal: true } },
      },
      { runId: '1', details: { $case: 'updateFinished', value: { renewal: true, state: UpdateState.SENT } } },
      { runId: '3', details: { $case: 'updateStarted', value: { by: 'ann' } } },
      {
        runId: '3',
        details: { $case: 'updateFinished', value: { state: UpdateState.FAILED, reason: 'CANCELLED' } },
      },
    ] as const
  ).map((each) => Event.fromPartial({ ...each, time: fromNoon(0) }));
  expect(details(NodeState.CONFIRMED, events).runs).toMatchObject([
    { status: { text: 'Update withdrawn' } },
    { id: '2' },
    { status: { text: 'Renewal confirmed' } },
  ]);
});
