import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { Query } from '../../monitoring/selection/own-nodes.ts';
import { ClusterPlanPeers } from './plan-peers.ts';
import { peerSurveyor } from './surveys.ts';

const [self, other] = ['a', 'b'].map((name) => ({ name, instance: name, state: 'ACTIVE' }));
const membership = { self, view: { members: [self, other] }, ownerOf: () => other } as unknown as Membership;
const timingOut = () => vi.fn().mockRejectedValue(new RpcError(status.DEADLINE_EXCEEDED, 'no answer'));

test('waits only briefly for a hung member in the pages of a list, until it answers or for 30 s', async () => {
  const clock = new FakeClock();
  const survey = timingOut();
  const ask = peerSurveyor(membership, { survey }, clock);
  const waitMs = async (query: Query = { selection: {}, conditions: [] }) => {
    await ask(query, 2_000);
    return survey.mock.lastCall?.[2];
  };
  expect([await waitMs(), await waitMs(), await waitMs({ selection: {} })]).toEqual([2_000, 200, 2_000]);
  await clock.advance(20_000);
  expect(await waitMs()).toBe(200);
  await clock.advance(10_001);
  expect(await waitMs()).toBe(2_000);
  survey.mockResolvedValue('{"records":[]}');
  expect([await waitMs(), await waitMs()]).toEqual([200, 2_000]);
});

test.each([
  [1_000, 'b'],
  [10_000, undefined],
])('after a timeout in a plan of %i ms, gives the next share to %s', async (timeoutMs, owner) => {
  const peers = { planShare: timingOut(), loadCandidate: timingOut() };
  const planPeers = new ClusterPlanPeers({ membership, peers, clock: new FakeClock() });
  await planPeers.plan('b', { identities: [], isFirstPage: true, timeoutMs }, new AbortController().signal);
  expect(planPeers.ownerOf('n1' as Identity)).toBe(owner);
});

test.each([
  ['0.7.0', []],
  ['0.6.0', ['b']],
])(
  'after a timeout of a member of %s, reports %j as not having loaded a candidate',
  async (version, names) => {
    const members = [
      { ...self, version: '0.7.0' },
      { ...other, version },
    ];
    const planPeers = new ClusterPlanPeers({
      membership: { self: members[0], view: { members } } as unknown as Membership,
      peers: { planShare: timingOut(), loadCandidate: timingOut() },
      clock: new FakeClock(),
    });
    expect(
      await planPeers.offer({ profilesFile: 'p.yaml', files: [] }, new AbortController().signal),
    ).toEqual(names);
  },
);
