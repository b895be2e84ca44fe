import { expect, test } from 'vitest';
import { GetFleetTotalsResponse, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { ListPendingMachinesResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.js';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { Rollout, RolloutState } from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import { plainView } from '../../../test/support/views.js';
import { CommandError } from '../../command-error.js';
import { attentionOf } from './attention.js';

function attention(sources: Partial<Parameters<typeof attentionOf>[0]>) {
  const healthy = { status: GetStatusResponse.create(), totals: GetFleetTotalsResponse.create() };
  return attentionOf({ ...healthy, ...sources }, plainView);
}

const totals = (counts: Record<string, number>, failed = 0) =>
  GetFleetTotalsResponse.fromPartial({
    states: [{ state: NodeState.FAILED, count: failed }],
    reasons: Object.entries(counts).map(([reason, count]) => ({ reason, count })),
  });

test('lists nothing for nodes that the site has retired or refused', () => {
  expect(attention({ totals: totals({ NODE_RETIRED: 2, NODE_REFUSED: 1 }) })).toEqual([]);
});

test.each([
  [10, '10 nodes failing.'],
  [9, '10 nodes failing: 9 failed and 1 being retried.'],
  [0, '10 nodes failing: 10 being retried.'],
])('agrees with both its list and the %i nodes in the failed state', (failed, title) => {
  const counts = { UNREACHABLE: 10, NODE_REFUSED: 2, NODE_RETIRED: 3 };
  expect(attention({ totals: totals(counts, failed) })).toMatchObject([
    { title, link: { query: { reason: 'any' } } },
  ]);
});

test('mentions retries if all failures are failed rollbacks', () => {
  expect(attention({ totals: totals({ ROLLBACK_FAILED: 2 }, 1) })).toMatchObject([
    { title: '2 nodes could not roll back: 1 failed and 1 being retried.' },
  ]);
});

test('lists failures before warnings, each with the link to its nodes', () => {
  const groups = [
    { reason: 'CREDENTIALS_EXPIRING', count: 1200, identities: ['a', 'b', 'c'] },
    { reason: 'ROLLBACK_FAILED', count: 1, identities: ['d'] },
  ];
  const items = attention({
    totals: totals({ UNREACHABLE: 3, ROLLBACK_FAILED: 1 }, 4),
    problems: { groups, unavailable: [] },
    pending: ListPendingMachinesResponse.fromPartial({ machines: [{ refusal: { identity: 'new' } }] }),
    status: GetStatusResponse.fromPartial({ nodeKeys: { enrolmentClosed: true } }),
  });
  expect(items.map(({ title, link }) => [title, link?.query ?? link?.page])).toEqual([
    ['1 node could not roll back.', { reason: 'ROLLBACK_FAILED' }],
    ['4 nodes failing in all.', { reason: 'any' }],
    ['1 node could not roll back an update, so the workload may be down.', { problem: 'ROLLBACK_FAILED' }],
    ['Enrolment is closed.', 'identities'],
    ['1,200 nodes with credentials near expiry.', { problem: 'CREDENTIALS_EXPIRING' }],
    ['1 machine waiting for approval.', 'identities'],
  ]);
  expect(items[4]?.text).toBe('a, b, c and 1,197 more');
});

test('lists the rollouts that the provisioner marks, and every stopped one of an older provisioner', () => {
  const state = RolloutState.STOPPED;
  const rollouts = [
    { id: 'open', state, needsFollowUp: true },
    { id: 'settled', state, needsFollowUp: false },
    { id: 'older', state },
    { id: 'failed', state: RolloutState.FINISHED, servesFailedProfile: true },
  ].map((each) => Rollout.create(each));
  expect(attention({ rollouts: { rollouts } }).map(({ link }) => link?.query?.id)).toEqual([
    'open',
    'older',
    'failed',
  ]);
});

test.each([
  { rollouts: new CommandError('no database') },
  { webhooks: new CommandError('no database') },
  { problems: { groups: [], unavailable: ['no database'] } },
])('does not look healthy if a check failed', (sources) => {
  expect(attention(sources)).toMatchObject([{ title: 'This list may be incomplete.', text: 'No database.' }]);
});

test('does not look healthy if the provisioner is too old to check', () => {
  expect(attention({ problems: undefined })).toMatchObject([{ text: expect.stringContaining('too old') }]);
});
