import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { callOwner } from './owner-call.js';
import { PeerError } from './peers.js';
import type { RoutedCall } from './routed-call.js';

test('fails without a retry if the owner runs a release without the RPC', async () => {
  const membership = {
    self: { instance: 'a' },
    owns: () => false,
    ownerOf: () => ({ instance: 'b', name: 'b' }),
  };
  const mayRetry = vi.fn(async () => false);
  // This is how 0.4.0 refuses the call.
  const at = () =>
    Promise.reject(
      new PeerError({ name: 'b', address: 'b:1' }, 'path: is not an RPC that is forwarded', true),
    );
  const call = { membership, cluster: { membership }, at, mayRetry } as unknown as RoutedCall;
  await expect(
    callOwner(call, { to: 'OWNER', changes: true, identity: () => 'web-1' }),
  ).rejects.toMatchObject({
    code: status.FAILED_PRECONDITION,
    reason: 'MEMBER_TOO_OLD',
  });
  expect(mayRetry).not.toHaveBeenCalled();
});
