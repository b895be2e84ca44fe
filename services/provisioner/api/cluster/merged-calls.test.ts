import { expect, test } from 'vitest';
import { listClusterPending } from './merged-calls.ts';
import { PeerError } from './peers.ts';

test('names a member that does not answer once', async () => {
  const member = { name: 'm1', address: 'h:1', instance: 'other' };
  const call = {
    membership: { view: { members: [member] }, self: { instance: 'own' } },
    here: async () => ({ machines: [], unavailable: [] }),
    at: () => Promise.reject(new PeerError(member, 'connection refused', true)),
  };
  const { unavailable } = await listClusterPending(call as never);
  expect(unavailable).toEqual(['member m1: connection refused (at h:1)']);
});
