import { expect, test } from 'vitest';
import { MemberState } from '../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import {
  GetFleetHealthResponse,
  GetFleetTotalsResponse,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { ListWebhooksResponse, WebhookState } from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { overviewOf } from './overview.ts';

type Status = Parameters<typeof GetStatusResponse.fromPartial>[0];
type Counts = Partial<Record<keyof typeof NodeState, number>>;

function overview(status: Status, counts: Counts = {}, confirmedPerSecond = 0, isGrowing = false) {
  const states = Object.entries(counts).map(([name, count]) => ({
    state: NodeState[name as keyof Counts],
    count,
  }));
  const total = states.reduce((sum, { count }) => sum + count, 0);
  return overviewOf(
    {
      status: GetStatusResponse.fromPartial({ ready: true, ...status }),
      totals: GetFleetTotalsResponse.fromPartial({ total, states }),
      refusals: undefined,
      confirmedPerSecond,
      isGrowing,
    },
    plainView,
  );
}

const busy = { CONFIRMED: 50, SHUT_DOWN: 5, WAITING: 100, RUNNING: 15, AWAITING_CONFIRMATION: 5, FAILED: 25 };

test('estimates the finish from the nodes that are still in progress', () => {
  expect(overview({}, busy, 2).progress).toEqual({
    done: 55,
    total: 200,
    estimate: 'About 1 min left, finishing at 12:01:00',
    isArriving: false,
  });
  expect(overview({}, busy, 2, true).progress.estimate).toMatch(/^Nodes are still arriving.* 1 min/);
});

test('gives no estimate without confirmations or during a pause', () => {
  expect(overview({}, busy).progress.estimate).toBe('120 nodes in progress, no estimate yet');
  expect(overview({ pause: { paused: true, byOperator: true } }, busy, 2).progress.estimate).toBe(
    'Paused with 120 nodes remaining',
  );
});

function listing(kind: string): Status {
  return { siteProblems: { problems: [{ kind, severity: 'CRITICAL' }] } };
}

test.each<[string, Status, string[]]>([
  [
    'a healthy provisioner',
    { credentials: [{ usable: true, expiresAt: fromNoon(30 * 86_400) }], breaker: { failures: 1 } },
    [],
  ],
  ['a pause', { pause: { paused: true, byOperator: true } }, ['Provisioning is paused.']],
  ['an open breaker', listing('HELPER_FAILING'), ['The helper fails for every node.']],
  [
    'an expiring credential',
    { credentials: [{ usable: true, expiresAt: fromNoon(3600) }] },
    ['A credential expires soon.'],
  ],
  ['a stale file', listing('FILE_INVALID'), ['A credential file is invalid.']],
  ['an unusable credential', listing('SIGNER_UNAVAILABLE'), ['A credential is unusable.']],
  ['a lost discovery', { ...listing('DISCOVERY_UNREACHABLE'), ready: false }, ['Discovery is unreachable.']],
  ['lost events', { log: { lost: 3n } }, ['Events are not being stored.']],
  [
    'the listed problems, each only once',
    {
      breaker: { open: true },
      siteProblems: {
        problems: [{ kind: 'HELPER_FAILING' }, { kind: 'ENROLMENT_CLOSED' }, { kind: 'FUTURE' }],
      },
    },
    ['The helper fails for every node.', 'No new machine can enrol.', 'The site has a problem.'],
  ],
  ['another cause of not being ready', { ready: false }, ['The provisioner is not ready.']],
])('shows the banners for %s', (_, status, titles) => {
  expect(overview(status).banners.map(({ title }) => title)).toEqual(titles);
});

test("shows each cluster member's share and problem, and a banner for unowned partitions", () => {
  const members = [
    { name: 'a', state: MemberState.ACTIVE, partitions: 128 },
    { name: 'b', state: MemberState.ACTIVE, partitions: 64, error: 'no reply' },
    { name: 'c', state: MemberState.DOWN },
  ];
  const shown = overview({ cluster: { partitions: 256, unownedPartitions: 64, members } });
  expect(shown.members).toMatchObject([
    { name: 'a', share: 0.5, state: { text: 'Active', tone: 'good' }, problem: '' },
    { name: 'b', share: 0.25, state: { tone: 'bad' }, problem: expect.stringContaining('no reply') },
    { name: 'c', share: 0, state: { text: 'Down', tone: 'bad' }, problem: '' },
  ]);
  expect(shown.banners).toMatchObject([
    { text: expect.stringMatching(/^b: .*no reply.\nc: down.\n64 partitions/), tone: 'bad' },
  ]);
});

test('has a banner for each failing webhook, which does not hide that the provisioner is not ready', () => {
  const webhooks = ListWebhooksResponse.create({
    webhooks: [
      { name: 'chat', state: WebhookState.OK, lastError: 'HTTP 500' },
      { name: 'cmdb', state: WebhookState.STALLED, lagEvents: 3n },
    ],
  });
  const [status, totals] = [GetStatusResponse.create(), GetFleetTotalsResponse.create()];
  const snapshot = { status, totals, webhooks, refusals: undefined, confirmedPerSecond: 0, isGrowing: false };
  expect(overviewOf(snapshot, plainView).banners).toMatchObject([
    { title: 'The provisioner is not ready.' },
    { title: 'A webhook is failing.', text: 'cmdb: stalled, 3 events behind.', tone: 'bad' },
  ]);
});

test('links each item to its remedy, and says if the list is incomplete', () => {
  const causes = [{ code: 'UPDATE_FAILED', severity: 'WARNING', count: 1 }];
  const snapshot = {
    status: GetStatusResponse.fromPartial({ ready: true, ...listing('ENROLMENT_CLOSED') }),
    totals: GetFleetTotalsResponse.create(),
    health: GetFleetHealthResponse.fromPartial({ causes, unassessed: 3, unavailable: ['b is down'] }),
    rollouts: { rollouts: [Rollout.create({ id: 'r1', needsFollowUp: true })] },
    refusals: undefined,
    confirmedPerSecond: 0,
    isGrowing: false,
  };
  const { attention, gaps } = overviewOf(snapshot, plainView);
  expect(attention.map(({ link }) => link?.query ?? link?.page)).toEqual([
    'identities',
    { id: 'r1' },
    { finding: 'UPDATE_FAILED' },
  ]);
  expect(gaps).toEqual(['Incomplete: b is down.', 'Incomplete: the provisioner has yet to check 3 nodes.']);
});
