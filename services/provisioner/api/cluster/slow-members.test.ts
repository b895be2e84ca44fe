import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { RpcError } from '../../../../shared/grpc/errors.js';
import type { Identity } from '../../../../shared/model/identity.js';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.js';
import type { Membership } from '../../cluster/membership.js';
import { ClusterPlanPeers } from './plan-peers.js';
import { peerSurveyor } from './surveys.js';

const [self, other] = ['a', 'b'].map((name) => ({ name, instance: name, state: 'ACTIVE' }));
const membership = { self, view: { members: [self, other] }, ownerOf: () => other } as unknown as Membership;
const timingOut = () => vi.fn().mockRejectedValue(new RpcError(status.DEADLINE_EXCEEDED, 'no answer'));

test('skips a hung member for 30 s in the pages of a list, but not in a count', async () => {
  const clock = new FakeClock();
  const survey = timingOut();
  const ask = peerSurveyor(membership, { survey }, clock);
  const page = () => ask({ selection: {}, conditions: [] }, 2_000);
  await page();
  await page();
  expect(survey).toHaveBeenCalledTimes(1);
  await ask({ selection: {} }, 2_000);
  expect(survey).toHaveBeenCalledTimes(2);
  await clock.advance(30_001);
  await page();
  expect(survey).toHaveBeenCalledTimes(3);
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
